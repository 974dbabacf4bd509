package storage

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/record"
)

// Damage goes through three steps, while the rest of the log keeps serving:
//
//	suspect   a read or Scrub meets a bad batch, and marks the segment
//	Survey    reads the whole segment and records its holes
//	Repair    fills each hole with batches from other replicas
//
// A log whose recovery needs the damaged batches stays unloaded until Reload.

// Damage is the offsets [From, To), which a replica cannot read.
type Damage struct{ From, To int64 }

// hole is damage with its place in a segment.
type hole struct {
	Damage
	pos, end int64
	epoch    int32 // of the batch before it, or 0
	// open says that the hole reaches the recovery point of an unloaded log, so its size is unknown.
	open bool
	// missing says that the segment has no bytes, and perhaps no file. end is the size that it had, or 0.
	missing bool
	dense   bool // the log is known never to have been compacted
	cause   error
}

// integrity is what is known about damage in a segment. Guarded by its mu.
type integrity struct {
	holes     []hole // in order; copied on write
	suspected bool
	suspectAt int64 // the offset of the read that failed
}

func (s *segment) knownHoles() []hole {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.holes
}

// doubtful reports whether the segment has or may have damage.
func (s *segment) doubtful() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.suspected || len(s.holes) > 0
}

// OnSuspect sets what is called when a log may need repair. It must not wait.
func (d *Dir) OnSuspect(fn func()) { d.onSuspect.Store(&fn) }

// suspect marks the segment for Survey if the error of a read at the offset points to damage, and
// then adds ErrCorrupt to it.
func (l *Log) suspect(s *segment, offset int64, err error) error {
	if err == nil || !isDamage(err) || errors.Is(err, ErrCorrupt) {
		return err
	}
	s.mu.Lock()
	first := !s.suspected
	s.suspected, s.suspectAt = true, offset
	s.mu.Unlock()
	l.everSuspected.Store(1)
	if fn := l.Dir().onSuspect.Load(); first && fn != nil {
		(*fn)()
	}
	return fmt.Errorf("%w: segment %d: %w", ErrCorrupt, s.base, err)
}

// NeedsRepair reports whether the log has or may have damage that Survey and Repair can work on.
func (l *Log) NeedsRepair() bool {
	if l.everSuspected.Load() == 0 || l.repairable() != nil {
		return false
	}
	return l.Unloaded() || slices.ContainsFunc(*l.segs.Load(), (*segment).doubtful)
}

// Damage lists the damage that Survey has found above the log start offset.
func (l *Log) Damage() (list []Damage) {
	if l.everSuspected.Load() == 0 {
		return nil
	}
	o := l.Offsets()
	for _, s := range *l.segs.Load() {
		for _, h := range s.knownHoles() {
			if h.To > o.LogStart {
				list = append(list, Damage{max(h.From, o.LogStart), h.To})
			}
		}
	}
	if len(list) == 0 && l.Unloaded() {
		return []Damage{{o.LogStart, o.SyncedEnd}}
	}
	return list
}

// Scrub verifies about maxBytes from the offset on, and returns where to continue and how much it
// read. What it finds is for Survey.
func (l *Log) Scrub(t *task.T, offset, maxBytes int64, buf *[]byte) (next, bytes int64) {
	v := l.cleanupView()
	if l.Err() != nil {
		return v.LogEnd, 0
	}
	i := max(floorSegment(v.segs, offset), 0)
	s := v.segs[i]
	next = min(extentOf(v.segs, i).end, v.LogEnd)
	for _, h := range slices.Backward(s.knownHoles()) {
		if h.To > offset {
			next = h.To // the walk stops at the hole
		}
	}
	pos, err := l.indexedPosition(t, s, offset, buf)
	if err != nil {
		return next, 0
	}
	cold := s.isCold(t, pos, maxBytes, false)
	_ = l.walkVerified(t, s, offset, buf, func(_ *scanner, b *batch) (bool, error) {
		if bytes += b.size; bytes >= maxBytes {
			next = b.NextOffset()
		}
		return bytes < maxBytes, nil
	})
	if cold && !nearTail(v.segs, s, pos) {
		s.dropBehind(t, pos+bytes, bytes)
	}
	return next, bytes
}

// Survey finds the exact damage in the suspected segments.
func (l *Log) Survey(t *task.T) error {
	if l.Unloaded() {
		return l.surveyUnloaded(t)
	}
	for _, s := range *l.segs.Load() {
		if !s.doubtful() {
			continue
		}
		if err := l.surveySegment(t, s); err != nil {
			return err
		}
	}
	return nil
}

// stableExtent describes a segment while no truncation is half done, and returns l.cuts.
func (l *Log) stableExtent(t *task.T, s *segment) (x extent, cuts int64, err error) {
	l.enter(t)
	defer l.gate.Leave(t)
	if err := l.repairable(); err != nil {
		return x, 0, err
	}
	x, err = l.extent(s)
	return x, l.cleanupView().cuts, err
}

// whileUnchanged calls fn under the Gate, unless the segment was cut or left the log.
func (l *Log) whileUnchanged(t *task.T, s *segment, cuts int64, fn func() error) error {
	l.enter(t)
	defer l.gate.Leave(t)
	if v := l.cleanupView(); l.repairable() != nil || v.cuts != cuts || !slices.Contains(v.segs, s) {
		return ErrInterrupted
	}
	return fn()
}

func (l *Log) surveySegment(t *task.T, s *segment) error {
	x, cuts, err := l.stableExtent(t, s)
	s.mu.Lock()
	suspected := s.suspected
	s.mu.Unlock()
	if err != nil || !suspected && x.holesRemain(t) {
		return err
	}
	holes, err := x.findHoles(t, nil)
	if err != nil {
		return err
	}
	var failedAt int64
	err = l.whileUnchanged(t, s, cuts, func() error {
		s.mu.Lock()
		failedAt, s.integrity = s.suspectAt, integrity{holes: holes}
		s.mu.Unlock()
		if len(x.holes) > 0 {
			l.forgetPositions()
		}
		if !slices.EqualFunc(holes, x.holes, func(a, b hole) bool { return a.Damage == b.Damage }) {
			l.reportHoles(holes)
		}
		return nil
	})
	if err == nil && len(holes) > 0 {
		// After a crash, damage above the recovery point would be cut with all that follows it.
		return errors.Join(l.Flush(t), l.Dir().CheckpointRecoveryPoints(t))
	}
	if err != nil || len(x.holes) > 0 {
		return err
	}
	// The batches are intact. If the read still fails, its index entry is wrong.
	first := func(*scanner, *batch) (bool, error) { return false, nil }
	if err := errors.Join(x.walk(t, failedAt, new([]byte), first), x.walk(t, failedAt+1, new([]byte), first)); !isDamage(err) || errors.Is(err, disk.ErrIO) {
		return nil
	}
	if err := l.replaceSegment(t, s, nil); err != nil {
		return err
	}
	l.observe(Event{Kind: IndexRebuilt, Offset: s.base})
	return nil
}

// forgetPositions drops the cached positions of offsets, which may have been rounded to a hole.
func (l *Log) forgetPositions() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.truncations++
	l.hw, l.lso = unresolved(l.hw.offset), unresolved(-1)
}

func (l *Log) reportHoles(holes []hole) {
	for _, h := range holes {
		l.observe(Event{Kind: LogDamaged, From: h.From, Offset: h.To, Bytes: h.end - h.pos, Err: h.cause})
	}
}

// holesRemain reports whether each hole still begins with a bad batch. A read error may pass.
func (x *extent) holesRemain(t *task.T) bool {
	return !slices.ContainsFunc(x.holes, func(h hole) bool {
		v := x.verifier(h.From)
		return h.pos < x.size && x.seg.walk(t, h.pos, x.size, lookupChunk, func(sc *scanner, b *batch) (bool, error) {
			return false, v.verify(t, sc, b)
		}) == nil
	})
}

// findHoles reads the whole extent. It passes the intact batches to note, if that is not nil.
func (x extent) findHoles(t *task.T, note func(b *batch)) (holes []hole, err error) {
	f, err := x.seg.files.acquire(t, &x.seg.log)
	if err != nil {
		return nil, err
	}
	defer x.seg.files.release(t, &x.seg.log)
	x.holes = nil
	sc, v := scanner{file: f, limit: x.size, chunk: replayChunk}, x.verifier(x.seg.base)
	for epoch := int32(0); sc.pos < x.size && v.next < x.point; {
		if t.Stopping() {
			return nil, ErrInterrupted
		}
		pos := sc.pos
		b, err := v.step(t, &sc)
		if err == nil {
			if epoch = max(epoch, b.LeaderEpoch); note != nil {
				note(&b)
			}
			continue
		}
		if !isDamage(err) {
			return nil, err
		}
		h := hole{Damage: Damage{From: v.next}, pos: pos, epoch: epoch, cause: err}
		if h.end, h.To = x.holeEnd(t, &sc, &h, &b); h.To > x.point {
			h.end, h.To, h.open = x.size, x.point, true
		}
		holes = append(holes, h)
		sc.pos, v.next = h.end, h.To
	}
	if to := min(x.end, x.point); x.end > x.point && v.next < to {
		cause := fmt.Errorf("%w at position %d: the file ends", errBadBatch, x.size)
		holes = append(holes, hole{Damage: Damage{v.next, to}, pos: x.size, end: x.size, open: true, cause: cause})
	}
	return holes, nil
}

// step reads and verifies the next batch. It repeats a read that fails.
func (v *verifier) step(t *task.T, sc *scanner) (b batch, err error) {
	pos := sc.pos
	for range 3 {
		sc.pos = pos
		if b, _, err = sc.next(t); err == nil {
			err = v.verify(t, sc, &b)
		}
		if !errors.Is(err, disk.ErrIO) {
			break
		}
	}
	return b, err
}

// holeEnd finds the position and the offset of the first intact batch after the bad one.
func (x *extent) holeEnd(t *task.T, sc *scanner, h *hole, bad *batch) (pos, offset int64) {
	s := holeSearch{extent: x, sc: sc, after: h.From}
	// Mostly one field is wrong, so that the bad batch still tells where the next one is.
	if pos = h.pos + bad.size; bad.size > 0 && pos < x.size {
		s.expectedAt, s.expected = pos, h.From+int64(bad.LastOffsetDelta)+1
		offset, ok := s.intactFrom(t, pos, 1)
		if ok && (bad.BaseOffset == h.From || offset == h.From+int64(bad.LastOffsetDelta)+1) {
			return pos, offset
		}
	}
	for pos = h.pos + 1; pos+record.HeaderSize <= x.size; pos++ {
		head, err := sc.peek(t, pos, record.HeaderSize)
		if err != nil {
			pos |= blockBytes - 1 // skips an unreadable block
		} else if x.seg.fits(baseOffsetOf(head)) && baseOffsetOf(head) > h.From {
			// A record's value or a misdirected write may hold valid batches, so one proves nothing.
			if offset, ok := s.intactFrom(t, pos, replayChunk); ok {
				return pos, offset
			}
		}
	}
	return x.size, x.end
}

// holeSearch looks for the end of a hole.
type holeSearch struct {
	*extent
	sc    *scanner
	after int64 // where the hole begins
	// The batch that ends at position expectedAt says that offset expected or a higher one is next.
	expectedAt, expected int64
}

// intactFrom reports whether intact batches with offsets above after begin at pos, and go on for so
// many bytes or to the end of the extent. It returns their first offset.
func (s *holeSearch) intactFrom(t *task.T, pos, bytes int64) (offset int64, ok bool) {
	sc := s.sc
	head, err := sc.peek(t, pos, record.LogOverhead)
	if err != nil || baseOffsetOf(head) <= s.after {
		return 0, false
	}
	offset = baseOffsetOf(head)
	v := s.verifier(offset)
	overlaps := pos == s.expectedAt && offset < s.expected
	sc.pos = pos
	for n := 0; sc.pos < s.size; n++ {
		// The first batch is confirmed by its successor's offset.
		at := sc.pos
		head, err = sc.peek(t, at, record.LogOverhead)
		if err == nil && n == 1 && overlaps && baseOffsetOf(head) != v.next {
			return 0, false // it fits neither neighbor, so its offset is damaged
		}
		if err == nil && at-pos >= bytes {
			return offset, baseOffsetOf(head) >= v.next && s.seg.fits(baseOffsetOf(head)) || v.next >= s.point
		}
		if _, err := v.step(t, sc); err != nil {
			if n > 0 {
				s.expectedAt, s.expected = at, v.next
			}
			return 0, false
		}
	}
	return offset, v.next == s.end || s.end > s.point
}

// checkBeforeCut returns ErrCorrupt if a truncation to the offset would rebuild indexes or producer
// state from damaged batches. Under the Gate.
func (l *Log) checkBeforeCut(t *task.T, segs []*segment, offset int64) error {
	if l.topic == MetadataTopic {
		return nil
	}
	first := max(floorSegment(segs, min(offset, l.HighWatermark())), 0)
	for _, s := range segs[first : floorSegment(segs, offset)+1] {
		if s.base >= offset || !s.doubtful() && s.cached(t, 0, s.size.Load()) {
			continue
		}
		err := l.walkVerified(t, s, s.base, new([]byte), func(_ *scanner, b *batch) (bool, error) { return b.NextOffset() < offset, nil })
		if errors.Is(err, ErrCorrupt) {
			return err
		}
	}
	return nil
}
