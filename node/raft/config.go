package raft

import (
	"fmt"
	"time"
)

// Log is the read-only view that a [Core] has of the metadata log. Its methods must not block or do I/O. The
// host, which is the code that drives the Core, changes the log only between calls to the Core.
type Log interface {
	// Start returns the log start offset.
	Start() int64
	// End returns the log end offset and the epoch of the last record. For an empty log, the epoch is that of the
	// preceding snapshot, or 0 without one.
	End() (offset int64, epoch int32)
	// EpochEnd returns the latest epoch, at or below the given one, that has records in the log or the preceding
	// snapshot, together with its end offset. It returns false if there is no such epoch.
	EpochEnd(epoch int32) (end EpochEnd, ok bool)
	// Snapshot returns the newest snapshot; ok is false if there is none. The snapshot that formatting writes at
	// offset 0 does not count.
	Snapshot() (id SnapshotID, ok bool)
}

// Config holds the settings and the initial state of a Core.
type Config struct {
	// Self holds this node's ID and the ID of the directory that contains its metadata log.
	Self ReplicaKey
	// Endpoints are this node's controller listeners. A broker-only node has none.
	Endpoints []Endpoint
	// The levels of kraft.version that this node supports.
	MinKRaftVersion, MaxKRaftVersion int16
	// CanVote is true if the node is a controller. A broker-only node is an observer even if the voter set has its
	// ID.
	CanVote bool
	// State is the election state that was read from disk.
	State ElectionState
	Log   Log
	// Voters holds the voter sets of the snapshot and of the log after it, oldest first. Statically configured
	// voters come first, with Offset -1. They are included even if the log has voter sets, because truncation may
	// remove those sets.
	//
	// Levels holds the kraft.version levels of the snapshot and the log, oldest first. KRaftVersion is the level
	// that applied before Levels[0].
	Voters       []VoterSet
	Levels       []Level
	KRaftVersion int16
	// HighWatermark is the initial high watermark: the end offset of the newest snapshot.
	HighWatermark int64
	// Committed is the offset below which the local log is known to be committed at startup. Nothing below it is
	// truncated.
	Committed int64
	// Required is the end of the records that were known to be committed, even if the log has lost them. The node
	// does not vote for a candidate whose log ends earlier.
	Required EpochEnd
	// CatchingUp is true if the node may have lost records or votes. The node stays in that state until a call of
	// Core.Step sets Effects.CaughtUp.
	CatchingUp bool

	ElectionTimeout    time.Duration // controller.quorum.election.timeout.ms
	ElectionBackoffMax time.Duration // controller.quorum.election.backoff.max.ms
	FetchTimeout       time.Duration // controller.quorum.fetch.timeout.ms
	RequestTimeout     time.Duration // controller.quorum.request.timeout.ms
	RetryBackoff       time.Duration // controller.quorum.retry.backoff.ms
	// FetchMaxWait is how long the leader may hold a Fetch when it has nothing to return. It is capped at half the
	// fetch timeout, because a follower starts an election after a whole timeout without a response.
	FetchMaxWait time.Duration
}

// WithDefaults returns a copy of c in which each duration that is not positive is replaced by Kafka's default.
func (c Config) WithDefaults() Config {
	for _, d := range []struct {
		at  *time.Duration
		def time.Duration
	}{
		{&c.ElectionTimeout, time.Second}, {&c.ElectionBackoffMax, time.Second}, {&c.FetchTimeout, 2 * time.Second},
		{&c.RequestTimeout, 2 * time.Second}, {&c.RetryBackoff, 20 * time.Millisecond}, {&c.FetchMaxWait, 500 * time.Millisecond},
	} {
		if *d.at <= 0 {
			*d.at = d.def
		}
	}
	c.FetchMaxWait = min(c.FetchMaxWait, c.FetchTimeout/2)
	return c
}

func (c Config) check() error {
	if len(c.Voters) == 0 {
		return nil
	}
	last := c.Voters[len(c.Voters)-1].Voters
	for i, v := range last {
		for _, o := range last[:i] {
			if o.Key.ID == v.Key.ID {
				return fmt.Errorf("%w: voter %d is named twice", ErrConfig, v.Key.ID)
			}
		}
	}
	return nil
}
