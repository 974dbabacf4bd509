package raft

// This file has the leader's commits and check-quorum. The package comment has the overview.

import (
	"slices"
	"time"

	"seedlog/clock"
)

// leaderState is the state that exists only while this node is the leader.
type leaderState struct {
	// epochStart is the offset of the epoch's first record. The field "end" is the synced end of the leader's own
	// log.
	epochStart, end int64
	replicas        []replica
	// quorumDeadline is when the leader resigns unless a majority has fetched. fetched lists the voters that have
	// fetched since the deadline was set.
	quorumDeadline clock.Instant
	fetched        []ReplicaKey
	parked         []parkedFetch
	change         *change
	// staticVoters holds the entries that static voters have sent with UpdateVoter in this epoch.
	staticVoters []Voter
	rejoins      []rejoin
}

// becomeLeader makes an elected candidate the leader. The persisted state omits the vote, because a leader has
// always voted for itself.
func (c *Core) becomeLeader(s *step) {
	granting := c.granted
	c.endCatchUp(s)
	c.leaveRole(s)
	c.role = Leader
	c.roleDeadline = clock.Never
	c.elections = 0
	c.leaderEndpoints = c.cfg.Endpoints
	c.persist(ElectionState{Epoch: c.state.Epoch, LeaderID: c.cfg.Self.ID, Voted: NoReplica()}, s)

	end, _ := c.cfg.Log.End()
	c.lead = &leaderState{epochStart: end, end: end, quorumDeadline: clock.Never}
	c.restartCheckQuorum(s)
	c.broadcast(s)

	s.out.Follow = &Follow{c.state.Epoch, c.cfg.Self.ID, c.cfg.Endpoints}
	s.out.Begin = &Begin{Epoch: c.state.Epoch, Granting: granting, Change: c.firstChange()}
	for _, v := range c.Voters() {
		s.out.Begin.Voters = append(s.out.Begin.Voters, v.Key)
	}
	c.note(BecameLeader, c.cfg.Self, end, s)
}

// firstChange returns the voter set to write at the start of the epoch, or nil. A write is needed if the log
// has no voter set yet, or if this node's entry in the set is out of date.
func (c *Core) firstChange() *Change {
	v := c.voter(c.cfg.Self)
	if c.KRaftVersion() < 1 || v == nil || len(c.cfg.Endpoints) == 0 {
		return nil
	}
	first := c.lastSet().Offset < 0
	if !first && v.equal(c.self()) {
		return nil
	}
	change := &Change{Epoch: c.state.Epoch, Voters: c.withVoter(c.self()), KRaftVersion: -1}
	if first {
		change.KRaftVersion = c.KRaftVersion()
	}
	return change
}

// stopLeading ends this node's leadership, if any, and responds to the waiting requests with code.
func (c *Core) stopLeading(code int16, s *step) {
	l := c.lead
	if l == nil {
		return
	}
	c.role = Resigned
	c.lead = nil
	s.out.Resigned = true
	for _, p := range l.parked {
		c.respondCode(p.id, code, s)
	}
	if l.change != nil {
		c.abandonChange(l.change, code, s)
	}
}

// resign ends the leadership and sends EndQuorumEpoch to the other voters, so that they elect a successor.
func (c *Core) resign(s *step) {
	preferred := c.successors()
	c.becomeResigned(s)
	c.preferred = preferred
	c.broadcast(s)
}

// becomeResigned enters the Resigned role, in which the node neither leads nor follows until the next epoch.
func (c *Core) becomeResigned(s *step) {
	c.leaveRole(s)
	c.role = Resigned
	c.roleDeadline = clock.Never
	if c.canCampaign() {
		c.roleDeadline = c.electionTimeout(s)
	}
	s.out.Follow = &Follow{Epoch: c.state.Epoch, LeaderID: None}
}

// shutdown gives up any leadership or candidacy, and prevents further elections by this node.
func (c *Core) shutdown(s *step) {
	c.stopping = true
	switch c.role {
	case Leader:
		c.resign(s)
	case Prospective, Candidate:
		c.becomeUnattached(c.state.Epoch, s)
	case Unattached, Resigned:
		c.roleDeadline = clock.Never
	}
}

// advanceHighWatermark raises the high watermark to the offset that a majority has reached, if that is in the
// leader's own epoch. Raft commits records of earlier epochs only together with one of the current epoch.
func (c *Core) advanceHighWatermark(s *step) {
	// Only the current voters count, because only their majority is sure to overlap that of the next election. That
	// leaves out observers, and this leader itself once its removal is in the log.
	voters := c.Voters()
	ends := make([]int64, 0, len(voters))
	for _, v := range voters {
		end := int64(0)
		if v.Key.Matches(c.cfg.Self) {
			end = c.lead.end
		} else if r := c.replica(v.Key); r != nil {
			end = r.end
		}
		ends = append(ends, end)
	}

	hw := majorityEnd(ends)
	// Until a majority has a record of this epoch, a voter whose log ends in a later epoch than theirs can still be
	// elected, and replace the records below hw. The package comment has an example.
	if hw <= c.lead.epochStart || hw <= c.highWatermark {
		return
	}

	c.highWatermark = hw
	s.out.HighWatermark = hw
	c.forgetOldSets()
	c.changeCommitted(s)

	// A leader that was removed leads only until its removal is committed. The remaining voters elect a successor only
	// once it stops serving their fetches.
	if set := c.lastSet(); !c.IsVoter() && set.Offset < hw {
		c.note(Removed, c.cfg.Self, set.Offset, s)
		c.resign(s)
	}
}

// majorityEnd returns the highest offset that a majority of the voters has reached, given their log end
// offsets. It sorts its argument in place.
func majorityEnd(ends []int64) int64 {
	if len(ends) == 0 {
		return 0
	}

	// In ascending order, more than half of the voters are at or after this index, such as 2 of 3 or 3 of 4. From the
	// next index on, they would be no majority, and the others could elect a leader without them.
	slices.Sort(ends)
	return ends[(len(ends)-1)/2]
}

// committedInEpoch reports whether a record of the leader's own epoch is committed. Only then are the voter
// changes of earlier leaders final.
func (c *Core) committedInEpoch() bool { return c.highWatermark > c.lead.epochStart }

// successors returns the other voters, sorted by descending log end offset.
func (c *Core) successors() []ReplicaKey {
	var out []ReplicaKey
	for _, v := range c.Voters() {
		if !v.Key.Matches(c.cfg.Self) {
			out = append(out, v.Key)
		}
	}
	end := func(k ReplicaKey) int64 {
		if r := c.replica(k); r != nil {
			return r.end
		}
		return -1
	}
	slices.SortStableFunc(out, func(a, b ReplicaKey) int {
		if x, y := end(a), end(b); x != y {
			return int(min(max(y-x, -1), 1))
		}
		return int(a.ID - b.ID)
	})
	return out
}

// leaderVotersChanged updates the leader's state after it has appended a voter set.
func (c *Core) leaderVotersChanged(offset int64, s *step) {
	if ch := c.lead.change; ch != nil && ch.submitted && ch.offset < 0 {
		c.changeAppended(offset, s)
	}
	c.rekeyReplicas()
	c.broadcast(s)
	c.lead.fetched = slices.DeleteFunc(c.lead.fetched, func(k ReplicaKey) bool { return c.voter(k) == nil })
	if c.lead.quorumDeadline == clock.Never || c.quorumFetched() {
		c.restartCheckQuorum(s)
	}
}

// checkQuorumTimeout returns how long a leader continues without fetches from a majority. It is longer than
// the followers' fetch timeout.
func (c *Core) checkQuorumTimeout() time.Duration { return c.cfg.FetchTimeout + c.cfg.FetchTimeout/2 }

func (c *Core) restartCheckQuorum(s *step) {
	c.lead.fetched = c.lead.fetched[:0]
	c.lead.quorumDeadline = s.now.Add(c.checkQuorumTimeout())
	if c.othersNeeded() == 0 {
		c.lead.quorumDeadline = clock.Never
	}
}

// othersNeeded returns how many other voters the leader needs for a majority. A leader that is being removed
// does not count itself.
func (c *Core) othersNeeded() int {
	n := len(c.Voters())/2 + 1
	if c.IsVoter() {
		n--
	}
	return n
}

func (c *Core) quorumFetched() bool { return len(c.lead.fetched) >= c.othersNeeded() }

// heardFrom records a request from replica k, and postpones the next BeginQuorumEpoch to k. If k is a voter,
// it counts toward the majority that the leader must hear from before quorumDeadline.
func (c *Core) heardFrom(k ReplicaKey, s *step) {
	for i := range c.requests {
		if a := &c.requests[i]; a.to.Key == k && a.seq == 0 {
			a.due = s.now.Add(c.cfg.FetchTimeout / 2)
			a.failures = 0
		}
	}

	// Observers and a minority of the voters cannot commit anything, so their fetches must not keep this leader in
	// office.
	if c.voter(k) == nil || slices.Contains(c.lead.fetched, k) {
		return
	}
	c.lead.fetched = append(c.lead.fetched, k)
	if c.quorumFetched() {
		c.restartCheckQuorum(s)
	}
}

func (c *Core) expireLeader(s *step) {
	if c.lead.quorumDeadline <= s.now {
		// The other voters may have elected a new leader. If this one stayed, the brokers that still reach it would
		// keep following a controller that can commit nothing.
		c.note(QuorumLost, c.cfg.Self, -1, s)
		c.resign(s)
		return
	}

	c.completeParked(s)
	c.expireChange(s)
}

func (c *Core) leaderDeadline() clock.Instant {
	next := c.lead.quorumDeadline
	for _, p := range c.lead.parked {
		next = min(next, p.until)
	}
	if c.lead.change != nil {
		next = min(next, c.lead.change.until)
	}
	return next
}
