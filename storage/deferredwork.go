package storage

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/storage/internal/segment"
)

const (
	// indexDelay is the longest time that a new index entry stays in memory before it is written to its file.
	indexDelay = time.Second
	// Index write deadlines are rounded to a multiple of indexTick, so that one round of housekeeping serves many
	// logs.
	indexTick = clock.Instant(indexDelay / 4)
)

// deferredWork holds a log's deadlines for writing index entries and for flush.ms. The directory's housekeeping task
// does the work. While a deadline is set, that task has the log on its list.
type deferredWork struct {
	owner deferredOwner

	mu           *task.Mutex   // the log's mutex; guards the fields below
	index, flush clock.Instant // 0 if nothing is scheduled
	listed       bool
}

// deferredOwner is the part of a log that deferredWork uses.
type deferredOwner interface {
	// housekeeper returns the Dir that currently holds the log, and whose housekeeping task does the deferred
	// work.
	housekeeper() housekeeper
	writeIndexes(t *task.T)
	flush(t *task.T) error
}

// housekeeper is the part of a Dir that deferredWork uses.
type housekeeper interface {
	schedule(w *deferredWork, list bool, at clock.Instant)
}

// due returns the earliest deadline, or clock.Never.
func (w *deferredWork) due() clock.Instant {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.next()
}

// next returns the earliest deadline. The caller holds mu.
func (w *deferredWork) next() clock.Instant {
	at := clock.Never
	if w.index != 0 {
		at = min(at, w.index)
	}
	if w.flush != 0 {
		at = min(at, w.flush)
	}
	return at
}

// scheduleIndexWrite makes housekeeping write the new index entries of s within indexDelay.
func (w *deferredWork) scheduleIndexWrite(t *task.T, s *segment.Segment) {
	if !s.IndexesDirty() {
		return
	}
	w.mu.Lock()
	if w.index != 0 {
		w.mu.Unlock()
		return
	}
	at := t.Now().Add(indexDelay) / indexTick * indexTick
	w.index = at
	list := !w.listed
	w.listed = true
	w.mu.Unlock()
	w.owner.housekeeper().schedule(w, list, at)
}

// scheduleFlush makes housekeeping sync the log within ms milliseconds.
func (w *deferredWork) scheduleFlush(t *task.T, ms int64) {
	w.mu.Lock()
	if w.flush != 0 {
		w.mu.Unlock()
		return
	}
	at := t.Now().Add(time.Duration(min(ms, maxDelayMs)) * time.Millisecond)
	w.flush = at
	list := !w.listed
	w.listed = true
	w.mu.Unlock()
	w.owner.housekeeper().schedule(w, list, at)
}

// maxDelayMs is the longest delay that a Duration holds.
const maxDelayMs = int64(1<<63-1) / int64(time.Millisecond) //fixed: only prevents an overflow

// runDue does the work that is due at now. It reports whether h can drop the log from its list, because no work
// remains or the log has moved to another directory. A failure takes the log offline.
func (w *deferredWork) runDue(t *task.T, h housekeeper, now clock.Instant) (done bool) {
	w.mu.Lock()
	index := w.index != 0 && w.index <= now
	flush := w.flush != 0 && w.flush <= now
	if index {
		w.index = 0
	}
	if flush {
		w.flush = 0
	}
	w.mu.Unlock()
	if index {
		w.owner.writeIndexes(t)
	}
	if flush {
		_ = w.owner.flush(t)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.owner.housekeeper() != h {
		return true
	}
	done = w.next() == clock.Never
	if done {
		w.listed = false
	}
	return done
}

// leaveDir is called when the log moves to another directory. It cancels the pending index write, because the
// move has already written the indexes there. The caller holds mu.
func (w *deferredWork) leaveDir() {
	w.index = 0
	w.listed = false
}

// joinDir passes a pending flush to the log's new directory.
func (w *deferredWork) joinDir(h housekeeper) {
	w.mu.Lock()
	at := w.flush
	list := at != 0 && !w.listed
	w.listed = w.listed || list
	w.mu.Unlock()
	if list {
		h.schedule(w, true, at)
	}
}
