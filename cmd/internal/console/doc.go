// Package console serves the read-only web console. The console is an ordinary Kafka client that gathers its data
// with the code of the other commands. Its pages are rendered on the server and contain no scripts.
//
// A page shows whatever could be read, and names what could not. An unknown number is -1 or nil, never zero.
package console
