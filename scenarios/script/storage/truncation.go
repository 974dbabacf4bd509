package storage

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"seedlog/checker"
	"seedlog/checker/store"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/storage"
)

// feed calls log.AppendFollower with n batches of two records, whose offsets and leader epoch are already set.
func feed(log *storage.Log, t *task.T, n int) (err error) {
	for i := 0; i < n && err == nil; i++ {
		next := log.LogEndOffset()
		b := script.Batch(1_700_000_000_000+next, client.NoProducer, 2, 60, int(next))
		binary.BigEndian.PutUint64(b, uint64(next))
		binary.BigEndian.PutUint32(b[12:], 0)
		_, err = log.AppendFollower(t, b)
	}
	return err
}

// unfinishedTruncation kills a process during Log.TruncateFullyAt, which a follower calls when it has fallen
// behind its leader's log start offset. Recovery must then load the remaining files without reporting the log
// as damaged.
func unfinishedTruncation(r *harness.Run) {
	rng := r.Rand("unfinished")
	r.AddBroker(simdisk.Config{}, sched.ClockParams{}) // the scenario uses only the broker's disk
	for round := 0; round < 60 && !r.Aborted(); round++ {
		x := &processes{Run: r, rng: rng, root: fmt.Sprint("/gone", round)}
		x.run(harness.ReadyWithin, x.fill)
		x.run(time.Duration(rng.Int64N(int64(40*time.Millisecond))), func(t *task.T, env storage.Env) error {
			log, err := x.load(t, env)
			if err == nil {
				err = log.TruncateFullyAt(t, 200)
			}
			return err
		})
		for range 2 { // start twice, to check that the first recovery also leaves a log that loads
			x.run(harness.ReadyWithin, func(t *task.T, env storage.Env) error {
				_, err := x.load(t, env)
				return err
			})
		}
	}
}

// processes runs one simulated process after another on the log directory at root. Each process is killed
// instead of shutting down cleanly.
type processes struct {
	*harness.Run
	rng  *rand.Rand
	root string
}

// run runs fn in a new process. It kills the process when fn returns or the given duration has passed.
func (x *processes) run(within time.Duration, fn func(t *task.T, env storage.Env) error) {
	disk := x.Broker.Disk
	rt := x.World.Sched.NewRuntime(x.root, sched.ClockParams{})
	mount := disk.Mount(rt)
	done := false
	task.NewGroup(rt, x.root).Go(x.root, func(t *task.T) {
		if err := fn(t, storage.Env{RT: rt, Disk: mount}); err != nil && !rt.Dead() {
			x.Failf(checker.StepsSucceed, x.root, "%v", err)
		}
		done = true
	})
	x.World.Run(func() bool { return done }, within)
	if x.rng.IntN(2) == 0 {
		disk.PowerLoss()
	} else {
		disk.Kill()
	}
	rt.Kill()
}

// fill creates a fully synced log of several segments.
func (x *processes) fill(t *task.T, env storage.Env) error {
	dir, err := storage.OpenDir(t, env, x.root, storage.DirConfig{})
	if err != nil {
		return err
	}
	log, err := dir.Create(t, "t", [16]byte{1}, 0, storage.Config{})
	for i := 0; i < 4 && err == nil; i++ {
		err = errors.Join(feed(log, t, 1), log.Roll(t))
	}
	if err != nil {
		return err
	}
	return errors.Join(feed(log, t, 1), log.Syncer().Flush(t), dir.Checkpoints().WriteRecoveryPoints(t))
}

// load opens the existing log.
func (x *processes) load(t *task.T, env storage.Env) (*storage.Log, error) {
	dir, err := storage.OpenDir(t, env, x.root, storage.DirConfig{})
	if err != nil {
		return nil, err
	}
	logs, err := dir.Load(t, func(string, [16]byte) storage.Config { return storage.Config{} }, nil)
	if err != nil || len(logs) != 1 {
		return nil, fmt.Errorf("%d logs were loaded, want 1: %w", len(logs), err)
	}
	if err := logs[0].Err(); err != nil {
		x.Failf(checker.RecoveryKeepsPrefix, x.root, "an unfinished truncation is reported as damage: %v", err)
	}
	if o := logs[0].Offsets(); o.LogStart == o.LogEnd && o.LatestEpoch >= 0 {
		x.Failf(checker.ValidEpochCache, x.root, "an empty log has epoch %d at offset %d", o.LatestEpoch, o.LogEnd)
	}
	return logs[0], nil
}

// filesOf returns the names and contents of the files in the directory at path.
func filesOf(disk *simdisk.Disk, path string) (files []store.File) {
	for _, info := range disk.List(path) {
		if b, ok := disk.ReadFile(path + "/" + info.Name); ok {
			files = append(files, store.File{Name: info.Name, Data: b})
		}
	}
	return files
}
