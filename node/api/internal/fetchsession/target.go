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

	Loading     bool  // a download from tiered storage is pending
	RemoteLoads int64 // what Replica.RemoteLoads returned at the time of the read
}

// Gained returns how many bytes have become readable since the read. If the second result is true, the
// partition must be read again at once, regardless of that number.
func (r *LastRead) Gained() (bytes int64, now bool) {
	switch {
	case r.Replica == nil:
		return 0, false
	case !r.Replica.ServesStill(r.Epoch, r.Leads), r.Loading && r.Replica.RemoteLoads() != r.RemoteLoads:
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
