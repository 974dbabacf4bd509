package txn

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
)

// retryMs is the pause before the coordinator retries a failed append that no client will retry.
const retryMs = 200

// waiter is a command that waits for the markers of a prepared transaction.
type waiter struct {
	ticket  Ticket
	command Command
	until   clock.Instant
}

// awaitMarkers makes a command wait until e's transaction is complete; see doc.go for the overview.
func (s *Shard) awaitMarkers(e *entry, k Ticket, c Command) {
	// Between zones the markers take longer than PrepareWaitMs, and some clients pause for seconds after a refusal. So the
	// command waits until the markers are due. Once they are overdue the wait is short, because each waiting command
	// occupies a connection between two brokers.
	until := max(s.after(s.cfg.PrepareWaitMs), s.endOf(e.updateMs, s.cfg.MarkersDueMs))
	e.waiters = append(e.waiters, waiter{k, c, until})
	s.setTimer(e)
}

func (s *Shard) after(ms int64) clock.Instant {
	return s.now.Mono.Add(time.Duration(ms) * time.Millisecond)
}

// endOf returns the end of a period that began at the wall time startMs. The result is at most periodMs from
// now, even if startMs is in the future because an earlier coordinator's clock was ahead.
func (s *Shard) endOf(startMs, periodMs int64) clock.Instant {
	return s.after(periodMs - min(max(s.now.UnixMs-startMs, 0), periodMs))
}

func (s *Shard) setTimer(e *entry) {
	at := e.deadline
	if len(e.waiters) > 0 {
		at = min(at, e.waiters[0].until)
	}
	s.fx.Timers = append(s.fx.Timers, Timer{e.id, at})
}

// retryLater returns the failure callback for an append that no client will retry. The callback sets e's timer
// to fire after retryMs.
func (s *Shard) retryLater(e *entry) func(int16) {
	return func(int16) {
		e.deadline = s.after(retryMs)
		s.setTimer(e)
	}
}

func (c Expired) apply(s *Shard, _ Ticket) {
	if c.ID == pauseTimer {
		s.endPause()
	}
	e := s.ids[c.ID]
	if e == nil {
		return
	}

	for len(e.waiters) > 0 && e.waiters[0].until <= s.now.Mono {
		s.reply(e.waiters[0].ticket, Failed(kerr.ConcurrentTransactions.Code))
		e.waiters = e.waiters[1:]
	}

	switch {
	case s.now.Mono < e.deadline:
		s.setTimer(e)
	case e.prepared(): // a prepared transaction has a deadline only if appending its completion record failed
		s.complete(e)
	case e.state == ongoing:
		// The producer does not know of this abort. If its epoch stayed valid, its further records would open a new
		// transaction, and its commit would succeed for only a part of what it wrote.
		m := s.fence(e)
		timedOut := TimedOut{ID: e.id, Producer: e.producer, TimeoutMs: e.timeoutMs}
		s.propose(e.id, &m, func(*entry) { s.fx.Events = append(s.fx.Events, timedOut) }, s.retryLater(e))
	default:
		s.propose(e.id, nil, func(*entry) {
			s.fx.Events = append(s.fx.Events, IDExpired(c))
			s.ready = append(s.ready, e.waiters...) // they waited for missing markers, and now learn that the id is gone
		}, s.retryLater(e))
	}
}
