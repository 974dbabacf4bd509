package storage

import (
	"testing"

	"seedlog/clock/task"
)

// The log has 20 batches of one record each, and an index entry for about every third.
func TestAReadOfWholeBatchesKnowsWhereItEnds(t *testing.T) {
	newMachine(t, 1).boot(func(tk *task.T, env Env) {
		l := newReplica(tk, env, 1)
		size := int64(len(numberedBatch(0)))
		for from := range int64(20) {
			for limit := int64(0); limit < 22*size; limit += size / 3 {
				f := Fetched{WholeBatches: true}
				check(l.Read(tk, from, int32(limit), ToLogEnd, true, &f))
				batches := min(max(limit/size, 1), 20-from)
				ensure(f.Size == batches*size && f.End == from+batches && f.Full == (limit < (20-from)*size),
					"%d bytes from offset %d: %d bytes up to offset %d, full: %v", limit, from, f.Size, f.End, f.Full)
				f.Release()
			}
		}
	})
}
