package quorum

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/storage"
	"seedlog/storage/record"
)

// readMax is the default number of bytes in one read of the log.
const readMax = 1 << 20

// logReader reads and verifies the batches of the metadata log. It reuses one buffer, so once the Raft loop
// has started, no other task may use it.
type logReader struct {
	log            Log
	path           string
	replayMaxBytes int32
	buf            []byte
}

// readToEnd visits the batches from an offset to the end of the log, committed or not.
func (r *logReader) readToEnd(t *task.T, from int64, visit func(*record.Header, []byte) error) error {
	for to := r.log.LogEndOffset(); from < to; {
		next, err := r.readSome(t, from, to, storage.ToLogEnd, visit)
		if err != nil {
			return err
		}
		from = next
	}
	return nil
}

// readSome visits as many of the batches in [from, to) as fit in one read, but always at least one. It returns
// the offset that follows the last batch visited.
func (r *logReader) readSome(t *task.T, from, to int64, bound storage.Bound, visit func(*record.Header, []byte) error) (int64, error) {
	max := r.replayMaxBytes
	if max <= 0 {
		max = task.Knob[int32](t.Runtime(), "metadata-read-bytes", 64, readMax)
	}
	b, err := r.log.ReadInto(t, from, max, bound, true, r.buf)
	if err != nil {
		return from, err
	}
	r.buf = b
	it := record.NewBatches(b)
	begin := from
	for from < to && it.Next() {
		if err := record.CheckCRC(it.Bytes()); err != nil {
			return from, fmt.Errorf("%s: %w", r.path, err)
		}
		if base := it.Header().BaseOffset; base > from {
			return from, fmt.Errorf("%w: %s lacks offsets [%d, %d)", ErrLost, r.path, from, base)
		}
		if err := visit(it.Header(), it.Bytes()); err != nil {
			return from, fmt.Errorf("%s: batch at offset %d: %w", r.path, it.Header().BaseOffset, err)
		}
		from = it.Header().NextOffset()
	}
	if it.Err() != nil {
		return from, fmt.Errorf("%s: %w", r.path, it.Err())
	}
	if from == begin {
		return from, fmt.Errorf("%w: %s lacks offsets [%d, %d)", ErrLost, r.path, from, to)
	}
	return from, nil
}
