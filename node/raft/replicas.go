package raft

import (
	"slices"
	"time"

	"seedlog/clock"
)

const (
	// observerSession is how long Describe still lists an observer after its last Fetch.
	observerSession = 5 * time.Minute //fixed: a pure core has no runtime
	// observersMax limits the replicas that the leader tracks, since any node may fetch.
	observersMax = 1000
)

// replica is the leader's record of another voter or an observer.
type replica struct {
	key ReplicaKey
	// directory is the directory ID in the replica's last Fetch. A static voter's key lacks it.
	directory [16]byte
	// end is the durable end of the replica's log, or -1 if it has not fetched in this epoch.
	end int64
	// lastFetch is the time of the replica's last Fetch, and caughtUp is the last time that the replica had the
	// leader's whole log. Each is clock.Never if that has not happened yet.
	lastFetch, caughtUp clock.Instant
	// leaderEnd is the leader's log end offset at the time of the replica's last Fetch.
	leaderEnd int64
	// sentHW is the high watermark in the last response to the replica.
	sentHW int64
}

// canonical returns the key under which the leader tracks a replica: the matching voter's key, or else k.
func (c *Core) canonical(k ReplicaKey) ReplicaKey {
	if v := c.voter(k); v != nil {
		return v.Key
	}
	return k
}

// replica returns the leader's record of a replica, or nil.
func (c *Core) replica(k ReplicaKey) *replica {
	for i := range c.lead.replicas {
		if c.lead.replicas[i].key == k {
			return &c.lead.replicas[i]
		}
	}
	return nil
}

// replicaFetched records the valid Fetch m, which shows that the sender's log is durable below m.Offset. The
// second argument is the sender's directory ID.
func (c *Core) replicaFetched(m Fetch, from [16]byte, s *step) {
	if m.Replica.ID < 0 {
		return
	}

	r := c.replica(m.Replica)
	if r == nil {
		c.forgetObservers(s)
		c.lead.replicas = append(c.lead.replicas, replica{key: m.Replica, end: -1, lastFetch: clock.Never, caughtUp: clock.Never, leaderEnd: -1, sentHW: -1})
		r = &c.lead.replicas[len(c.lead.replicas)-1]
	}

	end, _ := c.cfg.Log.End()
	switch {
	case m.Offset >= end:
		r.caughtUp = s.now
	case r.leaderEnd >= 0 && m.Offset >= r.leaderEnd:
		r.caughtUp = r.lastFetch // the replica now has all records that existed at its previous Fetch
	}
	r.directory = from
	r.end = m.Offset
	r.lastFetch = s.now
	r.leaderEnd = end

	c.heardFrom(m.Replica, s)
	c.confirmVoter(m.Replica, s)
	if c.voter(m.Replica) != nil {
		c.advanceHighWatermark(s)
	}
}

// forgetObservers drops the expired observers. If the leader tracks observersMax replicas, it instead drops
// the observer that has been silent for longest.
func (c *Core) forgetObservers(s *step) {
	l := c.lead
	if len(l.replicas) < observersMax {
		l.replicas = slices.DeleteFunc(l.replicas, func(r replica) bool {
			return c.voter(r.key) == nil && s.now.Sub(r.lastFetch) >= observerSession
		})
		return
	}
	oldest := -1
	for i, r := range l.replicas {
		if c.voter(r.key) == nil && (oldest < 0 || r.lastFetch < l.replicas[oldest].lastFetch) {
			oldest = i
		}
	}
	if oldest >= 0 {
		l.replicas = slices.Delete(l.replicas, oldest, oldest+1)
	}
}

// ReplicaState is a replica's entry in a DescribeQuorum response.
type ReplicaState struct {
	Key ReplicaKey
	// End is the replica's log end offset, or -1 if it has not fetched in this epoch.
	End int64
	// LastFetch is the time of the replica's last Fetch, and LastCaughtUp is the last time that the replica had
	// the leader's whole log. Each is clock.Never if that has not happened yet.
	LastFetch, LastCaughtUp clock.Instant
}

// Quorum is the leader's view of all replicas, for DescribeQuorum.
type Quorum struct {
	Epoch, LeaderID   int32
	HighWatermark     int64 // -1 if unknown
	Voters, Observers []ReplicaState
}

// Describe returns the state of the quorum; ok is false if this node is not the leader.
func (c *Core) Describe(now clock.Instant) (q Quorum, ok bool) {
	if c.role != Leader {
		return Quorum{}, false
	}
	q = Quorum{Epoch: c.state.Epoch, LeaderID: c.cfg.Self.ID, HighWatermark: c.knownHW()}
	end, _ := c.cfg.Log.End()
	mine := ReplicaState{c.cfg.Self, end, now, now}
	for _, v := range c.Voters() {
		st := ReplicaState{v.Key, -1, clock.Never, clock.Never}
		if v.Key.Matches(c.cfg.Self) {
			st = mine
		} else if r := c.replica(v.Key); r != nil {
			st = ReplicaState{v.Key, r.end, r.lastFetch, r.caughtUp}
		}
		q.Voters = append(q.Voters, st)
	}
	if !c.IsVoter() {
		q.Observers = append(q.Observers, mine)
	}
	for _, r := range c.lead.replicas {
		if c.voter(r.key) == nil && now.Sub(r.lastFetch) < observerSession {
			q.Observers = append(q.Observers, ReplicaState{r.key, r.end, r.lastFetch, r.caughtUp})
		}
	}
	return q, true
}
