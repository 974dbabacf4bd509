// Package storage is the log: append, read, truncate, roll, recover, retain, compact.
//
//	Dir    one log.dir: its lock, checkpoints, clean marker, logs, and whether it is online
//	Log    one partition: ordered batches in segments, offsets, producers, epochs
//	segment  <base>.log and its derived files <base>.index .timeindex .txnindex .snapshot
//
//	<log.dir>/.lock .kafka_cleanshutdown recovery-point-offset-checkpoint
//	          log-start-offset-checkpoint replication-offset-checkpoint
//	          cleaner-offset-checkpoint .ballast
//	<log.dir>/<topic>-<partition>/00000000000000000000.log ...
//	                              leader-epoch-checkpoint partition.metadata
//	                              segment-summaries segment-recovery-point recovery-point-pending
//
// This package owns a log's state and its locks, and decides the order of the steps that change it.
// The packages under internal do the rest, and none of them can reach that state:
//
//	cleanup, repair   retention and compaction; surveys and patches. Both see a log as a logview.Log.
//	recovery, read    from files to a log; finding batches by offset and time
//	folder            the files of one partition: segments, snapshots, summaries, deletion
//	segment           one segment, its indexes and scans
//	files, space      the descriptors and the free space of one log directory
//	layout            names
//
// Writers of one log are ordered by its Gate, which is held across their disk calls: see type writer.
// Offsets, the high watermark and the segment list are guarded by its Mutex, held for a few
// statements; readers never take the Gate, so a write that stalls does not stop them. The
// segment list is copied on write and published. With flush.messages=1 small appends share
// their write as well as their sync: see stage.go. Other logs are synced in the background: see
// backgroundsync.go.
//
// A failed write or sync takes the log and its Dir offline before anything else can be
// appended or acknowledged; no sync is ever retried.
//
// The package never decides what is replicated or acknowledged: it keeps the
// numbers (log start, last stable offset, high watermark, synced end, log end) that those
// who decide work with. It parses no message and knows no network.
package storage
