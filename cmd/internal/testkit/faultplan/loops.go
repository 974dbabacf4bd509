package faultplan

// An application can lose a record in a topic that it writes and reads back, such as a retry topic, just as in its input. Such
// a topic is not paced, so no injection aims at it. After the last injection, each one therefore gets faults of its own: a refused
// send, a kill as its commit takes effect, and a kill before another commit.

import (
	"fmt"
	"slices"
	"time"

	"seedlog/cmd/internal/testkit/moment"
)

// loopTopicsMax limits the topics that each get these faults, because each fault can cost a restart.
const loopTopicsMax = 4

// loops holds the topics that have had each of the faults.
type loops struct {
	refused, killedAfterCommit, killedBeforeCommit []string
	// committer has committed its input since its start, and since the last refused send. Any other process would get the lost
	// records again from its input after a kill.
	committer moment.Owner
	// exited is the last process that has ended, at exitedAt.
	exited   moment.Owner
	exitedAt time.Time
}

// isLoop reports whether the application reads a topic back, and that topic is not its paced input.
func (a *Aimed) isLoop(topic string) bool { return a.readsBack(topic) && !a.paces(topic) }

// hitLoop returns the fault for a step in a topic that the application reads back.
func (a *Aimed) hitLoop(c trigger) Order {
	if c.Owner == a.killed || !a.readsBack(c.Topic) {
		return Order{}
	}
	lacks := func(hit []string) bool { return len(hit) < loopTopicsMax && !slices.Contains(hit, c.Topic) }

	// The sends to an output are refused like those to any other.
	refusable := c.Step == moment.Sending && !c.output && !c.NoAcks && slices.Contains(a.kinds, refusalOf(c.Event))
	if refusable && lacks(a.loops.refused) {
		a.loops.refused = append(a.loops.refused, c.Topic)
		a.loops.committer = moment.Outsider
		a.refusedOwner = c.Owner
		return refusal(c.Event)
	}

	var order Order
	switch {
	case !slices.Contains(a.kinds, Kill) || !a.isLoop(c.Topic) || c.Owner != a.loops.committer:
		return Order{}
	case c.Step == moment.Committed && lacks(a.loops.killedAfterCommit):
		a.loops.killedAfterCommit = append(a.loops.killedAfterCommit, c.Topic)
		order = kill(asCommitted)
	case c.Step == moment.Committing && lacks(a.loops.killedBeforeCommit) && slices.Contains(a.loops.killedAfterCommit, c.Topic):
		a.loops.killedBeforeCommit = append(a.loops.killedBeforeCommit, c.Topic)
		order = kill(beforeCommit)
	default:
		return Order{}
	}
	order.Text += fmt.Sprintf(" (topic %q)", c.Topic)
	order.Victim = c.Owner
	a.killed = c.Owner
	return order
}

// loopRestarts reports whether an application with such a topic has yet to fetch again what its last process has read. The
// faults of the brokers wait for that, because these applications restart often, and librdkafka never fetches a partition if
// its coordinator moves between the assignment and the request for the offsets.
func (a *Aimed) loopRestarts(now time.Time) bool {
	hasLoop := slices.ContainsFunc(a.written, a.isLoop)
	unread := slices.ContainsFunc(a.lanes, func(l *lane) bool { return l.reader == a.loops.exited })
	return hasLoop && unread && now.Sub(a.loops.exitedAt) < stepTimeout
}
