// Package decision decides what recovery does with a log. [Decide] turns the [Evidence] in the log's folder and its
// directory's checkpoints into a [Plan]. The plan also judges what only reading the batches reveals: gaps between
// them, and where they end.
//
// Evidence that contradicts itself has one outcome, [Damage]. The log then stays offline, unchanged, until another
// replica or an operator repairs it.
//
// The overview of recovery is in storage/recovery/load.go.
package decision

import "seedlog/storage/epoch"

// Evidence is what is known of a log before its batches are read.
type Evidence struct {
	Stored
	Sole Sole

	HasPeers bool // the partition has other replicas
	Compact  bool // cleanup.policy includes "compact"
	Tiered   bool
	// Snapshotted is set for the metadata log, whose owner checks the log start against the metadata snapshots.
	Snapshotted bool

	Segments  []Segment         // ascending
	Orphans   []int64           // base offsets with indexes but no .log, ascending
	Snapshots []int64           // offsets of the producer snapshots, ascending
	Summaries map[int64]Summary // by base offset

	// Epochs is the log's leader epoch cache, which recovery corrects as it reads batches.
	Epochs     *epoch.Cache
	EpochsFile bool // the leader epoch checkpoint exists
	EpochsLost bool // it is missing, empty or damaged, so the epochs are to be rebuilt from all segments

	Traces       Traces
	Eviction     Eviction
	SegmentPoint SegmentPoint
	Tail         Tail // set only if the log is not Listed and not Traces.NewLog
}

// Stored holds a log's entries in the log directory's checkpoints. The zero value describes a new log.
type Stored struct {
	Clean         bool  // the directory was cleanly stopped
	RecoveryPoint int64 // all offsets below it were durable
	LogStart      int64
	HighWatermark int64
	Cleaned       int64 // the offset up to which the log was compacted, from the cleaner offset checkpoint

	Listed         bool // the recovery point checkpoint has a line for the log
	StoppedCleanly bool // the shutdown was clean, but the recovery point checkpoint is lost
	StartsLost     bool // the directory has no readable log start offset checkpoint
	NoCleaner      bool // the directory has no cleaner offsets
}

// Sole says whether the log is known to be its partition's only replica.
type Sole struct {
	Is           bool
	DeletedBelow int64 // the offset of the last DeleteRecords, according to the metadata
}

// Segment describes a .log file.
type Segment struct {
	Base, Bytes int64
	Blank       bool // it has both index files, and no bytes in any of its files
}

// Summary is the stored description of a durable segment.
type Summary struct {
	Base, End int64
	Bytes     int64
	Epoch     int32 // leader epoch of offset End-1
}

// Eviction says which segments were removed locally and remain in the object store.
type Eviction struct {
	Happened bool
	Holds    bool // the current remote log can contain the offsets below the first segment
	Below    int64
}

// SegmentPoint is a stored position inside a segment, up to which the log was durable.
type SegmentPoint struct {
	Base, End int64
	Epoch     int32
	Matches   bool // the segment still has the bytes that the point describes
}

// Tail describes what follows the last intact batch of the last segment.
type Tail struct {
	Offset     int64 // the offset after that batch
	Invalid    bool  // more bytes follow
	WholeBatch bool  // they may begin with a batch that is complete but corrupt
	Jump       Jump  // describes that batch if it follows an offset gap; otherwise Base equals Expected
}

// Traces says which of the files that only Seedlog writes are in the folder.
type Traces struct {
	Summaries, NewLog, GapMarker bool
	Others                       bool // a segment point or any .producers file
	// Claimed means that no other software has started since Seedlog summarized the log. Kafka and Seedlog before 0.3.0
	// leave the summaries outdated, and Kafka's cleaner leaves gaps between segments.
	Claimed bool
}

// Summarized reports whether Seedlog has kept summaries for the folder. Other software may have used it since.
func (t Traces) Summarized() bool { return t.Summaries || t.NewLog }
