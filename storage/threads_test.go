package storage

import (
	"fmt"
	"testing"
	"time"

	"seedlog/clock/task"
)

// The number of recovery threads can be set after OpenDir, because the setting may come from the metadata log
// in one of the directories.
func TestRecoveryThreadsCanBeSetBeforeLoading(t *testing.T) {
	took := func(seed uint64, threads int) (d time.Duration) {
		m := newMachine(t, seed)
		m.boot(func(tk *task.T, env Env) {
			d := openDir(tk, env, "/data/logs")
			for i := range 12 {
				l := must(d.Create(tk, fmt.Sprint("t", i), [16]byte{byte(i + 1)}, 0, Config{}))
				for range 20 {
					must(l.Append(tk, 0, plainBatch(), Client))
				}
			}
			m.rt.Kill()
		})
		m.boot(func(tk *task.T, env Env) {
			dir := openDir(tk, env, "/data/logs")
			dir.SetRecoveryThreads(threads)
			began := tk.Now()
			if logs := must(dir.Load(tk, func(string, [16]byte) Config { return Config{} }, nil)); len(logs) != 12 {
				t.Errorf("%d logs", len(logs))
			}
			d = tk.Now().Sub(began)
			check(dir.Close(tk))
		})
		return d
	}
	// Take the fastest run of a few seeds, because the simulated scheduler occasionally inserts a long delay.
	fastest := func(threads int) time.Duration { return min(took(5, threads), took(6, threads), took(7, threads)) }
	if one, six := fastest(1), fastest(6); six > one/2 {
		t.Errorf("one log after the other took %v, six at once %v", one, six)
	}
}
