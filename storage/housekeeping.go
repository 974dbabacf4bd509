package storage

import (
	"slices"

	"seedlog/clock"
	"seedlog/clock/task"
)

// Run does the directory's housekeeping until t's group stops. It writes index entries within a second,
// applies flush.ms, closes idle files and unlinks deleted ones.
func (d *Dir) Run(t *task.T) {
	d.mu.Lock()
	d.runner = t
	d.mu.Unlock()
	for {
		next := d.Housekeep(t)
		d.mu.Lock()
		d.wakeAt = next
		d.mu.Unlock()
		// No work is missed: nextDue sees what was scheduled before d.wakeAt was set, and Dir.wakeBy wakes this task
		// for what is scheduled afterwards.
		next = min(next, d.nextDue())
		if next <= t.Now() && !t.Stopping() {
			continue
		}
		if d.awaitWork(t, next) == task.Stopping {
			break
		}
	}
	d.mu.Lock()
	d.runner = nil
	d.wakeAt = clock.Never
	d.mu.Unlock()
}

// awaitWork waits until housekeeping is due. A full directory polls, because nothing tells it when space becomes free.
func (d *Dir) awaitWork(t *task.T, until clock.Instant) task.Reason {
	if d.Full() {
		return t.Poll(until)
	}
	return t.Park(until)
}

// Housekeep does the work that is due, and returns when to call it again. Callers with their own schedule may
// use it instead of Run.
func (d *Dir) Housekeep(t *task.T) clock.Instant {
	now := t.Now()
	d.mu.Lock()
	pending := d.pending
	d.pending = nil
	d.mu.Unlock()
	task.Overlap(t, "deferred work", len(pending), func(t *task.T, i int) {
		if pending[i].runDue(t, d, now) {
			pending[i] = nil
		}
	})
	pending = slices.DeleteFunc(pending, func(w *deferredWork) bool { return w == nil })
	d.mu.Lock()
	d.pending = append(pending, d.pending...)
	d.mu.Unlock()
	d.sweep(t, now)
	d.forgetDeleted(t, now)
	d.trash.UnlinkDue(t, now)
	d.reclaim(t)
	return d.nextDue()
}

// nextDue returns when housekeeping must run next.
func (d *Dir) nextDue() clock.Instant {
	at := d.space.Due()
	d.mu.Lock()
	pending := slices.Clone(d.pending)
	at = min(at, d.sweepDue(), d.trash.NextDue())
	d.mu.Unlock()
	for _, w := range pending {
		at = min(at, w.due())
	}
	return at
}

// list adds a log's deadlines to those that housekeeping looks at.
func (d *Dir) list(w *deferredWork) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.pending = append(d.pending, w)
}

// wakeBy makes housekeeping run no later than the given time.
func (d *Dir) wakeBy(at clock.Instant) {
	d.mu.Lock()
	wake := d.wakeFor(at)
	d.mu.Unlock()
	if wake != nil {
		wake.Wake()
	}
}

// wakeFor returns the housekeeping task if it must be woken to meet the given deadline, and otherwise nil. The
// caller holds mu.
func (d *Dir) wakeFor(at clock.Instant) *task.T {
	if at >= d.wakeAt {
		return nil
	}
	d.wakeAt = at
	return d.runner
}
