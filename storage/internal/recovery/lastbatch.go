package recovery

import (
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/index"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
)

// lastBatch returns the header of a segment's last batch. ok is false if the segment is empty or cannot be parsed.
// It reads from the last index entry, or from the start if the index does not fit the .log.
func (c *contents) lastBatch(t *task.T, s *segment.Segment) (last segment.Batch, ok bool, err error) {
	walk := func(from int64) error {
		return s.Walk(t, from, s.Size(), segment.LookupChunk, func(_ *segment.Scanner, b *segment.Batch) (bool, error) {
			last = *b
			return true, nil
		})
	}
	if pos := c.lastIndexedPosition(t, s); pos <= 0 || pos >= s.Size() || walk(pos) != nil {
		err = walk(0)
	}
	if segment.IsDamage(err) {
		return last, false, nil
	}
	return last, err == nil && s.Size() > 0, err
}

// lastIndexedPosition returns the position in the last entry of a segment's offset index, or 0 if it cannot be read.
func (c *contents) lastIndexedPosition(t *task.T, s *segment.Segment) int64 {
	size, _ := c.sizeOf(s.Base, layout.OffsetsSuffix)
	if size < index.OffsetEntrySize {
		return 0
	}
	f, err := c.folder.Disk().Open(t, layout.SegmentName(c.folder.HeldPath(), s.Base, layout.OffsetsSuffix), disk.Read)
	if err != nil {
		return 0
	}
	defer f.Close(t)
	entry := make([]byte, index.OffsetEntrySize)
	if n, _ := f.ReadAt(t, entry, size-index.OffsetEntrySize); n < len(entry) {
		return 0
	}
	return int64(index.OffsetAt(entry, 0).Position)
}
