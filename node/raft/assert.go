package raft

import (
	"cmp"
	"fmt"
	"slices"

	"seedlog/clock"
)

// Assertions watches the steps of one Core for violations of Raft's rules. The checks run only in simulation.
// The zero value is ready for use.
type Assertions struct {
	state         ElectionState
	highWatermark int64
	// The field since holds the time when the node became leader or the voters last changed. The map fetched holds
	// the time of each replica's last request to the leader.
	since   clock.Instant
	voters  int64
	fetched map[int32]clock.Instant
	// confirmed lists the replicas that have fetched since the current voter change was requested.
	confirmed []ReplicaKey
}

// After checks a step that c has just taken, before the host performs its effects. It returns the violated
// invariant's ID and the reason, or a nil error.
func (a *Assertions) After(c *Core, e Event, out *Effects, now clock.Instant) (invariant string, err error) {
	was := a.state
	committed := a.highWatermark
	a.state = c.state
	a.highWatermark = c.highWatermark
	_, starts := e.(Start)
	switch {
	case starts:
	case c.state.Epoch < was.Epoch:
		return "I10", fmt.Errorf("the epoch goes from %d back to %d", was.Epoch, c.state.Epoch)
	case c.state != was && out.Persist == nil:
		return "I9", fmt.Errorf("the election state %+v is not persisted", c.state)
	case c.highWatermark < committed:
		return "I6", fmt.Errorf("the high watermark goes from %d back to %d", committed, c.highWatermark)
	case out.Truncate != nil && *out.Truncate < committed:
		return "I35", fmt.Errorf("the log is truncated to %d, below the high watermark %d", *out.Truncate, committed)
	case c.role == Leader && out.HighWatermark >= 0 && out.HighWatermark <= c.lead.epochStart:
		return "I35", fmt.Errorf("the leader commits %d, and its epoch starts at %d", out.HighWatermark, c.lead.epochStart)
	}
	for _, x := range out.Answers {
		// An earlier leader may have reported any high watermark up to the start of this epoch.
		if hw := x.Reply.HighWatermark; c.role == Leader && x.Reply.Epoch == c.state.Epoch && hw >= 0 && hw < c.lead.epochStart {
			return "I6", fmt.Errorf("the leader reports the high watermark %d, and its epoch starts at %d", hw, c.lead.epochStart)
		}
	}
	r, _ := e.(Request)
	if v, ok := r.Body.(Vote); ok && slices.ContainsFunc(out.Answers, func(x Answer) bool { return x.ID == r.ID && (x.Reply.Granted || x.Reply.Provisional) }) {
		return "I9", assertVote(c, v, was)
	}
	return "I35", cmp.Or(a.assertLiveVoters(c, r, out.Change), a.assertMajority(c, r.Body, out.Begin != nil, now))
}

// assertLiveVoters checks that a voter is added or removed only if a majority of the resulting voter set has
// fetched since the AddVoter or RemoveVoter request arrived.
func (a *Assertions) assertLiveVoters(c *Core, r Request, next *Change) error {
	if c.lead == nil || c.lead.change == nil {
		return nil
	}
	switch m := r.Body.(type) {
	case AddVoter, RemoveVoter:
		if r.ID == c.lead.change.id {
			a.confirmed = []ReplicaKey{c.cfg.Self}
		}
	case Fetch:
		if !slices.Contains(a.confirmed, m.Replica) {
			a.confirmed = append(a.confirmed, m.Replica)
		}
	}
	if next == nil || len(next.Voters) == 0 || len(next.Voters) == len(c.Voters()) {
		return nil
	}
	silent := slices.DeleteFunc(slices.Clone(next.Voters), func(v Voter) bool { return slices.ContainsFunc(a.confirmed, v.Key.Matches) })
	if 2*len(silent) >= len(next.Voters) {
		return fmt.Errorf("the leader appends %d voters, of which %d have not fetched since the request", len(next.Voters), len(silent))
	}
	return nil
}

// assertVote checks that a granted vote obeys Raft's rules.
func assertVote(c *Core, v Vote, was ElectionState) error {
	end, epoch := c.cfg.Log.End()
	switch {
	case cmp.Or(cmp.Compare(v.LastEpoch, epoch), cmp.Compare(v.EndOffset, end)) < 0:
		return fmt.Errorf("%+v is granted by a log that ends at %d in epoch %d", v, end, epoch)
	case v.Epoch < was.Epoch, !v.PreVote && v.Epoch == was.Epoch && was.Voted.ID != None && was.Voted.ID != v.Candidate.ID:
		return fmt.Errorf("%+v is granted in the state %+v", v, was)
	}
	return nil
}

// assertMajority checks that a leader has heard from a majority within four fetch timeouts.
func (a *Assertions) assertMajority(c *Core, m Message, begins bool, now clock.Instant) error {
	if c.role != Leader {
		return nil
	}
	if set := c.lastSet().Offset; begins || set != a.voters || a.fetched == nil {
		a.since = now
		a.voters = set
		a.fetched = map[int32]clock.Instant{}
	}
	previous := a.fetched[c.cfg.Self.ID] // the node's own entry holds the time of its previous step; a long gap means that the node was paused
	a.fetched[c.cfg.Self.ID] = now
	if now.Sub(previous) > 2*c.cfg.FetchTimeout {
		a.since = now
	}
	switch m := m.(type) {
	case Fetch:
		a.fetched[m.Replica.ID] = now
	case FetchSnapshot:
		a.fetched[m.Replica.ID] = now
	}
	heard := 0
	limit := 4 * c.cfg.FetchTimeout
	for _, v := range c.Voters() {
		if now.Sub(max(a.fetched[v.Key.ID], a.since)) <= limit {
			heard++
		}
	}
	if heard <= len(c.Voters())/2 {
		return fmt.Errorf("the leader has heard from %d of %d voters in %v and does not resign", heard, len(c.Voters()), limit)
	}
	return nil
}
