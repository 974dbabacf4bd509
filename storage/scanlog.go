package storage

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/record"
)

// ScanLog reads the log in the folder at path without loading or changing it. It visits the
// batches that reach the offset from, and stops when visit returns false or at the first damaged
// batch. The bytes are valid during the call only.
func ScanLog(t *task.T, d disk.Disk, path string, from int64, visit func(h *record.Header, batch []byte) bool) error {
	list, err := d.ReadDir(t, path)
	if err != nil {
		return err
	}
	var files []disk.Info
	for _, in := range logFiles(list) {
		if base, ok := offsetName(in.Name, logSuffix); ok {
			if base <= from {
				files = files[:0]
			}
			files = append(files, in)
		}
	}
	for _, in := range files {
		f, err := d.Open(t, path+"/"+in.Name, disk.Read)
		if err != nil {
			return err
		}
		more, err := scanFile(t, &scanner{file: f, limit: in.Size, chunk: replayChunk}, from, visit)
		_ = f.Close(t) // nothing was written
		if errors.Is(err, errBadBatch) {
			return nil
		}
		if err != nil || !more {
			return err
		}
	}
	return nil
}

func scanFile(t *task.T, sc *scanner, from int64, visit func(*record.Header, []byte) bool) (more bool, err error) {
	for {
		b, ok, err := sc.next(t)
		if err != nil || !ok {
			return true, err
		}
		if b.LastOffset() < from {
			continue
		}
		if err := sc.check(t, &b); err != nil {
			return false, err
		}
		whole, err := sc.bytes(t, &b)
		if err != nil || !visit(&b.Header, whole) {
			return false, err
		}
	}
}
