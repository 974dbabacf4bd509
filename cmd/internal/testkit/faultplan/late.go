package faultplan

// An injection waits only a few seconds for its moment. A service that flushes every 30 s, or after 100 records, does not
// reach it in that time. Such faults stay due, and hit the next matching step after the last injection.

import (
	"slices"

	"seedlog/cmd/internal/testkit/moment"
)

// late returns the fault for a step that comes after the last injection.
func (a *Aimed) late(c trigger) Order {
	if c.Owner == a.killed {
		return Order{}
	}
	// A topic with few records, such as that of dead letters, is seldom hit by an injection.
	if c.refusable && len(a.refused) < refusedTopicsMax && !slices.Contains(a.refused, c.Topic) {
		a.noteRefusal(c)
		return refusal(c.Event)
	}
	var order Order
	switch {
	case c.Step == moment.Committed && slices.Contains(a.due, killAfterCommit):
		a.noteHit(killAfterCommit)
		order = kill(asCommitted)
	case c.Step == moment.Committing && slices.Contains(a.due, killBeforeCommit) && c.Owner != a.refusedOwner:
		a.noteHit(killBeforeCommit)
		order = kill(beforeCommit)
	default:
		return Order{}
	}
	order.Victim = c.Owner
	a.killed = c.Owner
	return order
}

func (a *Aimed) noteHit(t tactic) {
	a.due = slices.DeleteFunc(a.due, func(other tactic) bool { return other == t })
}

func (a *Aimed) noteRefusal(c trigger) {
	a.refused = append(a.refused, c.Topic)
	a.refusedOwner = c.Owner
	a.loops.committer = moment.Outsider
	a.noteHit(refuse)
}

// Missed implements Plan.
func (a *Aimed) Missed() (faults []string) {
	names := map[tactic]string{
		killBeforeCommit: "a kill before a commit", killAfterCommit: "a kill after a commit", killAtOutput: "a kill at an output",
		restart: "a restart", refuse: "a refused send", pause: "a pause",
	}
	for _, t := range a.due {
		if a.canHit(t) {
			faults = append(faults, names[t])
		}
	}
	return faults
}
