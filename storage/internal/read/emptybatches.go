package read

import (
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/segment"
	"seedlog/storage/record"
)

// Compaction and repair leave empty batches that replicas and recovery need (see package cleanup/policy).
// kafka-go and KafkaJS cannot get past a response that holds only empty batches, so these are withheld from
// consumers. The exception is an empty batch that ends at the read's bound: the high watermark, or the last
// stable offset for read_committed. Kafka keeps that batch too (KAFKA-17076): without it a consumer's position
// would never reach the end offset.

const (
	// RangesMax limits the number of byte ranges in one read. Leaving out empty batches splits a read into several
	// ranges.
	RangesMax = 256
	// hopBytes is the batch size above which a scan reads only each batch's header, instead of large chunks of the
	// file.
	hopBytes = 8 << 10
)

// hidden reports whether batch b is withheld from consumers: it is empty, and ends before the offset that
// bounds the read. hidden checks the CRC, so that a damaged batch is not mistaken for an empty one.
func hidden(t *task.T, sc *segment.Scanner, b *segment.Batch, bound int64) (bool, error) {
	if !b.IsEmpty() || b.NextOffset() >= bound {
		return false, nil
	}
	return true, sc.Check(t, b)
}

// SkipHidden skips up to about n bytes of hidden batches (empty ones that are withheld from consumers) at the
// start of the given span. It returns the offset after them, or its offset argument if there are none.
func SkipHidden(t *task.T, f *folder.Folder, s *segment.Segment, at Span, offset, n, bound int64) (int64, error) {
	next := offset
	err := s.Walk(t, at.Pos, at.Limit, segment.LookupChunk, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
		hide, err := hidden(t, sc, b, bound)
		if !hide || err != nil {
			return false, err
		}
		next = max(next, b.NextOffset())
		return b.End() < at.Pos+n, nil
	})
	if next > offset {
		return next, nil // an error from Walk can be dropped here, because the next read starts at `next` and meets it again
	}
	return offset, f.Suspect(s, offset, err)
}

// VisibleSpan is a run of consecutive batches, none of which is withheld from consumers.
type VisibleSpan struct {
	From, To  int64 // byte positions in the segment
	EmptyTail int64 // the size of the span's last batch if that batch has no records, otherwise 0
}

// ScanVisible returns the byte ranges of the given span that may be sent to consumers, leaving out the batches
// that are hidden. The span's first batch is always included. ScanVisible reads the headers of the later
// batches that begin before the byte position "end".
func (r *Reader) ScanVisible(t *task.T, s *segment.Segment, at Span, end, bound int64) (visible []VisibleSpan, err error) {
	visible = []VisibleSpan{{From: at.Pos, To: at.Pos + at.Size}}
	err = s.WithLog(t, func(file disk.File) error {
		sc := segment.NewScanner(file, at.Pos+at.Size, at.Limit, segment.ReplayChunk, r.takeBuffer())
		defer func() { r.giveBuffer(sc.Buffer()) }()
		visible, err = appendVisible(t, visible, &sc, at.Size, end, bound)
		return err
	})
	return visible, err
}

// appendVisible scans the batches that begin before the byte position "end", and adds those that are not
// hidden to the given spans. The argument "size" is the size of the batch just before sc's position.
func appendVisible(t *task.T, visible []VisibleSpan, sc *segment.Scanner, size, end, bound int64) ([]VisibleSpan, error) {
	for sc.Position() < end {
		sc.SetChunk(int(min(segment.ReplayChunk, end-sc.Position()+record.HeaderSize)))
		if size >= hopBytes {
			sc.SetChunk(record.HeaderSize)
		}
		b, ok, err := sc.Next(t)
		if err != nil || !ok {
			return visible, err
		}
		size = b.Bytes
		if hide, err := hidden(t, sc, &b, bound); err != nil {
			return visible, err
		} else if hide {
			continue
		}
		if visible[len(visible)-1].To != b.Pos {
			if len(visible) == RangesMax {
				break
			}
			visible = append(visible, VisibleSpan{From: b.Pos})
		}
		last := &visible[len(visible)-1]
		last.To = b.End()
		if b.IsEmpty() {
			last.EmptyTail = b.Bytes
		}
	}
	return visible, nil
}
