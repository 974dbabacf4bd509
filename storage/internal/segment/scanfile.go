package segment

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/record"
)

// ScanFile calls visit for each batch of the .log file f, until visit returns false. It skips the batches
// whose last offset is below the argument "from".
func ScanFile(t *task.T, f disk.File, size, from int64, visit func(*record.Header, []byte) bool) (more bool, err error) {
	sc := NewScanner(f, 0, size, ReplayChunk, nil)
	for {
		b, ok, err := sc.Next(t)
		if err != nil || !ok {
			return true, err
		}
		if b.LastOffset() < from {
			continue
		}
		if err := sc.Check(t, &b); err != nil {
			return false, err
		}
		whole, err := sc.Bytes(t, &b)
		if err != nil || !visit(&b.Header, whole) {
			return false, err
		}
	}
}

// EndOf returns the offset after the last batch of the .log file at path. base is the segment's base offset.
func EndOf(t *task.T, d disk.Disk, path string, base int64) (int64, error) {
	f, err := d.Open(t, path, disk.Read)
	if err != nil {
		return base, err
	}
	defer f.Close(t)
	size, err := f.Size(t)
	if err != nil {
		return base, err
	}
	end := base
	sc := Scanner{file: f, limit: size, chunk: ReplayChunk}
	for {
		b, ok, err := sc.Next(t)
		if errors.Is(err, ErrBadBatch) {
			return end, nil
		}
		if err != nil || !ok {
			return end, err
		}
		end = b.NextOffset()
	}
}

// Tail describes the data after the last intact batch of a segment.
type Tail struct {
	Offset, Pos int64
	WholeBatch  bool // the tail starts with a batch that is complete but corrupt
}

// FindTail returns where the segment's last intact batch ends. After a bad batch, it searches for the next
// intact one byte by byte.
func (s *Segment) FindTail(t *task.T) (tail Tail, err error) {
	tail.Offset = s.Base
	err = s.files.With(t, &s.log, func(f disk.File) error {
		sc := Scanner{file: f, limit: s.Size(), chunk: ReplayChunk * 4}
		for pos := int64(0); pos+record.LogOverhead < sc.limit; pos++ {
			head, err := sc.Peek(t, pos, record.LogOverhead)
			if err != nil {
				return err
			}
			follows := BaseOffsetOf(head) >= tail.Offset && s.Fits(BaseOffsetOf(head))
			if pos > tail.Pos && (!follows || [4]byte(head[8:]) == [4]byte{}) {
				continue
			}
			sc.pos = pos
			b, whole, err := sc.Next(t)
			if whole {
				err = sc.Check(t, &b)
			}
			switch {
			case err == nil && follows:
				tail, pos = Tail{Offset: b.NextOffset(), Pos: b.End()}, b.End()-1
			case err != nil && !errors.Is(err, ErrBadBatch):
				return err
			case pos == tail.Pos:
				tail.WholeBatch = 0 < b.Bytes && pos+b.Bytes <= sc.limit // also if Next has refused the batch's offsets
			}
		}
		return nil
	})
	return tail, err
}
