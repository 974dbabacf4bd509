package storage

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/storage/internal/files"
)

// idleFileDelay is how often the active segments that were not written meanwhile are unpinned.
const idleFileDelay = 10 * time.Second

// keepOpen pins the active segment for a write.
func (w *writer) keepOpen(t *task.T, a *files.Active) {
	if a.KeepOpen(t) && w.sweptBy != w.Dir() {
		w.sweptBy = w.Dir()
		w.sweptBy.sweepLater(t, w.Log)
	}
}

// sweepLater lists logs for the next sweep.
func (d *Dir) sweepLater(t *task.T, logs ...*Log) {
	d.mu.Lock()
	if len(d.pinning) == 0 {
		d.sweepAt = t.Now().Add(task.Knob(d.env.RT, "idle-file-delay", 100*time.Millisecond, idleFileDelay))
	}
	d.pinning = append(d.pinning, logs...)
	at := d.sweepAt
	d.mu.Unlock()
	d.owe(nil, false, at)
}

// sweepDue is the time of the next sweep. Under mu.
func (d *Dir) sweepDue() clock.Instant {
	if len(d.pinning) == 0 {
		return clock.Never
	}
	return d.sweepAt
}

// sweep unpins the active segments that were not written since the previous sweep, if it is due.
func (d *Dir) sweep(t *task.T, now clock.Instant) {
	var logs, busy []*Log
	d.mu.Lock()
	if d.sweepDue() <= now {
		logs, d.pinning = d.pinning, nil
	}
	d.mu.Unlock()
	for _, l := range logs {
		if l.unpinIfIdle(t, d) {
			busy = append(busy, l)
		}
	}
	if len(busy) > 0 {
		d.sweepLater(t, busy...)
	}
}

// unpinIfIdle reports whether d must sweep the log again.
func (l *Log) unpinIfIdle(t *task.T, d *Dir) (busy bool) {
	w := l.enterStaged(t)
	defer l.gate.Leave(t)
	if w.sweptBy != d {
		return false // it has moved
	}
	if l.Err() == nil && l.active().Appender() != nil && l.active().Appender().UnpinIfIdle(t) {
		return true
	}
	w.sweptBy = nil
	return false
}
