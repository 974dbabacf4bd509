// Package segment is one segment of a log: its .log file, its indexes, and scans that verify its
// batches. A segment knows neither its log nor its neighbors.
//
// Readers may call it at any time. Methods that say "Under the Gate" change it, and the log's Gate
// orders those. Methods that say "Before it is shared" are for loading, and take no lock.
package segment
