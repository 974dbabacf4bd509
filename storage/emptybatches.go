package storage

import (
	"seedlog/clock/task"
	"seedlog/storage/record"
)

// Compaction and repair leave empty batches that replicas and recovery need (see package cleanup).
// kafka-go and KafkaJS cannot get past a response that holds nothing else, so consumers are not
// sent them. The exception is one that ends at the read's bound: the high watermark, or the last
// stable offset for read_committed. Kafka keeps that batch too (KAFKA-17076): without it a consumer's
// position would never reach the end offset.

const (
	// rangesMax bounds the pieces that empty batches split one read into.
	rangesMax = 256
	// hopBytes is the batch size from which reading single headers is cheaper than reading chunks.
	hopBytes = 8 << 10
)

// isEmpty reports whether the batch is a header without records.
func (b *batch) isEmpty() bool {
	return b.size == record.HeaderSize && b.Magic == record.MagicV2 && b.Count == 0
}

// byteSpan is the positions [from, to) of a segment.
type byteSpan struct{ from, to int64 }

func (s byteSpan) covers(o byteSpan) bool { return s.from <= o.from && o.to <= s.to }

// nonEmptySpans are parts of a segment that are known to have no empty batch. They are sent without
// a look at their headers. Guarded by the log's mu.
type nonEmptySpans struct {
	appended byteSpan
	scanned  [3]byteSpan
	oldest   uint8 // in scanned
}

func (k *nonEmptySpans) covers(s byteSpan) bool {
	return k.appended.covers(s) || k.scanned[0].covers(s) || k.scanned[1].covers(s) || k.scanned[2].covers(s)
}

// noteAppend records a new batch. After a truncation it may lie where another one was.
func (k *nonEmptySpans) noteAppend(b *batch) {
	switch {
	case b.isEmpty():
		*k = nonEmptySpans{}
	case k.appended.to == b.pos:
		k.appended.to = b.end()
	default:
		k.appended = byteSpan{b.pos, b.end()}
	}
}

func (k *nonEmptySpans) noteScan(s byteSpan) {
	for i, known := range k.scanned {
		if known.from <= s.to && s.from <= known.to {
			k.scanned[i] = byteSpan{min(known.from, s.from), max(known.to, s.to)}
			return
		}
	}
	k.scanned[k.oldest] = s
	k.oldest = (k.oldest + 1) % uint8(len(k.scanned))
}

// hidden reports whether consumers are not sent the batch. Damage must not pass for an empty batch.
func hidden(t *task.T, sc *scanner, b *batch, bound int64) (bool, error) {
	if !b.isEmpty() || b.NextOffset() >= bound {
		return false, nil
	}
	return true, sc.check(t, b)
}

// skipHidden returns the offset after the hidden batches that a read of n bytes begins with.
func (l *Log) skipHidden(t *task.T, s *segment, at span, offset, n, bound int64) (int64, error) {
	next := offset
	err := s.walk(t, at.pos, at.limit, lookupChunk, func(sc *scanner, b *batch) (bool, error) {
		hide, err := hidden(t, sc, b, bound)
		if !hide || err != nil {
			return false, err
		}
		next = max(next, b.NextOffset())
		return b.end() < at.pos+n, nil
	})
	if next > offset {
		return next, nil // the read from there meets the error again
	}
	return offset, l.suspect(s, offset, err)
}

// pinVisible pins a consumer's read of n bytes without its hidden batches. The first batch is not
// one. Damage after the first batch shortens the read.
func (l *Log) pinVisible(t *task.T, v *snapshot, s *segment, at span, offset, n int64, f *Fetched) error {
	end := at.pos + n
	l.mu.Lock()
	known := s.nonEmpty.covers(byteSpan{at.pos, end})
	l.mu.Unlock()
	if known || n <= at.size {
		return l.pin(t, v, s, at.pos, n, f)
	}
	visible, err := l.scanVisible(t, s, at, end, v.bound.offset)
	_ = l.suspect(s, offset, err)
	for _, part := range visible {
		if err := l.pin(t, v, s, part.from, min(part.to, end)-part.from, f); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.truncations == v.generation && len(visible) == 1 {
		// Its last batch may be the empty one at the bound.
		s.nonEmpty.noteScan(byteSpan{at.pos, visible[0].to - visible[0].emptyTail})
	}
	return nil
}

// visibleSpan is consecutive batches that consumers are sent.
type visibleSpan struct {
	byteSpan
	emptyTail int64 // the size of its last batch if that is empty
}

// scanVisible reads the headers of the batches that begin below end.
func (l *Log) scanVisible(t *task.T, s *segment, at span, end, bound int64) ([]visibleSpan, error) {
	visible := []visibleSpan{{byteSpan: byteSpan{at.pos, at.pos + at.size}}}
	file, err := s.files.acquire(t, &s.log)
	if err != nil {
		return visible, err
	}
	defer s.files.release(t, &s.log)
	d := l.Dir()
	sc := scanner{file: file, pos: at.pos + at.size, limit: at.limit, buf: d.takeBuffer()[:0]}
	defer func() { d.giveBuffer(sc.buf) }()
	for size := at.size; sc.pos < end; {
		if sc.chunk = int(min(replayChunk, end-sc.pos+record.HeaderSize)); size >= hopBytes {
			sc.chunk = record.HeaderSize
		}
		b, ok, err := sc.next(t)
		if err != nil || !ok {
			return visible, err
		}
		size = b.size
		if hide, err := hidden(t, &sc, &b, bound); err != nil {
			return visible, err
		} else if hide {
			continue
		}
		if visible[len(visible)-1].to != b.pos {
			if len(visible) == rangesMax {
				break
			}
			visible = append(visible, visibleSpan{byteSpan: byteSpan{from: b.pos}})
		}
		last := &visible[len(visible)-1]
		if last.to = b.end(); b.isEmpty() {
			last.emptyTail = b.size
		}
	}
	return visible, nil
}
