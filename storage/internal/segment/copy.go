package segment

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/files"
)

// BadBlockBytes is the size of a disk block. A read error is assumed to affect whole blocks.
const BadBlockBytes = 4 << 10

// CopyTo copies the segment's .log file, starting at byte pos, into a new file at the path `to`, and syncs the
// copy. A block that is still unreadable after `reads` attempts is written as zeros.
func (s *Segment) CopyTo(t *task.T, d disk.Disk, to string, pos int64, reads int) error {
	return s.WithLog(t, func(f disk.File) error {
		return files.WriteNew(t, d, to, func(emit func([]byte) error) error {
			sc := NewScanner(f, pos, s.Size(), files.ChunkBytes, nil)
			for at := pos; at < s.Size(); {
				n := int(min(BadBlockBytes-at%BadBlockBytes, s.Size()-at))
				block, err := sc.Peek(t, at, n)
				for i := 1; i < reads && errors.Is(err, disk.ErrIO); i++ {
					block, err = sc.Peek(t, at, n)
				}
				if errors.Is(err, disk.ErrIO) {
					block = make([]byte, n)
					err = nil
				}
				if err == nil {
					err = emit(block)
				}
				if err != nil {
					return err
				}
				at += int64(n)
			}
			return nil
		})
	})
}
