package raft

// Raft assumes that a voter never loses its log or its vote. A voter that starts without them may have
// acknowledged records that it no longer has. It is called "catching up" until its log reaches a leader's high
// watermark. Meanwhile its votes and fetches count only if enough other voters take part to make up for what
// it forgot; see Core.conclusive.
//
// A new cluster is the exception: voters with empty logs elect one of themselves, unless they know of
// committed records. The package comment has the overview of elections.

import (
	"cmp"
	"slices"

	"seedlog/clock"
)

// CommitReported reports that another node has committed the log up to End.
type CommitReported struct{ End EpochEnd }

func (CommitReported) event() {}

// reportTimeouts is the lifetime of a CommitReported, in fetch timeouts. A report expires because its sender
// may belong to an earlier cluster with the same ID.
const reportTimeouts = 5

// commitReport is the highest recent CommitReported.
type commitReport struct {
	end   EpochEnd
	until clock.Instant
}

func (e EpochEnd) before(o EpochEnd) bool {
	return cmp.Or(cmp.Compare(e.Epoch, o.Epoch), cmp.Compare(e.EndOffset, o.EndOffset)) < 0
}

func (c *Core) logEnd() EpochEnd {
	end, epoch := c.cfg.Log.End()
	return EpochEnd{epoch, end}
}

func (c *Core) onCommitReported(e CommitReported, s *step) {
	if s.now >= c.reported.until || !e.End.before(c.reported.end) {
		c.reported = commitReport{e.End, s.now.Add(reportTimeouts * c.cfg.FetchTimeout)}
	}
}

// hasAllCommitted reports whether a log with this end has all records that are known to be committed.
func (c *Core) hasAllCommitted(end EpochEnd, now clock.Instant) bool {
	return !end.before(c.cfg.Required) && (now >= c.reported.until || !end.before(c.reported.end))
}

// LacksCommitted reports whether this node knows of committed records beyond the end of its log. Such a node
// cannot be elected.
func (c *Core) LacksCommitted(now clock.Instant) bool { return !c.hasAllCommitted(c.logEnd(), now) }

// CatchingUp reports whether the node started with Config.CatchingUp and has not caught up yet.
func (c *Core) CatchingUp() bool { return c.catchingUp }

// endCatchUp clears the catching-up state, so that this node's votes and fetches count normally again.
func (c *Core) endCatchUp(s *step) {
	if c.catchingUp {
		c.catchingUp = false
		s.out.CaughtUp = true
	}
}

// conclusive reports whether a group of voters is large enough to know every vote and commit of any earlier
// majority. The arguments are the group's size and the number of its members that may have lost state. Either
// the members with intact state must make up at least half of the voter set, so that they overlap every
// majority, or the group must be the whole voter set.
func (c *Core) conclusive(voters, catchingUp int) bool {
	n := len(c.Voters())
	return voters-catchingUp >= n-n/2 || voters >= n
}

// elected reports whether the granted votes, or pre-votes, win the election.
func (c *Core) elected(s *step) bool {
	provisional := c.provisional
	if c.catchingUp && c.IsVoter() && c.logEnd().EndOffset > 0 {
		provisional++
	}
	return c.majority(len(c.granted)) && c.conclusive(len(c.granted), provisional) && !c.LacksCommitted(s.now)
}

// markProvisional turns r.Granted into r.Provisional if this node is catching up. A vote for a candidate with
// an empty log stays granted, because that election starts a new cluster. Such a vote also ends this node's
// catch-up, unless it is a pre-vote.
func (c *Core) markProvisional(r *Reply, m Vote, s *step) {
	switch {
	case !r.Granted || !c.catchingUp:
	case m.EndOffset > 0:
		r.Granted = false
		r.Provisional = true
	case !m.PreVote:
		c.endCatchUp(s)
	}
}

// rejoin is the leader's record of a voter that is catching up. witnesses are the voters that have fetched
// since the record was created, and so still accept this leader.
type rejoin struct {
	voter     ReplicaKey
	witnesses []ReplicaKey
}

// admits reports whether the leader may serve the Fetch m. A voter that is catching up may have forgotten that
// it elected a later leader. It is served only after enough other voters have fetched to show that this node
// still leads.
func (c *Core) admits(m Fetch, s *step) bool {
	l := c.lead
	if c.voter(m.Replica) == nil {
		return true
	}
	at := l.rejoinOf(m.Replica)
	switch {
	case !m.CatchingUp && at >= 0:
		l.rejoins = slices.Delete(l.rejoins, at, at+1)
	case m.CatchingUp && at < 0:
		at = len(l.rejoins)
		c.beginRejoin(m.Replica, s)
	}
	for i := range l.rejoins {
		if r := &l.rejoins[i]; !slices.Contains(r.witnesses, m.Replica) {
			r.witnesses = append(r.witnesses, m.Replica)
		}
	}
	if !m.CatchingUp {
		return true
	}
	catchingUp := 0
	for _, k := range l.rejoins[at].witnesses {
		if l.rejoinOf(k) >= 0 {
			catchingUp++
		}
	}
	return c.conclusive(len(l.rejoins[at].witnesses), catchingUp)
}

func (l *leaderState) rejoinOf(k ReplicaKey) int {
	return slices.IndexFunc(l.rejoins, func(r rejoin) bool { return r.voter == k })
}

// beginRejoin starts tracking the voter k, which is catching up. The leader forgets what k has acknowledged,
// and answers the voters' waiting fetches, so that they fetch again and become witnesses.
func (c *Core) beginRejoin(k ReplicaKey, s *step) {
	c.lead.rejoins = append(c.lead.rejoins, rejoin{k, c.ownVote()})
	if r := c.replica(k); r != nil {
		r.end = -1
	}
	for _, v := range c.Voters() {
		c.unpark(v.Key, s)
	}
}
