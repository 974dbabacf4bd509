package raft

// This file changes the role when the epoch or the leader changes. The package comment has the overview.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
)

// observe applies the epoch and leader that another node reports. It returns whether the role or the epoch
// changed.
func (c *Core) observe(epoch, leader int32, endpoints []Endpoint, s *step) bool {
	if leader < 0 || leader == c.cfg.Self.ID {
		leader = None // a node becomes leader only by winning an election, never because another node says so
	}
	switch {
	case epoch > c.state.Epoch && leader != None:
		c.follow(epoch, leader, endpoints, s)
	case epoch > c.state.Epoch:
		c.becomeUnattached(epoch, s)
	case epoch < c.state.Epoch || leader == None || c.role == Leader:
		return false
	case c.state.LeaderID != None && c.state.LeaderID != leader:
		return false // an epoch has only one leader, so the report is wrong
	case c.role == Prospective && c.state.LeaderID == leader:
		return false // continue the pre-vote: other nodes may still report the leader that this node gave up on
	case c.role == Follower:
		if len(endpoints) > 0 && !slices.Equal(endpoints, c.leaderEndpoints) {
			c.leaderEndpoints = endpoints
			s.out.Follow = &Follow{epoch, leader, endpoints}
		}
		return false
	default:
		c.follow(epoch, leader, endpoints, s)
	}
	return true
}

// follow makes the node a follower of leader.
func (c *Core) follow(epoch, leader int32, endpoints []Endpoint, s *step) {
	c.leaveRole(s)
	c.role = Follower

	// Within an epoch the stored vote is kept. Only a later epoch begins without one.
	next := c.state
	if epoch > next.Epoch {
		next = ElectionState{Epoch: epoch, Voted: NoReplica()}
	}
	next.LeaderID = leader
	c.persist(next, s)

	if len(endpoints) == 0 {
		endpoints = c.endpointsOf(leader)
	}
	c.leaderEndpoints = endpoints
	c.roleDeadline = s.now.Add(c.cfg.FetchTimeout)
	c.elections = 0
	c.update = updateState{due: s.now}
	s.out.Follow = &Follow{epoch, leader, endpoints}
	c.note(BecameFollower, ReplicaKey{ID: leader}, -1, s)
}

// becomeUnattached enters the Unattached role in epoch. A node that was already unattached keeps its election
// deadline.
func (c *Core) becomeUnattached(epoch int32, s *step) {
	at := c.roleDeadline
	waits := c.role == Unattached && at != clock.Never && !c.opening
	c.leaveRole(s)
	c.role = Unattached
	if epoch > c.state.Epoch {
		c.persist(ElectionState{Epoch: epoch, LeaderID: None, Voted: NoReplica()}, s)
	}
	c.roleDeadline = clock.Never
	switch {
	case c.canCampaign() && waits:
		c.roleDeadline = at
	case c.canCampaign():
		c.roleDeadline = c.electionTimeout(s)
	}
	s.out.Follow = &Follow{Epoch: c.state.Epoch, LeaderID: None}
}

// rediscoverLeader starts leader discovery after an observer's leader has stopped responding.
func (c *Core) rediscoverLeader(s *step) { c.becomeUnattached(c.state.Epoch, s) }

// leaveRole clears the current role's state and abandons its requests.
func (c *Core) leaveRole(s *step) {
	c.stopLeading(kerr.NotLeaderForPartition.Code, s)
	c.cancelInstall(s)
	c.requests = nil
	c.granted = nil
	c.rejected = nil
	c.fetch = fetchState{due: s.now}
	c.update = updateState{due: clock.Never}
	c.backingOff = false
	c.opening = false
	c.provisional = 0
	c.leaderEndpoints = nil
}
