package raft

import (
	"math"
	"slices"

	"seedlog/clock"
)

// Voters returns the current voters: the latest set in the log, committed or not.
func (c *Core) Voters() []Voter { return c.lastSet().Voters }

func (c *Core) lastSet() VoterSet { return c.sets[len(c.sets)-1] }

// VotersAt returns the voters of a log or snapshot with the given end offset.
func (c *Core) VotersAt(end int64) []Voter {
	i := len(c.sets) - 1
	for i > 0 && c.sets[i].Offset >= end {
		i--
	}
	return c.sets[i].Voters
}

// KRaftVersion returns the latest level of kraft.version in the log, committed or not.
func (c *Core) KRaftVersion() int16 { return c.levels[len(c.levels)-1].Version }

// KRaftVersionAt returns the kraft.version level of a log or snapshot with the given end offset.
func (c *Core) KRaftVersionAt(end int64) int16 {
	i := len(c.levels) - 1
	for i > 0 && c.levels[i].Offset >= end {
		i--
	}
	return c.levels[i].Version
}

// IsVoter reports whether this node may vote and matches a current voter in both node ID and directory ID.
func (c *Core) IsVoter() bool { return c.cfg.CanVote && c.voter(c.cfg.Self) != nil }

// canCampaign reports whether this node may start an election. A removed voter may do so, without counting its
// own vote, until it knows that its removal is committed. Otherwise elections could deadlock: voters that lack
// the removal record may need the removed voter's vote, which it withholds because their logs are shorter.
func (c *Core) canCampaign() bool {
	if c.stopping || c.failed || !c.cfg.CanVote || c.state.Epoch == math.MaxInt32 {
		return false
	}
	return c.IsVoter() || c.removalUncommitted()
}

// removalUncommitted reports whether this node, which is not a voter, was one before the last change of the voter
// set, and does not know that the change is committed.
func (c *Core) removalUncommitted() bool {
	wasVoter := len(c.sets) > 1 && isIn(c.sets[len(c.sets)-2].Voters, c.cfg.Self)
	return wasVoter && c.lastSet().Offset >= c.highWatermark
}

// ownVote returns a list with this node's key, or nil if it is not a voter.
func (c *Core) ownVote() []ReplicaKey {
	if c.IsVoter() {
		return []ReplicaKey{c.cfg.Self}
	}
	return nil
}

func isIn(voters []Voter, k ReplicaKey) bool {
	return slices.ContainsFunc(voters, func(v Voter) bool { return v.Key.Matches(k) })
}

// voter returns the voter that matches a replica, or nil.
func (c *Core) voter(k ReplicaKey) *Voter {
	voters := c.Voters()
	for i := range voters {
		// The node ID is not enough. A node with another directory has neither the voter's log nor its stored vote.
		if voters[i].Key.Matches(k) {
			return &voters[i]
		}
	}
	return nil
}

func (c *Core) endpointsOf(id int32) []Endpoint {
	for _, v := range c.Voters() {
		if v.Key.ID == id {
			return v.Endpoints
		}
	}
	return nil
}

// onVotersChanged puts an appended voter set into effect.
func (c *Core) onVotersChanged(e VotersChanged, s *step) {
	c.sets = append(c.sets, VoterSet{Offset: e.Offset, Voters: slices.Clone(e.Voters)})
	c.forgetOldSets()
	switch {
	case c.role == Leader:
		c.leaderVotersChanged(e.Offset, s)
	case c.role == Follower:
		c.update.due = min(c.update.due, s.now)
	}
}

// forgetOldSets drops the voter sets and kraft.version levels that no truncation or snapshot can need. An
// entry is dropped once a newer entry lies below both the high watermark and the log start offset.
func (c *Core) forgetOldSets() {
	start := min(c.highWatermark, c.cfg.Log.Start())
	for len(c.sets) > 1 && c.sets[1].Offset < start {
		c.sets = slices.Delete(c.sets, 0, 1)
	}
	for len(c.levels) > 1 && c.levels[1].Offset < start {
		c.levels = slices.Delete(c.levels, 0, 1)
	}
}

// truncateVoters drops the voter sets and kraft.version levels at or above offset. The set that applies
// afterwards may have an outdated entry for this node, so a check is scheduled (see sendDueUpdate).
func (c *Core) truncateVoters(offset int64, s *step) {
	for len(c.sets) > 1 && c.lastSet().Offset >= offset {
		c.sets = c.sets[:len(c.sets)-1]
	}
	for len(c.levels) > 1 && c.levels[len(c.levels)-1].Offset >= offset {
		c.levels = c.levels[:len(c.levels)-1]
	}
	c.update.due = min(c.update.due, s.now)
}

// updateState tracks the UpdateVoter request with which a follower corrects its own entry in the voter set.
type updateState struct {
	seq uint64
	due clock.Instant // when to check the entry again; clock.Never unless the node is a follower
	// accepted is true once the current leader has accepted an update.
	accepted bool
}

// sendDueUpdate sends UpdateVoter if this voter's entry in the voter set is out of date. In a static quorum,
// the request goes to every new leader, because leaders keep the entries only in memory.
func (c *Core) sendDueUpdate(s *step) {
	if c.update.due > s.now || c.role != Follower {
		return
	}
	c.update.seq = 0
	c.update.due = clock.Never
	mine := c.self()
	v := c.voter(c.cfg.Self)
	if v == nil || !c.cfg.CanVote {
		return
	}
	acceptedByStaticQuorum := c.KRaftVersion() < 1 && c.update.accepted
	if v.equal(mine) || acceptedByStaticQuorum {
		return
	}
	c.seq++
	c.update.seq = c.seq
	c.update.due = s.now.Add(c.cfg.FetchTimeout)
	s.out.Sends = append(s.out.Sends, Send{Seq: c.seq, To: c.leaderKey(), Endpoints: c.leaderEndpoints,
		Body: UpdateVoter{Epoch: c.state.Epoch, Voter: mine}})
}

// self returns the entry that the voter set should have for this node.
func (c *Core) self() Voter {
	return Voter{Key: c.cfg.Self, Endpoints: c.cfg.Endpoints, MinKRaftVersion: c.cfg.MinKRaftVersion, MaxKRaftVersion: c.cfg.MaxKRaftVersion}
}

// leaderKey returns the current leader's key, with its directory ID if the voter set has one.
func (c *Core) leaderKey() ReplicaKey {
	for _, v := range c.Voters() {
		if v.Key.ID == c.state.LeaderID {
			return v.Key
		}
	}
	return ReplicaKey{ID: c.state.LeaderID}
}

// onUpdateResponse handles the response to UpdateVoter. In a dynamic quorum, the request is repeated until the
// log has the new entry.
func (c *Core) onUpdateResponse(r Reply, s *step) {
	c.update.seq = 0
	c.update.due = s.now.Add(c.cfg.FetchTimeout)
	c.update.accepted = c.update.accepted || r.Code == 0
	c.observe(r.Epoch, r.LeaderID, r.Endpoints, s)
}
