// Package producer holds a partition's producer state. For each producer ID, that is the epoch, the last five
// batches and the open transaction. It also tracks completed transactions whose markers are not yet below the
// high watermark.
//
// It decides whether a batch is new, a duplicate or out of order, which transaction a marker ends, and where
// the first unstable offset is. It does no I/O, and takes times and offsets as arguments.
//
// The state equals the latest snapshot plus a replay of the later batches. If the snapshot is lost and older
// batches are deleted, a replay is incomplete, so the log merges in the state of another replica.
//
//	             Check            write            Apply
//	append  ──►  ok, repeat  ──►  to the log  ──►  entry, open transaction
//	             or an error
//	marker  ──►  CheckMarker ──►  to the log  ──►  ApplyMarker: entry, completed transaction,
//	                                               unreplicated until the high watermark passes it
//	replica, recovery ───────────────────────────► Replay: the same, without checks
//
// docs/formats/producer-snapshot.md describes the snapshot file.
package producer
