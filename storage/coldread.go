package storage

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
)

// A read is cold if its bytes are not in the page cache. Cold reads are verified, since the device
// may have damaged them. They also read ahead, drop the pages behind them, and yield to readers at
// the tail. Other reads go to sendfile unseen, unless a client repeats them.
const (
	// readAheadBytes bounds how far a cold read, or the kernel for it, reads ahead.
	readAheadBytes = 8 << 20
	// coldFor is how long a part of a segment counts as cold after a cache miss.
	coldFor = 10 * time.Second
	// folioBytes is the largest unit of the page cache. Only whole ones can be dropped.
	folioBytes = 2 << 20
	// tailActiveFor is how long cold reads yield after a read at the tail.
	tailActiveFor = time.Second
	// coldPauseMax bounds the pause after one cold read.
	coldPauseMax = 100 * time.Millisecond

	// A read of the same offset is a repetition from repeatAfter on. Earlier ones are other consumers.
	repeatAfter = 200 * time.Millisecond
	// repeatSampleFor is how long an offset is watched before another may take its slot.
	repeatSampleFor = 3 * time.Second
)

// readHistory is what a segment remembers of its readers. Guarded by its mu, except nonEmpty.
type readHistory struct {
	nonEmpty  nonEmptySpans
	coldBelow int64 // a position
	coldUntil clock.Instant
	samples   [3]struct {
		offset int64
		at     clock.Instant
	}
}

// coldReads limits and counts the cold reads of a directory.
type coldReads struct {
	turn      task.Gate
	notBefore clock.Instant // under turn
	tailUntil task.Int64    // a clock.Instant

	bytes, delayNanos task.Int64
}

// ColdReads returns the bytes of all cold reads so far, and how long they yielded to the tail.
func (d *Dir) ColdReads() (bytes int64, delay time.Duration) {
	return d.cold.bytes.Load(), time.Duration(d.cold.delayNanos.Load())
}

// cached reports whether a part of the .log is in the page cache, or that cannot be known.
func (s *segment) cached(t *task.T, pos, n int64) bool {
	cached := true
	if n = min(n, s.size.Load()-pos); n > 0 {
		_ = s.files.with(t, &s.log, func(f disk.File) error { // the read that follows reports an error
			p, ok := f.(disk.CacheProber)
			cached = !ok || p.Cached(pos, n)
			return nil
		})
	}
	return cached
}

// isCold reports whether a read is cold. So is one that an earlier cold read has read ahead for,
// unless it is at the tail.
func (s *segment) isCold(t *task.T, pos, n int64, tail bool) bool {
	cached := s.cached(t, pos, n)
	if tail {
		return !cached
	}
	now := t.Now()
	s.mu.Lock()
	known := now < s.coldUntil && pos < s.coldBelow
	s.mu.Unlock()
	if cached && (!known || s.cached(t, pos+n, readAheadBytes)) {
		return known
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if now >= s.coldUntil {
		s.coldBelow = 0
	}
	s.coldBelow, s.coldUntil = max(s.coldBelow, pos+n+readAheadBytes), now.Add(coldFor)
	return true
}

// distrusts reports whether a read must be verified although it is cached: the segment is
// doubtful, or a client asks for the offset again, as it does after a wrong CRC.
func (s *segment) distrusts(offset int64, now clock.Instant) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	sample := &s.samples[offset%int64(len(s.samples))]
	age := now.Sub(sample.at)
	repeated := sample.at != 0 && sample.offset == offset && age >= repeatAfter
	if repeated || sample.at == 0 || age >= repeatSampleFor {
		sample.offset, sample.at = offset, now
	}
	return repeated || s.suspected || len(s.holes) > 0
}

// nearTail reports whether real-time readers may soon need the position.
func nearTail(segs []*segment, s *segment, pos int64) bool {
	behind := s.size.Load() - pos
	for i := len(segs) - 1; segs[i] != s && behind <= readAheadBytes; i-- {
		behind += segs[i].size.Load()
	}
	return behind <= readAheadBytes
}

func (s *segment) advise(t *task.T, a disk.Advice, pos, n int64) {
	if n > 0 {
		_ = s.files.with(t, &s.log, func(f disk.File) error { f.Advise(t, a, pos, n); return nil }) // only a hint
	}
}

// dropBehind drops the pages before pos, for a reader that advances by n bytes.
func (s *segment) dropBehind(t *task.T, pos, n int64) {
	from := max(pos-2*n-folioBytes, 0) / folioBytes * folioBytes
	s.advise(t, disk.DontNeed, from, pos/folioBytes*folioBytes-from)
}

// indexedPosition is a position at or before the batch with the offset.
func (l *Log) indexedPosition(t *task.T, s *segment, offset int64, buf *[]byte) (pos int64, err error) {
	if err = l.loadSegment(t, s); err == nil {
		pos, err = s.floor(t, offset, buf)
	}
	return pos, l.suspect(s, offset, err)
}

// span is where a read lies in a segment.
type span struct {
	pos, size int64 // of its first batch; size is 0 if there is none
	limit     int64 // the position that it must not pass
}

// locateRead finds a read of n bytes from the offset on, and verifies it where that is due.
func (l *Log) locateRead(t *task.T, v *snapshot, s *segment, offset, n int64, bound Bound, f *Fetched) (at span, err error) {
	at.limit = v.limit(s)
	l.mu.Lock()
	p, size, tail := l.recent.findSized(offset)
	tail = tail && l.truncations == v.generation && p.base == s.base && p.pos+size <= at.limit
	reach := max(n, size) + int64(l.cfg.IndexIntervalBytes)
	l.mu.Unlock()
	if !tail {
		if p.pos, err = l.indexedPosition(t, s, offset, &f.scratch); err != nil && !s.doubtful() {
			return at, err
		}
	}
	if n > 0 && l.topic != MetadataTopic {
		now, cold := t.Now(), s.isCold(t, p.pos, reach, tail)
		switch {
		case cold && !nearTail(v.segs, s, p.pos):
			return l.readCold(t, s, offset, n, at.limit, !f.copied && bound <= ToLastStable)
		case cold || s.distrusts(offset, now):
			return l.verifyRead(t, s, offset, n, at.limit)
		case tail:
			l.Dir().cold.tailUntil.Store(int64(now.Add(tailActiveFor)))
		}
	}
	if tail {
		return span{p.pos, size, at.limit}, nil
	}
	b, _, err := s.findFrom(t, p.pos, offset, at.limit, &f.scratch)
	return span{b.pos, b.size, at.limit}, l.suspect(s, offset, err)
}

// verifyRead verifies the batches that a read touches. Damage after the first one shortens the read.
func (l *Log) verifyRead(t *task.T, s *segment, offset, n, limit int64) (at span, err error) {
	d := l.Dir()
	buf := d.takeBuffer()
	defer func() { d.giveBuffer(buf) }()
	err = l.walkVerified(t, s, offset, &buf, func(_ *scanner, b *batch) (bool, error) {
		if b.end() > limit {
			return false, nil
		}
		if at.size == 0 {
			at.pos, at.size = b.pos, b.size
		}
		at.limit = b.end()
		return at.limit < min(at.pos+n, limit), nil
	})
	if at.size > 0 {
		return at, nil
	}
	return at, err
}

// readCold brings a read into the page cache. While there are readers at the tail, consumers take
// turns and leave the disk idle for a share of the time. Replicas and coordinators do not wait.
func (l *Log) readCold(t *task.T, s *segment, offset, n, limit int64, consumer bool) (span, error) {
	d := l.Dir()
	c, percent := &d.cold, time.Duration(d.cfg.ColdReadPercent)
	arrived := t.Now()
	paced := consumer && percent > 0 && percent < 100 && int64(arrived) < c.tailUntil.Load()
	if paced {
		c.turn.Enter(t)
		defer c.turn.Leave(t)
		t.Sleep(c.notBefore)
		began := t.Now()
		c.delayNanos.Add(int64(began.Sub(arrived)))
		defer func() { c.notBefore = t.Now().Add(min(t.Now().Sub(began)*(100-percent)/percent, coldPauseMax)) }()
	}
	at, err := l.verifyRead(t, s, offset, n, limit)
	if read := at.limit - at.pos; read > 0 {
		c.bytes.Add(read)
		if !paced { // more than the kernel's own read-ahead would keep the disk busy during the pause
			s.advise(t, disk.WillNeed, at.limit, min(read, readAheadBytes, limit-at.limit))
		}
		s.dropBehind(t, at.pos, read)
	}
	return at, err
}

// spareBuffersMax is how many buffers for verified reads a directory keeps.
const spareBuffersMax = 8

func (d *Dir) takeBuffer() (buf []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if n := len(d.spareBuffers); n > 0 {
		buf, d.spareBuffers = d.spareBuffers[n-1], d.spareBuffers[:n-1]
	}
	return buf
}

func (d *Dir) giveBuffer(buf []byte) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.spareBuffers) < spareBuffersMax {
		d.spareBuffers = append(d.spareBuffers, buf)
	}
}

// positionOf is where the first batch that reaches the offset begins, or the hole that holds it.
func (l *Log) positionOf(t *task.T, s *segment, offset int64, buf *[]byte) (int64, error) {
	for _, h := range s.knownHoles() {
		if h.From <= offset && offset < h.To {
			return h.pos, nil
		}
	}
	size := s.size.Load()
	pos, err := l.indexedPosition(t, s, offset, buf)
	if err != nil {
		return 0, err
	}
	var at span
	if s.doubtful() || !s.cached(t, pos, lookupChunk) {
		at, err = l.verifyRead(t, s, offset, 1, size)
	} else {
		var b batch
		b, _, err = s.findFrom(t, pos, offset, size, buf)
		at.pos, at.size = b.pos, b.size
	}
	if at.size == 0 {
		at.pos = size
	}
	return at.pos, l.suspect(s, offset, err)
}
