package raft

import "time"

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
