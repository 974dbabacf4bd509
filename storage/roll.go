package storage

import (
	"seedlog/clock/task"
	"seedlog/storage/internal/segment"
)

// rollIfDue begins a new segment if the append of size bytes with the offsets [first, last]
// demands one.
func (w *writer) rollIfDue(t *task.T, first, last, timestamp, size int64, cfg *Config) error {
	s := w.active()
	have, fill := s.Size(), s.Fill()
	switch {
	case !s.Fits(last):
		if have == 0 {
			return w.replaceEmpty(t, first)
		}
		return w.roll(t, w.rollBase(first, last))
	case have == 0:
		return nil
	case w.outgrown(s, have+size, &fill, timestamp, t.UnixMilli(), cfg):
		return w.roll(t, w.rollBase(first, last))
	}
	return nil
}

// outgrown reports that a segment takes no batch of the timestamp that would bring it to size
// bytes, with its indexes so full before it.
func (w *writer) outgrown(s *segment.Segment, size int64, f *segment.Fill, timestamp, nowMs int64, cfg *Config) bool {
	return size > int64(cfg.SegmentBytes) || s.FullAt(f) || w.segmentExpired(s, timestamp, nowMs, cfg)
}

// rollBase is the new segment's name: the first offset that can be in it, which is the log
// end unless a gap is too wide for relative offsets.
func (w *writer) rollBase(first, last int64) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	if last-w.leo.offset > 1<<31-1 {
		return first
	}
	return w.leo.offset
}

// segmentExpired reports whether a batch of the timestamp finds the segment older than segment.ms.
func (w *writer) segmentExpired(s *segment.Segment, timestamp, nowMs int64, cfg *Config) bool {
	w.mu.Lock()
	limit := cfg.SegmentMs - w.jitterMs
	w.mu.Unlock()
	return s.AgeMs(timestamp, nowMs) > limit
}

// drawJitter draws how much earlier than segment.ms the active segment ends.
func (l *Log) drawJitter() {
	l.mu.Lock()
	most := min(l.cfg.SegmentJitterMs, l.cfg.SegmentMs)
	l.mu.Unlock()
	jitter := l.Dir().random(most)
	l.mu.Lock()
	l.jitterMs = jitter
	l.mu.Unlock()
}

// Roll begins a new segment unless the active one is empty.
func (l *Log) Roll(t *task.T) error {
	w := l.enter(t)
	defer l.gate.Leave(t)
	if err := l.Err(); err != nil {
		return err
	}
	if l.active().Size() == 0 {
		return nil
	}
	l.mu.Lock()
	base := l.leo.offset
	l.mu.Unlock()
	return w.roll(t, base)
}

// roll seals the active segment and begins one at base. Syncing what was sealed is left to
// a task, for appends must not wait for it.
func (w *writer) roll(t *task.T, base int64) (err error) {
	old := w.active()
	defer postconditions{w.Log}.rolled(base, old, &err)
	if base <= w.loadedPoint && !w.pointStoredBelow(base) {
		// A clean stop says that all is durable up to its end; this segment is not, once it ends there.
		if err := w.Dir().CheckpointRecoveryPoints(t); err != nil {
			return w.failed(t, err)
		}
		w.loadedPoint = -1
	}
	if w.folder.SummariesMissing() {
		// Recovery would take a lost tail for a missing segment of an adopted log. Unlike the file, a sync needs no room.
		if err := w.syncUntil(t, func() bool { return w.synced >= w.leo.offset && !w.namesDirty && !w.syncing }); err != nil {
			return err
		}
	}
	if err := old.Seal(t); err != nil {
		return w.failed(t, err)
	}
	old.Unpin(t)
	if err := w.writeSnapshot(t, base); err != nil {
		return w.failed(t, err)
	}
	w.mu.Lock()
	deleted := max(w.start, w.nextStart, w.plannedStart) >= base && w.producers.Len() > 0
	w.mu.Unlock()
	if deleted { // see keepProducersBelow
		if err := w.syncSnapshot(t, base); err != nil {
			return err
		}
	}
	s, err := w.folder.NewActive(t, base)
	if err != nil {
		return w.failed(t, err)
	}
	w.mu.Lock()
	// Not earlier: who syncs finds the snapshot of the old one by the name of the new one.
	w.unsealed = append(w.unsealed, old)
	w.addSegment(s)
	w.mu.Unlock()
	w.drawJitter()
	w.observe(Event{Kind: SegmentRolled, Offset: base})
	w.flushRolled()
	return nil
}

// addSegment publishes a list with s at its end. Under mu.
func (w *writer) addSegment(s *segment.Segment) {
	old := *w.segs.Load()
	list := make([]*segment.Segment, len(old)+1)
	copy(list, old)
	list[len(old)] = s
	w.namesDirty = true
	w.segs.Store(&list)
	// The end moves along: a reader at it must not look into the sealed segment.
	w.leo = position{max(w.leo.offset, s.Base), s.Base, 0}
}

// replaceEmpty begins anew at base where the active segment has nothing and cannot name the
// offsets to come.
func (w *writer) replaceEmpty(t *task.T, base int64) error {
	// The segment before may wait for being synced, with a snapshot that bears this one's name.
	if err := w.writeSnapshot(t, base); err != nil {
		return w.failed(t, err)
	}
	s, err := w.folder.NewActive(t, base)
	if err != nil {
		return w.failed(t, err)
	}
	w.mu.Lock()
	old := *w.segs.Load()
	gone := old[len(old)-1]
	list := append(append(make([]*segment.Segment, 0, len(old)), old[:len(old)-1]...), s)
	w.namesDirty = true
	w.segs.Store(&list)
	w.truncations++
	w.leo = position{max(w.leo.offset, base), base, 0}
	if len(list) == 1 && w.start >= gone.Base {
		w.start = max(w.start, base)
	}
	w.mu.Unlock()
	if err := w.folder.Discard(t, gone, true); err != nil {
		return w.failed(t, err)
	}
	return nil
}

// flushRolled starts a task that syncs sealed segments, unless one is at it.
func (w *writer) flushRolled() {
	w.mu.Lock()
	start := !w.flushing
	w.flushing = true
	w.mu.Unlock()
	if start {
		w.Dir().group.Go("flush "+w.Name(), w.flushSealed)
	}
}

func (l *Log) flushSealed(t *task.T) {
	for {
		l.mu.Lock()
		if len(l.unsealed) == 0 || l.errLocked() != nil {
			l.flushing = false
			l.mu.Unlock()
			return
		}
		l.mu.Unlock()
		if err := l.syncUntil(t, func() bool { return len(l.unsealed) == 0 }); err != nil {
			l.mu.Lock()
			l.flushing = false
			l.mu.Unlock()
			return
		}
	}
}

// writeSnapshot writes the producers' state at the offset into <offset>.snapshot. It is
// synced with the segment that it ends.
func (w *writer) writeSnapshot(t *task.T, offset int64) error {
	return w.folder.PutSnapshot(t, offset, w.encodeProducers())
}

// syncSnapshot makes the snapshot at the offset and its name durable, ahead of its segment.
func (w *writer) syncSnapshot(t *task.T, offset int64) error {
	return w.syncAlone(t, func(t *task.T) error {
		if err := w.folder.SyncSnapshot(t, offset); err != nil {
			return err
		}
		return w.env.Disk.SyncDir(t, w.folder.HeldPath())
	})
}

// encodeProducers is a snapshot of the producers' state now.
func (w *writer) encodeProducers() []byte {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.producers.FullSnapshot()
}
