package raft

import (
	"cmp"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

// This file has the pre-votes and votes. The package comment has the overview.

// electionBackoffBase is the unit of the exponential back-off after a lost election.
const electionBackoffBase = 50 * time.Millisecond

// becomeProspective starts a pre-vote (KIP-996). It persists nothing and keeps the epoch, so a node that
// cannot win does not disrupt the quorum.
func (c *Core) becomeProspective(s *step) {
	leader := c.LeaderID()
	endpoints := c.leaderEndpoints
	opening := c.opening && s.now < c.openingEnds
	c.leaveRole(s)
	c.role = Prospective
	c.leaderEndpoints = endpoints
	c.opening = opening

	c.granted = c.ownVote()
	c.note(BecameProspective, ReplicaKey{ID: leader}, -1, s)
	if c.elected(s) {
		c.becomeCandidate(s)
		return
	}

	c.roleDeadline = c.openingEnds
	if !opening {
		c.roleDeadline = c.electionTimeout(s)
	}
	c.broadcast(s)
}

// lostPreVote leaves the Prospective role after the pre-vote was rejected or timed out.
func (c *Core) lostPreVote(s *step) {
	switch {
	case c.state.LeaderID == c.cfg.Self.ID:
		c.becomeResigned(s)
	case c.state.LeaderID == None || !c.IsVoter():
		c.becomeUnattached(c.state.Epoch, s)
	default:
		c.follow(c.state.Epoch, c.state.LeaderID, c.leaderEndpoints, s)
	}
}

// becomeCandidate starts the election of the next epoch. The node persists its vote for itself before it
// requests the other voters' votes.
func (c *Core) becomeCandidate(s *step) {
	c.leaveRole(s)
	c.role = Candidate

	// Every election takes a new epoch. In the old one, this node may have voted for another candidate, or may have
	// led.
	c.persist(ElectionState{Epoch: c.state.Epoch + 1, LeaderID: None, Voted: c.cfg.Self}, s)
	s.out.Follow = &Follow{Epoch: c.state.Epoch, LeaderID: None}

	// The count starts again. A pre-vote binds nobody: a voter may grant it to several nodes, and then vote for only
	// one.
	c.granted = c.ownVote()
	c.note(BecameCandidate, c.cfg.Self, -1, s)
	if c.elected(s) {
		c.becomeLeader(s)
		return
	}

	c.roleDeadline = c.electionTimeout(s)
	c.broadcast(s)
}

// lostElection schedules the next election after a random back-off, whose range doubles with each loss. The
// randomness separates candidates that have split the vote.
func (c *Core) lostElection(s *step) {
	c.elections++
	c.requests = nil
	c.backingOff = true
	wait := electionBackoffBase * time.Duration(s.rnd.Int64N(2<<min(20, c.elections-1)))
	c.roleDeadline = s.now.Add(min(wait, c.cfg.ElectionBackoffMax))
}

// onVoteResponse counts a vote or a pre-vote.
func (c *Core) onVoteResponse(a *voterRequest, r Reply, s *step) {
	// A voter that does not support pre-votes counts as granting them.
	unknown := c.role == Prospective && r.Code == kerr.UnsupportedVersion.Code
	if !unknown && (r.Code != 0 || r.Epoch != c.state.Epoch) {
		c.retryRequest(a, s)
		return
	}

	a.seq = 0
	a.done = true
	if r.Provisional {
		c.provisional++
	}
	if r.Granted || r.Provisional || unknown {
		c.granted = append(c.granted, a.to.Key)
	} else {
		c.rejected = append(c.rejected, a.to.Key)
	}

	won := c.elected(s)
	lost := len(c.rejected) >= (len(c.Voters())+1)/2
	switch {
	case c.opening:
		c.onOpeningVote(r, s)
	case won && c.role == Prospective:
		c.becomeCandidate(s)
	case won:
		c.becomeLeader(s)
	case lost && c.role == Prospective:
		c.lostPreVote(s)
	case lost:
		c.lostElection(s)
	}
}

// majority reports whether n voters are a majority.
func (c *Core) majority(n int) bool { return n > len(c.Voters())/2 }

// onVote handles a Vote request. A granted vote is durable before the response is sent.
func (c *Core) onVote(id uint64, m Vote, s *step) {
	// A candidate has begun a new epoch, in which its log cannot have records. A pre-vote precedes that step.
	logAheadOfEpoch := m.LastEpoch > m.Epoch || (!m.PreVote && m.LastEpoch == m.Epoch)
	invalidLogEnd := m.EndOffset < 0 || m.LastEpoch < 0 || logAheadOfEpoch
	invalidCandidate := m.Candidate.ID < 0 || m.Candidate.ID == c.cfg.Self.ID
	switch {
	case invalidLogEnd || invalidCandidate:
		c.respondCode(id, kerr.InvalidRequest.Code, s)
		return
	case m.Epoch < c.state.Epoch:
		c.respondCode(id, kerr.FencedLeaderEpoch.Code, s)
		return
	}

	if m.Epoch > c.state.Epoch {
		c.becomeUnattached(m.Epoch, s)
	}
	if !c.isSelf(m.Voter) {
		c.respondCode(id, kerr.InvalidVoterKey.Code, s)
		return
	}

	// A candidate whose log is behind this one may lack a committed record, and as the leader it would overwrite that
	// record.
	granted := c.cfg.CanVote && c.upToDate(m) && c.hasAllCommitted(EpochEnd{m.LastEpoch, m.EndOffset}, s.now)
	if granted && m.PreVote {
		granted = c.grantsPreVote()
	} else if granted {
		granted = c.grantsVote(m.Candidate, s)
	}

	r := c.reply(0)
	r.Granted = granted
	c.markProvisional(&r, m, s)
	c.respond(id, r, s)
}

// isSelf reports whether a request is addressed to this node. Old request versions name no addressee, and
// always match.
func (c *Core) isSelf(k ReplicaKey) bool { return k.ID == None || k.Matches(c.cfg.Self) }

// upToDate reports whether the candidate's log is at least as up to date as this node's.
func (c *Core) upToDate(m Vote) bool {
	end, epoch := c.cfg.Log.End()

	// The epoch counts first. A longer log with an older last epoch may end in records that were never committed, and
	// lack those that a later leader has committed at the same offsets.
	return cmp.Or(cmp.Compare(m.LastEpoch, epoch), cmp.Compare(m.EndOffset, end)) >= 0
}

// grantsPreVote reports whether this node's role lets it grant a pre-vote. Only the leader and a follower that
// hears from the leader reject pre-votes. Otherwise a single voter that is disconnected from a working leader could depose it.
func (c *Core) grantsPreVote() bool {
	return c.role != Leader && (c.role != Follower || !c.fetch.heard)
}

// grantsVote votes for candidate and returns true, unless the epoch has a leader or this node has voted for
// another candidate.
func (c *Core) grantsVote(candidate ReplicaKey, s *step) bool {
	if c.state.LeaderID != None || c.role == Leader {
		return false
	}

	// A second vote in one epoch could give two candidates a majority. The same candidate may ask again after a lost
	// response.
	if c.state.Voted.ID != None {
		return c.state.Voted == candidate
	}

	// Restart the election timeout, to give the candidate time to win.
	c.becomeUnattached(c.state.Epoch, s)
	c.roleDeadline = c.electionTimeout(s)

	// The vote must be stored before the response is sent. Otherwise this node could restart, and vote again in this
	// epoch.
	next := c.state
	next.Voted = candidate
	c.persist(next, s)
	c.note(VoteGranted, candidate, -1, s)
	return true
}

// onBegin handles a new leader's BeginQuorumEpoch request.
func (c *Core) onBegin(id uint64, m BeginQuorumEpoch, s *step) {
	code := c.checkLeader(m.Epoch, m.LeaderID)
	if code == 0 {
		c.observe(m.Epoch, m.LeaderID, m.Endpoints, s)
		if c.role == Prospective { // the leader is alive after all, so abandon the pre-vote
			c.follow(m.Epoch, m.LeaderID, m.Endpoints, s)
		}
		if !c.isSelf(m.Voter) {
			code = kerr.InvalidVoterKey.Code
		}
	}
	c.respondCode(id, code, s)
}

// onEnd handles a resigning leader's EndQuorumEpoch request. The first preferred successor starts an election
// at once, and each further one waits longer.
func (c *Core) onEnd(id uint64, m EndQuorumEpoch, s *step) {
	code := c.checkLeader(m.Epoch, m.LeaderID)
	if code == 0 {
		c.observe(m.Epoch, m.LeaderID, m.Endpoints, s)
		if c.Role() == Follower {
			c.fetch.heard = false
			c.fetch.resigned = true
			c.roleDeadline = s.now.Add(c.successionDelay(m.Preferred))
		}
	}
	c.respondCode(id, code, s)
}

// checkLeader returns the error code for a request from a node that claims to lead epoch, or 0.
func (c *Core) checkLeader(epoch, leader int32) int16 {
	switch {
	case epoch < c.state.Epoch:
		return kerr.FencedLeaderEpoch.Code
	case leader < 0 || leader == c.cfg.Self.ID,
		epoch == c.state.Epoch && c.state.LeaderID != None && c.state.LeaderID != leader:
		return kerr.InvalidRequest.Code
	}
	return 0
}

// successionDelay returns how long this node waits before it starts an election after the leader has resigned.
// The delay grows with the node's position in the leader's list of preferred successors.
func (c *Core) successionDelay(preferred []ReplicaKey) time.Duration {
	n := len(preferred)
	at := len(preferred)
	for i, k := range preferred {
		if k.Matches(c.cfg.Self) {
			at = i
			break
		}
	}
	longest := c.cfg.ElectionBackoffMax
	switch at {
	case n:
		return longest
	case 0:
		return 0
	}
	return min(longest, longest>>min(n-1, 30)<<min(at-1, 30))
}

// When a whole cluster starts, nobody leads, and waiting for an election timeout only delays the start. So a voter that
// starts without a leader to follow holds an opening pre-vote almost at once.
//
// It knows nothing yet about the other voters, and one of them may lead. The opening pre-vote therefore needs the
// grant of every voter, which a leader never gives. If it fails, the usual timeouts apply. The package comment has the
// overview of elections.

// openingStagger separates the opening pre-votes of voters that start together, so that they do not split the vote.
const openingStagger = 30 * time.Millisecond

// scheduleOpening schedules the opening pre-vote, after the first election timeout has been set.
func (c *Core) scheduleOpening(s *step) {
	c.opening = c.canCampaign() && c.IsVoter()
	if !c.opening {
		return
	}
	rank := 0
	if c.role != Resigned { // the last leader has the longest log, and goes first
		rank = 1 + c.followerRank()
	}
	c.openingEnds = c.roleDeadline
	c.roleDeadline = min(c.roleDeadline, s.now.Add(time.Duration(rank)*openingStagger))
}

// onOpeningVote decides the opening pre-vote. A voter that does not support pre-votes may be the leader, so its
// response counts as a rejection here.
func (c *Core) onOpeningVote(r Reply, s *step) {
	switch {
	case !r.Granted && !r.Provisional:
		c.lostPreVote(s)
	case len(c.granted) == len(c.Voters()) && c.elected(s):
		// A majority would not be enough. It could consist of voters that have just started and not yet heard from the
		// leader.
		c.becomeCandidate(s)
	}
}

// ConnectionRefused is a [NoResponse] whose cause is known: nothing listens at the other node's address.
type ConnectionRefused struct{ Seq uint64 }

func (ConnectionRefused) event() {}

const (
	// suspicionDelay is the least time between finding the leader's port closed and starting a pre-vote. The other
	// followers reject the pre-vote until they have found the port closed too.
	suspicionDelay = 50 * time.Millisecond
	// suspicionStagger separates the voters' elections, so that they do not split the vote.
	suspicionStagger = 100 * time.Millisecond
)

// onConnectionRefused shortens the fetch timeout if the leader refused the connection for a Fetch. A voter
// then starts its pre-vote early. A false alarm is harmless, because a pre-vote fails while a majority still
// hears from the leader. A voter shortens the timeout only if this leader has responded before, and at most
// once per fetch timeout.
func (c *Core) onConnectionRefused(seq uint64, s *step) {
	fromLeader := c.role == Follower && seq != 0 && seq == c.fetch.seq
	c.onNoResponse(seq, s)
	switch {
	case !fromLeader:
	case !c.IsVoter():
		c.roleDeadline = min(c.roleDeadline, s.now.Add(suspicionDelay+suspicionStagger))
	case c.fetch.heard && s.now >= c.suspectAfter:
		c.fetch.heard = false
		c.suspectAfter = s.now.Add(c.cfg.FetchTimeout)
		c.roleDeadline = min(c.roleDeadline, s.now.Add(suspicionDelay+time.Duration(c.followerRank())*suspicionStagger))
	}
}

// followerRank counts the voters, other than the leader, whose ID is lower than this node's.
func (c *Core) followerRank() (rank int) {
	for _, v := range c.Voters() {
		if v.Key.ID < c.cfg.Self.ID && v.Key.ID != c.state.LeaderID {
			rank++
		}
	}
	return rank
}
