package raft

// When a whole cluster starts, nobody leads, and waiting for an election timeout only delays the start. So a voter that
// starts without a leader to follow holds an opening pre-vote almost at once.
//
// It knows nothing yet about the other voters, and one of them may lead. The opening pre-vote therefore needs the
// grant of every voter, which a leader never gives. If it fails, the usual timeouts apply. The package comment has the
// overview of elections.

import "time"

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
