package coord

import (
	"seedlog/clock"
	"seedlog/clock/task"
)

// serve handles requests, timers and advances of the high watermark until s is stopped or this broker can no
// longer lead the partition. See doc.go for the overview.
func (s *shard[K]) serve(t *task.T) error {
	s.clock.Progress(t.Now())
	if err := s.effects(t, s.core.loaded(s.now(t))); err != nil {
		return err
	}
	s.assertStep(t)

	s.mu.Lock()
	s.phase = phaseServing
	s.mu.Unlock()

	for !s.ending(t) {
		busy, err := s.runOnce(t)
		if err != nil {
			return err
		}
		if !busy {
			until := s.wakeAt(t)
			t.NoteHalfway(until)
			t.Park(until)
		} else if task.Buggify(t.Runtime(), "coordinator-reloaded") {
			s.reload = true
			return nil
		}
	}
	return nil
}

// now returns the time for the core. Its monotonic part leaves out stalls, during which no client could be heard.
func (s *shard[K]) now(t *task.T) coreTime { return coreTime{s.clock.At(t.Now()), t.UnixMilli()} }

// wakeAt returns when the next timer fires or the oldest deferred reply times out, whichever is earlier.
func (s *shard[K]) wakeAt(t *task.T) clock.Instant {
	// Nothing else wakes an idle shard for its timers. Their deadlines are on s.clock, which falls behind the task's
	// clock with each stall, so they must be converted.
	next := s.timers.next()
	if len(s.deferred) == 0 {
		return s.clock.Idle(t.Now(), next)
	}
	return min(s.clock.Reaches(next), s.deferred[0].until)
}

// runOnce handles the queued requests, and then fires the timers that were due when the call began. So a
// heartbeat that arrived before its session's deadline is handled before the session can expire. runOnce
// reports whether there was any work.
func (s *shard[K]) runOnce(t *task.T) (busy bool, err error) {
	if err := s.deliver(t); err != nil {
		return true, err
	}

	// The time is read before the backlog, so every request that arrived before that time is handled first. A timer
	// that becomes due meanwhile waits for the next call, because its heartbeat may be queued by then. Requests that
	// arrive meanwhile do not extend the loop, or a busy shard would never fire a timer.
	began := s.now(t).Mono
	for range max(s.backlog(), 1) {
		handled, err := s.handleNext(t)
		if err != nil || s.ending(t) {
			return true, err
		}
		if handled {
			s.assertStep(t)
		}
		busy = busy || handled
	}

	due := s.timers.due(began)
	for _, key := range due {
		if err := s.effects(t, s.core.expired(s.now(t), key)); err != nil {
			return true, err
		}
		if err := s.deliver(t); err != nil {
			return true, err
		}
		busy = true
	}
	if len(due) > 0 {
		s.assertStep(t)
	}
	return busy, nil
}

// handleNext handles all pending notifications, and then the next request if there is one.
func (s *shard[K]) handleNext(t *task.T) (handled bool, err error) {
	for {
		s.core.refresh()
		notifications, o := s.take()
		if o == nil && len(notifications) == 0 {
			return handled, nil
		}

		handled = true
		for _, c := range notifications {
			if err := s.effects(t, s.core.handle(s.now(t), 0, c)); err != nil {
				return true, err
			}
		}
		if o != nil {
			if err := s.handle(t, o); err != nil {
				return true, err
			}
		}

		if err := s.deliver(t); err != nil || o != nil {
			return true, err
		}
	}
}

// deliver sends the replies and starts the actions whose records are committed. If others remain, it arranges
// to be woken when their records are committed.
func (s *shard[K]) deliver(t *task.T) error {
	if err := s.sendCommitted(t); err != nil {
		return err
	}
	if err := s.startActions(); err != nil {
		return err
	}
	s.watch()
	return nil
}
