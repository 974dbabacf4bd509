package faultplan

// Some mistakes lose records only in a short window, which the requests show but a fixed moment seldom meets.

import (
	"slices"
	"time"

	"seedlog/cmd/internal/testkit/moment"
)

const (
	// riskyKillsMax limits the kills at risky commits, because every commit of a correct outbox looks like one.
	riskyKillsMax = 2
	// lastSendTriesMax limits the records that are handed out alone in search of one that has an output.
	lastSendTriesMax = 4
)

// killAtRisk kills the application at a commit that passes a record without an output, as concurrent handlers can make.
// It waits until the other injections are over, because they need the application to live through their own mistakes.
func (a *Aimed) killAtRisk(c trigger) (order Order, risky bool) {
	othersOver := a.phase >= spreading || (a.current != nil && a.current.tactic == burst)
	possible := c.Step == moment.Committed && c.Owner != a.killed && slices.Contains(a.kinds, Kill) && a.Unfinished != nil
	if !othersOver || !possible || a.riskyKills == riskyKillsMax || !a.Unfinished(c.Event) {
		return Order{}, false
	}

	a.riskyKills++
	a.killed = c.Owner
	a.noteHit(killAfterCommit)
	order = kill(" as its commit passes a record without an output")
	order.Victim = c.Owner
	return order, true
}

// send says which send of a transaction is refused.
type send int

const (
	firstSend send = iota
	middleSend
	// lastSend leaves the error to the commit. After an earlier send, the next one usually raises it and ends the program,
	// whose restart hides a missing rewind. No request says that it is the last, so the transaction gets only one record.
	lastSend
)

// sendToRefuse gives every second seed the last send.
func (a *Aimed) sendToRefuse(s *injection) send {
	if s.tactic != refuse || !a.transactional {
		return firstSend
	}
	return [...]send{middleSend, lastSend, firstSend, lastSend}[s.variant%4]
}

// emptied hands out the spare record of a lane's last target, and reports whether the application is done with it.
func (a *Aimed) emptied(l *lane, now time.Time) bool {
	l.limit = max(l.limit, l.planned)
	return l.committed >= l.planned || a.quiet(now) > quietTimeout
}

// retryLastSend plans an injection again if its only record has had no output.
func (a *Aimed) retryLastSend(s *injection) {
	if s.send == lastSend && s.acted.IsZero() && s.tries+1 < lastSendTriesMax {
		a.todo = slices.Insert(a.todo, 0, &injection{tactic: refuse, variant: s.variant, turn: s.turn, size: s.size, tries: s.tries + 1})
	}
}
