package storage

import (
	"errors"
	"fmt"
	"math"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/index"
	"seedlog/storage/internal/cleanup"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// CompactionNeed says how much a log needs to be compacted.
type CompactionNeed struct {
	// Due is set if the log is above min.cleanable.dirty.ratio or past max.compaction.lag.ms.
	Due bool
	// Expired is set if tombstones or markers are known to be past their delete horizon.
	Expired    bool
	DirtyBytes int64
	DirtyPPM   int64 // the dirty ratio in parts per million
	DelayMs    int64 // by how much max.compaction.lag.ms is exceeded
}

// CheckCompaction measures the log's need for compaction. It rolls an active segment that is older
// than max.compaction.lag.ms. Repeating the check on an unchanged log reads nothing.
func (l *Log) CheckCompaction(t *task.T) (need CompactionNeed, err error) {
	v, nowMs := l.cleanupView(), t.UnixMilli()
	if !v.cfg.Compact || l.Err() != nil {
		return need, nil
	}
	delay, err := v.compactionDelay(t, len(v.segs)-1, nowMs)
	if err == nil && delay > 0 && l.mayRoll(t) {
		err = l.Roll(t)
		v = l.cleanupView()
	}
	if err != nil {
		return need, l.cleanupError(&v, err)
	}
	b, err := l.backlog(t, &v, nowMs)
	if b.DirtyBytes > 0 {
		for i := max(floorSegment(v.segs, v.cleanerOffset), 0); err == nil && v.segs[i].base < b.End; i++ {
			delay, err = v.compactionDelay(t, i, nowMs)
			need.DelayMs = max(need.DelayMs, delay)
		}
	}
	need.DirtyBytes, need.DirtyPPM = b.DirtyBytes, b.DirtyPPM()
	need.Due = need.DirtyPPM > v.cfg.MinDirtyPPM || need.DelayMs > 0
	need.Expired = b.End > 0 && v.horizonMs != 0 && v.horizonMs <= nowMs
	return need, l.cleanupError(&v, err)
}

// compactionDelay is how many milliseconds segment i is older than max.compaction.lag.ms, or 0.
func (v *cleanupView) compactionDelay(t *task.T, i int, nowMs int64) (int64, error) {
	lag := v.cfg.MaxCompactionLagMs
	if lag <= 0 || lag >= nowMs || v.segs[i].size.Load() == 0 {
		return 0, nil
	}
	ts, err := v.segs[i].firstTimestamp(t)
	if ts < 0 {
		return 0, err
	}
	return max(nowMs-lag-ts, 0), err
}

func (l *Log) backlog(t *task.T, v *cleanupView, nowMs int64) (b cleanup.Backlog, err error) {
	sealed := make([]cleanup.Segment, len(v.segs)-1)
	for i := range sealed {
		timed := v.cfg.MinCompactionLagMs > 0 && v.segs[i+1].base > v.cleanerOffset
		if sealed[i], err = l.describe(t, v, i, timed); err != nil {
			return b, err
		}
	}
	return cleanup.Measure(sealed, v.cleanerOffset, v.LastStable, v.cfg.MinCompactionLagMs, nowMs), nil
}

// Compactor compacts logs, one at a time, and reuses its memory between them.
type Compactor struct {
	// MapBytes bounds the offset map, and MapLoadPPM is how full it may get, in parts per million.
	MapBytes, MapLoadPPM int64
	// Throttle, if set, is told of the bytes that were read and written, and may wait.
	Throttle func(t *task.T, bytes int64)

	latest cleanup.OffsetMap
}

// Compacted is what one compaction pass did.
type Compacted struct {
	From, To int64 // the dirty offsets [From, To) are clean now
	// MapFull says that the offset map did not hold all dirty keys, so another pass has work.
	MapFull                     bool
	Keys                        int64 // in the offset map
	RecordsRead, RecordsRemoved int64
	BytesRead, BytesWritten     int64
}

// compaction is one pass over one log.
type compaction struct {
	*Compactor
	l       *Log
	view    cleanupView // from before the pass
	pass    *cleanup.Pass
	result  Compacted
	charged int64 // bytes that Throttle was told of
	held    int64 // bytes of the replacement that is being written
}

// Compact runs one pass over the log. With keepExpired it removes no tombstones and markers for
// their age, because a replica may not have them yet. Errors include ErrInterrupted, also when t is
// stopping, ErrFull and ErrCorrupt. [Dir.CheckpointCleanerOffsets] makes the progress known to the next start.
func (c *Compactor) Compact(t *task.T, l *Log, keepExpired bool) (Compacted, error) {
	l.enter(t) // no truncation is half done
	x := compaction{Compactor: c, l: l, view: l.cleanupView()}
	l.gate.Leave(t)
	if err := x.check(t); err != nil {
		return Compacted{}, err
	}
	err := l.cleanupError(&x.view, x.run(t, keepExpired))
	if errors.Is(err, errBadBatch) {
		err = fmt.Errorf("%w: %s: %w", ErrCorrupt, l.Name(), err)
	}
	return x.result, err
}

func (x *compaction) run(t *task.T, keepExpired bool) error {
	l, v, nowMs := x.l, &x.view, t.UnixMilli()
	b, err := l.backlog(t, v, nowMs)
	if err != nil || b.End == 0 {
		return err
	}
	// A record replaces an older one only once it is durable, and so is the marker that committed it.
	if err := l.SyncTo(t, v.HighWatermark); err != nil {
		return err
	}
	o := cleanup.Options{
		From: min(max(v.cleanerOffset, v.segs[0].base), b.End), To: b.End, NowMs: nowMs,
		DeleteRetentionMs: v.cfg.DeleteRetentionMs, KeepExpired: keepExpired, InflatedMaxBytes: inflatedMaxBytes,
	}
	for _, s := range v.segs {
		list, err := s.loadTxns(t)
		if err != nil {
			return err
		}
		o.Aborted = append(o.Aborted, list...)
	}
	x.latest.Reset(o.To-o.From, x.MapBytes, x.MapLoadPPM, uint64(l.Dir().random(math.MaxInt64)))
	x.pass = cleanup.NewPass(o, &x.latest)
	if err := x.index(t, o.From); err != nil {
		return err
	}
	if err := x.keepProducers(t, o.To); err != nil {
		return err
	}
	if err := x.rewrite(t); err != nil {
		return err
	}
	r := &x.result
	r.From, r.To, r.MapFull = o.From, x.pass.End, x.pass.End < o.To
	r.Keys, r.RecordsRead, r.RecordsRemoved = int64(x.latest.Len()), x.pass.Read, x.pass.Removed
	x.advance()
	return nil
}

// advance moves the cleaner offset to the end of the pass.
func (x *compaction) advance() {
	l, d := x.l, x.l.Dir()
	d.mu.Lock()
	d.compacted = true
	d.mu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cuts == x.view.cuts {
		l.cleanerOffset, l.horizonMs = max(l.cleanerOffset, x.pass.End), x.pass.NextHorizonMs
	}
}

// check returns ErrInterrupted if the pass must not go on.
func (x *compaction) check(t *task.T) error {
	if t.Stopping() || !x.allowed() {
		return ErrInterrupted
	}
	return x.l.uncut(x.view.cuts)
}

// allowed reports whether the current settings still permit what the pass removes.
func (x *compaction) allowed() bool {
	now, was := x.l.Config(), &x.view.cfg
	return now.Compact && now.MinCompactionLagMs <= was.MinCompactionLagMs && now.DeleteRetentionMs <= was.DeleteRetentionMs
}

// pace applies the throttle to the bytes since the last call.
func (x *compaction) pace(t *task.T) error {
	total := x.result.BytesRead + x.result.BytesWritten
	if x.Throttle != nil {
		x.Throttle(t, total-x.charged)
	}
	x.charged = total
	if x.held > 0 { // producers may need the space by now
		if err := x.l.admitTemporary(t, x.held, 0); err != nil {
			return err
		}
	}
	return x.check(t)
}

// scan calls fn for the batches of s in the positions [from, limit), until it returns false. It
// verifies them first, since a new CRC would hide damage. end is the next segment's base.
func (x *compaction) scan(t *task.T, s *segment, from, limit, end int64, fn func(b *batch, whole []byte) (bool, error)) error {
	extent, err := x.l.extent(s)
	if err != nil {
		return ErrInterrupted
	}
	extent.end = min(extent.end, end)
	v := extent.verifier(s.base)
	err = s.walk(t, from, limit, replacementChunk, func(sc *scanner, b *batch) (bool, error) {
		if err := v.verifyHeader(t, sc, b); err != nil {
			return false, err
		}
		whole, err := sc.verified(t, b)
		if err != nil {
			return false, err
		}
		if x.result.BytesRead += b.size; x.result.BytesRead+x.result.BytesWritten-x.charged >= replayChunk {
			if err := x.pace(t); err != nil {
				return false, err
			}
		}
		return fn(b, whole)
	})
	if err != nil {
		_ = x.l.suspect(s, s.base, err)
		return fmt.Errorf("segment %d: %w", s.base, err)
	}
	return x.pace(t)
}

// index fills the offset map from an offset on.
func (x *compaction) index(t *task.T, from int64) error {
	segs := x.view.segs
	for i := floorSegment(segs, from); segs[i].base < x.pass.End; i++ {
		s := segs[i]
		if err := x.l.loadSegment(t, s); err != nil {
			return err
		}
		pos, err := s.floor(t, from, new([]byte))
		if err != nil {
			return err
		}
		err = x.scan(t, s, pos, s.size.Load(), segs[i+1].base, func(_ *batch, whole []byte) (bool, error) {
			return x.pass.Index(whole)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// keepProducers protects the producers' state at the log end, and also at the first uncleanable
// offset: the batches above it may yet be truncated.
func (x *compaction) keepProducers(t *task.T, uncleanable int64) error {
	l := x.l
	x.pass.KeepProducers(l.Producers())
	for { // appends go on meanwhile, and retention may delete what is being read
		v := l.cleanupView()
		if err := x.check(t); err != nil {
			return err
		}
		state, err := l.producersBefore(t, uncleanable, v.segs[0].base)
		if err == nil {
			err = replayProducers(t, v.segs, state, state.End(), uncleanable, nil)
		}
		if l.moved(v.generation) {
			continue
		}
		if err == nil {
			x.pass.KeepProducers(state.Entries())
		}
		return err
	}
}

// rewrite filters the segments in groups, oldest first. Each group is durable before the next one
// begins, so no crash leaves a value without its tombstone, or a transaction without its marker.
func (x *compaction) rewrite(t *task.T) error {
	v := &x.view
	windowMs := int64(0)
	if ms := v.retention().Ms; ms >= 0 {
		windowMs = max(min(ms, v.cfg.SegmentMs), 1)
	}
	x.l.Dir().limitSegments(&v.cfg)
	// A merged segment must not need more index entries than its files can hold.
	entries := index.MaxEntries(v.cfg.SegmentIndexBytes, index.TimeEntrySize)
	maxBytes := min(int64(v.cfg.SegmentBytes), int64(entries-1)*int64(max(v.cfg.IndexIntervalBytes, record.HeaderSize)))
	var described []cleanup.Segment
	for i := 0; v.segs[i].base < x.pass.End; i++ {
		d, err := x.l.describe(t, v, i, windowMs > 0)
		if err != nil {
			return err
		}
		described = append(described, d)
	}
	for i, n := 0, 1; i < len(described); i += n {
		now := x.l.cleanupView()
		if v.generation, n = now.generation, 1; described[i].Base < now.segs[0].base {
			continue // retention deleted it
		}
		// Where the merged segment might not fit on the disk, a smaller one may.
		for limit := maxBytes; ; limit /= 2 {
			n = cleanup.Merge(described[i:], limit, windowMs)
			if size := totalSize(described[i : i+n]); n == 1 || x.l.AdmitTemporary(t, size) == nil {
				break
			}
		}
		if err := x.rewriteGroup(t, v.segs[i:i+n], described[i:i+n]); err != nil {
			return err
		}
	}
	return nil
}

func totalSize(segs []cleanup.Segment) (bytes int64) {
	for _, s := range segs {
		bytes += s.Size
	}
	return bytes
}

// rewriteGroup replaces segments by one with what is left of them.
func (x *compaction) rewriteGroup(t *task.T, group []*segment, described []cleanup.Segment) error {
	entries, err := x.l.readSnapshot(t, group[0].base)
	if err != nil && !errors.Is(err, disk.ErrNotExist) && !errors.Is(err, producer.ErrSnapshot) {
		return err
	}
	x.pass.AtSnapshot(entries)
	w := groupWriter{x: x, group: group, end: described[len(described)-1].End}
	defer w.close(t)
	if len(group) > 1 {
		if err := w.begin(t, 0); err != nil {
			return err
		}
	}
	left := totalSize(described)
	for i, s := range group {
		err := x.scan(t, s, 0, described[i].Size, described[i].End, func(b *batch, whole []byte) (bool, error) {
			left -= b.size
			f, err := x.pass.Filter(whole, left == 0)
			if err != nil {
				return false, err
			}
			return true, w.write(t, b, whole, f)
		})
		if err != nil {
			return err
		}
	}
	if w.out == nil {
		return nil
	}
	w.out.aborted = w.aborted
	return w.out.commit(t)
}

// groupWriter writes the filtered batches of a group. For a single segment it waits for the first
// change, so a segment that loses nothing is not copied.
type groupWriter struct {
	x       *compaction
	group   []*segment
	end     int64
	out     *replacement
	aborted []index.Txn
}

// begin starts the replacement with the first bytes of the group, which are unchanged.
func (w *groupWriter) begin(t *task.T, unchanged int64) (err error) {
	if w.out, err = w.x.l.beginReplacement(t, w.group, w.x.view.cuts); err != nil {
		return err
	}
	w.out.allowed = w.x.allowed
	return w.x.scan(t, w.group[0], 0, unchanged, w.end, func(b *batch, whole []byte) (bool, error) {
		return true, w.write(t, b, whole, cleanup.Filtered{})
	})
}

func (w *groupWriter) write(t *task.T, b *batch, whole []byte, f cleanup.Filtered) error {
	if f.Aborted != nil {
		w.aborted = append(w.aborted, *f.Aborted)
	}
	if f.Changed {
		if whole = f.Batch; w.out == nil {
			if err := w.begin(t, b.pos); err != nil {
				return err
			}
		}
	}
	if w.out == nil || len(whole) == 0 {
		return nil
	}
	w.x.result.BytesWritten += int64(len(whole))
	err := w.out.add(t, whole)
	w.x.held = w.out.written()
	return err
}

func (w *groupWriter) close(t *task.T) {
	if w.x.held = 0; w.out != nil {
		w.out.close(t)
	}
}
