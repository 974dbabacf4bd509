package storage

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/storage/internal/segment"
)

const (
	// indexDelay is how long an index entry may be in memory only.
	indexDelay = time.Second
	// indexTick makes the index writes of all logs due together, so that housekeeping runs seldom.
	indexTick = clock.Instant(indexDelay / 4)
)

// dueTimes is what housekeeping owes one log. Guarded by its mu; zero is nothing.
type dueTimes struct {
	index, flush clock.Instant
	listed       bool
}

func (d *dueTimes) next() clock.Instant {
	at := clock.Never
	if d.index != 0 {
		at = min(at, d.index)
	}
	if d.flush != 0 {
		at = min(at, d.flush)
	}
	return at
}

// Run is the directory's housekeeping: index tails written within a second, flush.ms,
// closing idle files, unlinking. It returns when t's group stops.
func (d *Dir) Run(t *task.T) {
	d.mu.Lock()
	d.runner = t
	d.mu.Unlock()
	for {
		next := d.Housekeep(t)
		d.mu.Lock()
		d.wakeAt = next
		d.mu.Unlock()
		// What was owed between the two is before next or has woken the task.
		if next = min(next, d.nextDue()); next <= t.Now() && !t.Stopping() {
			continue
		}
		if t.Park(next) == task.Stopping {
			break
		}
	}
	d.mu.Lock()
	d.runner, d.wakeAt = nil, clock.Never
	d.mu.Unlock()
}

// Housekeep does what is due and returns when it is to be called again. Run calls it; a host
// with a schedule of its own may do so instead.
func (d *Dir) Housekeep(t *task.T) clock.Instant {
	now := t.Now()
	d.mu.Lock()
	owing := d.owing
	d.owing = nil
	d.mu.Unlock()
	owing = slices.DeleteFunc(owing, func(l *Log) bool { return l.settle(t, d, now) })
	d.mu.Lock()
	d.owing = append(owing, d.owing...)
	d.mu.Unlock()
	d.sweep(t, now)
	d.trash.UnlinkDue(t, now)
	d.reclaim(t)
	return d.nextDue()
}

// nextDue is when the next thing is due.
func (d *Dir) nextDue() clock.Instant {
	at := d.space.Due()
	d.mu.Lock()
	owing := slices.Clone(d.owing)
	at = min(at, d.sweepDue(), d.trash.NextDue())
	d.mu.Unlock()
	for _, l := range owing {
		l.mu.Lock()
		at = min(at, l.dueAt.next())
		l.mu.Unlock()
	}
	return at
}

// owe puts the log on the housekeeping's list, to be looked at by then.
func (d *Dir) owe(l *Log, list bool, at clock.Instant) {
	d.mu.Lock()
	if list {
		d.owing = append(d.owing, l)
	}
	wake := d.wakeFor(at)
	d.mu.Unlock()
	if wake != nil {
		wake.Wake()
	}
}

// wakeFor returns the housekeeping's task if it must be woken to run by then, or nil. Under mu.
func (d *Dir) wakeFor(at clock.Instant) *task.T {
	if at >= d.wakeAt {
		return nil
	}
	d.wakeAt = at
	return d.runner
}

// oweIndexWrite sees to it that index entries reach the file within a second.
func (w *writer) oweIndexWrite(t *task.T, s *segment.Segment) {
	if !s.IndexesDirty() {
		return
	}
	w.mu.Lock()
	if w.dueAt.index != 0 {
		w.mu.Unlock()
		return
	}
	at := t.Now().Add(indexDelay) / indexTick * indexTick
	w.dueAt.index = at
	list := !w.dueAt.listed
	w.dueAt.listed = true
	w.mu.Unlock()
	w.Dir().owe(w.Log, list, at)
}

// oweFlush sees to it that what was appended is durable within flush.ms.
func (l *Log) oweFlush(t *task.T, ms int64) {
	l.mu.Lock()
	if l.dueAt.flush != 0 {
		l.mu.Unlock()
		return
	}
	at := t.Now().Add(time.Duration(min(ms, maxDelayMs)) * time.Millisecond)
	l.dueAt.flush = at
	list := !l.dueAt.listed
	l.dueAt.listed = true
	l.mu.Unlock()
	l.Dir().owe(l, list, at)
}

// maxDelayMs is the longest delay that a Duration holds.
const maxDelayMs = int64(1<<63-1) / int64(time.Millisecond)

// settle does what the log is owed by now. It reports whether the log leaves d's list, because that is
// all or because it has moved to another directory. What fails took the log offline.
func (l *Log) settle(t *task.T, d *Dir, now clock.Instant) (done bool) {
	l.mu.Lock()
	index := l.dueAt.index != 0 && l.dueAt.index <= now
	flush := l.dueAt.flush != 0 && l.dueAt.flush <= now
	if index {
		l.dueAt.index = 0
	}
	if flush {
		l.dueAt.flush = 0
	}
	l.mu.Unlock()
	if index {
		l.writeOwedIndexes(t)
	}
	if flush {
		_ = l.Flush(t)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Dir() != d {
		return true
	}
	if done = l.dueAt.next() == clock.Never; done {
		l.dueAt.listed = false
	}
	return done
}

func (l *Log) writeOwedIndexes(t *task.T) {
	l.enter(t)
	defer l.gate.Leave(t)
	if l.Err() != nil {
		return
	}
	if err := l.active().WriteIndexes(t, true); err != nil {
		_ = l.failed(t, err)
	}
}
