package fetchsession

import (
	"seedlog/node/api/internal/wire"
	"seedlog/node/replica"
	"seedlog/storage"
)

// Target is one partition that a Fetch request reads, with or without a session.
type Target struct {
	Request *wire.FetchPart
	Cached  *Partition // the partition's entry in the fetch session, or nil without a session
	Topic   string
	Idle    bool // the session may skip the partition until it changes
	Recheck bool // the session must read an idle partition again after a while, even if it has not changed
	Changed bool // a request has named the partition, or its replica has changed, since the last read
	// From is the offset to read from. It is beyond the request's if earlier responses of a pipeline are under way.
	From int64
	LastRead
}

// LastRead is the state of a partition when it was last read.
type LastRead struct {
	Replica       *replica.Partition // nil if the partition could not be resolved
	Epoch         int32
	Leads         bool // this broker was the leader
	Bound         storage.Bound
	BytesAppended int64 // what Replica.BytesAppended returned at the time of the read
	End           int64 // the offset up to which the client could read
	HasUnreadable bool  // the log had records beyond End, which BytesAppended already includes
	Throttled     bool  // replication is throttled, so new records do not complete a waiting Fetch

	// A follower's Fetch also ends when the log start or the high watermark passes these values.
	Follower                bool
	LogStart, HighWatermark int64
	Unacknowledged          bool // the follower has been sent records that it has not acknowledged

	Loading     bool  // a download from tiered storage is pending
	RemoteLoads int64 // what Replica.RemoteLoads returned at the time of the read
}

// Gained returns how many bytes have become readable since the read. If the second result is true, the
// partition must be read again at once, regardless of that number.
func (r *LastRead) Gained() (bytes int64, now bool) {
	switch {
	case r.Replica == nil:
		return 0, false
	case !r.Replica.ServesStill(r.Epoch, r.Leads), r.Loading && r.Replica.RemoteLoads() != r.RemoteLoads, r.offsetsMoved():
		return 0, true
	case r.readable() <= r.End, r.Throttled:
		return 0, false
	case r.HasUnreadable:
		// r.BytesAppended already includes records that have only now become readable, so the difference below would
		// miss them.
		return 0, true
	}
	return r.Replica.BytesAppended() - r.BytesAppended, false
}

// offsetsMoved reports whether the log start or the high watermark has passed what a follower needs to know.
func (r *LastRead) offsetsMoved() bool {
	if !r.Follower {
		return false
	}
	log := r.Replica.Log()
	return log.LogStartOffset() > r.LogStart || (r.HighWatermark != wire.AnyHighWatermark && log.HighWatermark() > r.HighWatermark)
}

// AwaitOffsets notes which of a result's offsets the target's follower waits for, and reports whether it lacks one now.
// It always needs the log start, because DeleteRecords waits for the followers. It needs the high watermark only if its
// request has named its own.
func (t *Target) AwaitOffsets(r *wire.FetchResult) (lacks bool) {
	t.Follower = true
	t.LogStart = r.LogStart
	t.HighWatermark = max(r.HighWatermark, t.Request.HighWatermark)

	// The follower's next request may be under way, so an offset that has been sent once does not count again.
	lacksStart := t.Request.LogStart >= 0 && r.LogStart > max(t.Request.LogStart, t.Cached.logStart)
	return lacksStart || r.HighWatermark > max(t.Request.HighWatermark, t.Cached.hw)
}

// readable returns the offset up to which the client may read now.
func (r *LastRead) readable() int64 {
	log := r.Replica.Log()
	switch r.Bound {
	case storage.ToLogEnd:
		return log.LogEndOffset()
	case storage.ToSynced:
		return log.SyncedEnd()
	case storage.ToLastStable:
		return log.LastStableOffset()
	}
	return log.HighWatermark()
}
