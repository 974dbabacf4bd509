package storage

import (
	"fmt"
	"testing"

	"seedlog/clock/task"
	"seedlog/storage/internal/logtest"
)

// There is a producer snapshot at the end of each segment. A truncation loads the newest snapshot at or below
// the new log end, and replays the batches after that snapshot.
func TestACutReloadsTheProducers(t *testing.T) {
	newMachine(t, 3).boot(func(tk *task.T, env Env) {
		d := openDir(tk, env, "/data/logs")
		l := must(d.Create(tk, "a", [16]byte{1}, 0, Config{}))
		for i := range int32(8) {
			if i > 0 && i%2 == 0 {
				check(l.Roll(tk))
			}
			must(l.Append(tk, 0, logtest.Batch(1, 10, 1_700_000_000_000, idempotent(5, 0, i)), Client))
		}
		for _, end := range []int32{8, 7, 4, 3, 1} {
			check(l.TruncateTo(tk, int64(end)))
			if p := l.Producers(); len(p) != 1 || p[0].LastSeq() != end-1 {
				panic(fmt.Sprintf("after a cut at %d: %+v", end, p))
			}
		}
		check(d.Close(tk))
	})
}
