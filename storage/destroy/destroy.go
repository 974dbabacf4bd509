// Package destroy decides whether records may be removed from a log, including the metadata log.
//
// Committed records may be destroyed only because of a recorded decision, such as a retention setting or a
// topic deletion. A missing or outdated file is never a reason. Before code truncates a log, raises its start
// offset or removes it, it must call [Check] with the offsets and a [Reason], whose fields hold the evidence.
// A test in cmd/internal/repocheck enforces this.
//
// The package is exported because both storage and node use it.
package destroy

import (
	"errors"
	"fmt"
	"slices"
)

// ErrRefused means that the [Reason] does not permit removing all of the given offsets. The caller must leave
// the records unchanged.
var ErrRefused = errors.New("no recorded decision allows removing the records")

// Reason is why records may be removed. Its fields are the evidence.
type Reason interface {
	covers(from, to int64) bool
}

// Check returns nil if the offsets [from, to) may be removed for the reason, and otherwise ErrRefused.
func Check(from, to int64, why Reason) error {
	if from >= to || (why != nil && why.covers(from, to)) {
		return nil
	}
	return fmt.Errorf("%w: offsets %d to %d, %T%+v", ErrRefused, from, to-1, why, why)
}

// Uncommitted permits removing a log's tail that the leader does not have. Offsets below Committed are known
// to be committed, and must stay.
type Uncommitted struct{ Committed int64 }

func (r Uncommitted) covers(from, _ int64) bool { return from >= r.Committed }

// TornTail permits removing writes that a crash left incomplete. Offsets below RecoveryPoint were durable, and
// must stay.
type TornTail struct{ RecoveryPoint int64 }

func (r TornTail) covers(from, _ int64) bool { return from >= r.RecoveryPoint }

// Election permits removing a follower's tail that the elected leader does not have, unless those records
// might be committed. If they might be, the follower must save them in a folder whose name ends in "-stray".
type Election struct {
	HighWatermark int64 // the follower's high watermark, which can lag behind the committed offset
	// Unclean means that a leader from outside the ISR was elected after the records were written, and may lack any of them.
	Unclean bool
}

func (r Election) covers(from, _ int64) bool { return !r.Unclean && from >= r.HighWatermark }

// Retention permits removing committed records that the topic's retention settings no longer keep.
type Retention struct {
	// Deletes is set if cleanup.policy includes "delete".
	Deletes   bool
	Committed int64
}

func (r Retention) covers(_, to int64) bool { return r.Deletes && to <= r.Committed }

// Compaction permits removing committed records that later records with the same key replace.
type Compaction struct {
	// Compacts is set if cleanup.policy includes "compact".
	Compacts  bool
	Committed int64
}

func (r Compaction) covers(_, to int64) bool { return r.Compacts && to <= r.Committed }

// Deletion permits removing committed records because of a request such as DeleteRecords.
type Deletion struct{ Committed int64 }

func (r Deletion) covers(_, to int64) bool { return to <= r.Committed }

// RecordedStart permits removing records below a log start offset that an earlier retention or deletion has
// set. Offset must come from a checkpoint, the leader, the metadata or the remote log. It must not be inferred
// from a segment's file name.
type RecordedStart struct{ Offset int64 }

func (r RecordedStart) covers(_, to int64) bool { return to <= r.Offset }

// Replaced permits removing the records below End, because they are durable elsewhere: in the object store, a
// snapshot, a repaired segment, or the other copy of a log that moves between log directories.
type Replaced struct{ End int64 }

func (r Replaced) covers(_, to int64) bool { return to <= r.End }

// MissedExpiry permits emptying the log of a follower that may have missed tombstones or transaction markers
// which compaction has since removed. ExpiredBelow, which the controller has recorded, is the offset below
// which they may have expired. The follower can fetch the compacted log again from the leader.
type MissedExpiry struct{ ExpiredBelow int64 }

func (r MissedExpiry) covers(_, to int64) bool { return to < r.ExpiredBelow }

// UnfinishedCopy permits removing records from a copy of a log that is still being filled and has never served
// as a replica.
type UnfinishedCopy struct{ Unfinished bool }

func (r UnfinishedCopy) covers(_, _ int64) bool { return r.Unfinished }

// TopicDeleted permits removing a replica of a deleted topic. Recorded is set if a committed metadata record
// has removed the topic ID. A topic that is merely absent from the metadata does not count as deleted.
type TopicDeleted struct{ Recorded bool }

func (r TopicDeleted) covers(_, _ int64) bool { return r.Recorded }

// TieringDisabled permits deleting the objects of one tiering generation of a topic. Current is the generation in the
// committed metadata, which rises when tiering is disabled with remote.log.delete.on.disable.
type TieringDisabled struct{ Generation, Current int64 }

func (r TieringDisabled) covers(_, _ int64) bool { return r.Generation < r.Current }

// FailedUpload permits deleting an object that a later manifest does not list. Own is set if the cluster wrote the
// object itself, after its last restore or quorum recovery. Any other object may hold records that no replica has.
type FailedUpload struct{ Own bool }

func (r FailedUpload) covers(_, _ int64) bool { return r.Own }

// Moved permits removing a broker's replica after a reassignment. Replicas is the partition's committed
// assignment.
type Moved struct {
	Broker   int32
	Replicas []int32
}

func (r Moved) covers(_, _ int64) bool {
	return len(r.Replicas) > 0 && !slices.Contains(r.Replicas, r.Broker)
}

// Operator permits removing the records that an operator's command names. Confirmed is false in a dry run.
type Operator struct{ Confirmed bool }

func (r Operator) covers(_, _ int64) bool { return r.Confirmed }
