// Package partition makes the replication decisions for one partition: which replicas are in sync, how far the
// high watermark may advance, and whether a request's leader epoch is current. It is pure: offsets, times and
// metadata are arguments, and it never accesses a log.
//
// [Leader] has the overview of the high watermark and the ISR, and [AfterAnswer] that of a follower's truncation.
package partition
