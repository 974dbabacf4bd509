// Package segment is one segment of a log: its .log file, its indexes, and scans that verify its batches. A
// segment knows neither its log nor its neighbors.
//
// Reads are safe at any time. Methods that change a segment require the Gate of its log, as their comments
// state. Methods for a segment that is not shared yet are used during loading, and need no lock.
package segment
