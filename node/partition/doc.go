// Package partition makes the replication decisions for one partition: which replicas are in sync, how far the
// high watermark may advance, and whether a request's leader epoch is current. It is pure: offsets, times and
// metadata are arguments, and it never accesses a log.
//
// [Leader] has the overview of the high watermark and the ISR.
//
// A follower turns each fetch response into one step:
//
//	diverging epoch --> truncate to the common prefix, and ignore the rest of the response
//	out of range -----> query the leader's log start and end; restart or truncate the log
//	another error ----> retry later, or after a metadata change
//	otherwise --------> append, and raise the high watermark to min(leader's, own log end)
package partition
