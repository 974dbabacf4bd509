package raft

import "time"

// ConnectionRefused is a [NoResponse] with evidence: nothing listens at the other node's address.
type ConnectionRefused struct{ Seq uint64 }

func (ConnectionRefused) event() {}

const (
	// suspicionDelay gives the other followers time to find the leader's port closed. They reject a
	// pre-vote until then.
	suspicionDelay = 50 * time.Millisecond
	// suspicionStagger separates the voters' elections, so that they do not split the vote.
	suspicionStagger = 100 * time.Millisecond
)

// onConnectionRefused ends the fetch timeout early when the leader's port is closed. A voter then
// starts a pre-vote, which fails while a majority still hears the leader. It does so only if the
// leader had answered, and at most once per fetch timeout.
func (c *Core) onConnectionRefused(seq uint64, s *step) {
	fromLeader := c.role == Follower && seq != 0 && seq == c.fetch.seq
	c.onNoResponse(seq, s)
	switch {
	case !fromLeader:
	case !c.IsVoter():
		c.roleDeadline = min(c.roleDeadline, s.now.Add(suspicionDelay+suspicionStagger))
	case c.fetch.heard && s.now >= c.suspectAfter:
		c.fetch.heard, c.suspectAfter = false, s.now.Add(c.cfg.FetchTimeout)
		c.roleDeadline = min(c.roleDeadline, s.now.Add(suspicionDelay+time.Duration(c.followerRank())*suspicionStagger))
	}
}

// followerRank counts the voters with a lower ID, without the leader.
func (c *Core) followerRank() (rank int) {
	for _, v := range c.Voters() {
		if v.Key.ID < c.cfg.Self.ID && v.Key.ID != c.state.LeaderID {
			rank++
		}
	}
	return rank
}
