package recovery

import (
	"seedlog/clock/task"
	"seedlog/storage/internal/files"
	"seedlog/storage/internal/segment"
)

// rewriter writes batches into the place that they were read from. A sync that failed may
// have left pages that the kernel takes for clean and that are on no disk; the process that
// had to know is gone. They can be read, and a further sync passes over them, until they are
// written again. So a recovery that keeps what may never have been synced writes it, before
// it syncs.
type rewriter struct{ files.Chunk }

// add takes a checked batch. Its bytes are checked once more, for they may be read once more.
func (w *rewriter) add(t *task.T, sc *segment.Scanner, b *segment.Batch) error {
	whole, err := sc.Bytes(t, b)
	if err != nil {
		return err
	}
	if err := sc.Check(t, b); err != nil {
		return err
	}
	if len(w.Buf) > 0 && w.At+int64(len(w.Buf)) != b.Pos || len(w.Buf) >= segment.ReplayChunk*4 {
		if err := w.Flush(t, sc.Source()); err != nil {
			return err
		}
	}
	if len(w.Buf) == 0 {
		w.At = b.Pos
	}
	w.Buf = append(w.Buf, whole...)
	return nil
}
