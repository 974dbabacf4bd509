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
	"seedlog/storage/checkpoint"
)

// lostMark powers off the only in-sync replica, which loses records below its checkpointed high
// watermark. A later restart must not apply that high watermark to the uncommitted records that reuse those
// offsets (invariant I5).
func lostMark(r *harness.Run) {
	markedLog(r, func(s *script.Script, topic *client.Topic) (leader, follower int32) {
		s.Kill(5)
		s.AwaitISR(topic, 1)
		s.Produce(4, topic, 1, 40, nil)
		s.Wait(25 * time.Second) // let node 4 checkpoint its high watermark
		s.PowerOff(4)
		s.Start(4)
		s.AwaitLeader(topic, 4)
		s.Start(5)
		return 4, 5
	})
}

// truncatedMark is like lostMark, for a replica that loses the records by truncating to the new leader's log.
func truncatedMark(r *harness.Run) {
	markedLog(r, func(s *script.Script, topic *client.Topic) (leader, follower int32) {
		s.Produce(4, topic, -1, 40, nil)
		s.Wait(25 * time.Second)
		s.Kill(5)
		s.AwaitISR(topic, 1)
		s.PowerOff(4)
		s.Start(4)
		s.AwaitLeader(topic, 4)
		s.Start(5) // node 5 truncates the records that its leader, node 4, lost in the power failure
		s.AwaitISR(topic, 2)
		s.Kill(4)
		s.AwaitLeader(topic, 5)
		s.Start(4)
		return 5, 4
	})
}

// markedLog calls the function lose, which must make a replica lose records, so that its checkpointed high
// watermark is above its log end. That replica then leads and appends unreplicated records. After a restart,
// the replica must not serve those records to consumers, although they are below the old high watermark.
func markedLog(r *harness.Run, lose func(s *script.Script, topic *client.Topic) (leader, follower int32)) {
	r.Set("replica.lag.time.max.ms", "60000")
	r.Set("replica.high.watermark.checkpoint.interval.ms", "20000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("marked", []int32{4, 5})
		s.Produce(4, topic, -1, 2, nil)
		leader, follower := lose(s, topic)
		s.AwaitISR(topic, 2)
		left, _ := s.HighWatermark(leader, topic, 0)
		s.Disconnect(follower, leader)
		s.Produce(leader, topic, 1, 5, nil)
		s.Kill(leader)
		s.AwaitLeader(topic, follower)
		s.Start(leader)
		hw, records := s.HighWatermark(leader, topic, left)
		s.Must(hw <= left && records == 0, checker.ReadRecordsStay,
			"node %d serves %d records from offset %d with the high watermark %d, but no other replica has them", leader, records, left, hw)
		s.Reconnect()
		s.AwaitISR(topic, 2)
	})
}

// followerLog appends batches to a log as a follower does: the batches already have their offsets, and some
// arrive more than once.
func followerLog(r *harness.Run) {
	rng := r.Rand("follower")
	r.AddBroker(simdisk.Config{}, sched.ClockParams{}) // the scenario uses only the broker's disk
	disk := r.Broker.Disk
	rt := r.World.Sched.NewRuntime("follower", sched.ClockParams{})
	group := task.NewGroup(rt, "follower")
	done := false
	group.Go("append", func(t *task.T) {
		defer func() { done = true }()
		dir, err := storage.OpenDir(t, storage.Env{RT: rt, Disk: disk.Mount(rt), Rand: rng}, "/f", storage.DirConfig{})
		if err != nil {
			r.Failf(checker.StepsSucceed, "follower", "%v", err)
			return
		}
		log, err := dir.Create(t, "t", [16]byte{1}, 0, storage.Config{SegmentBytes: 2000, IndexIntervalBytes: 300})
		if err != nil {
			r.Failf(checker.StepsSucceed, "follower", "%v", err)
			return
		}
		var sent [][]byte
		next := int64(0)
		for range 40 {
			b := script.Batch(1_700_000_000_000+next, client.NoProducer, 1+rng.IntN(3), 60, int(next))
			binary.BigEndian.PutUint64(b, uint64(next))
			binary.BigEndian.PutUint32(b[12:], 0)
			if _, err := log.AppendFollower(t, b); err != nil {
				r.Failf(checker.StepsSucceed, "follower", "append at %d: %v", next, err)
				return
			}
			sent = append(sent, b)
			next = log.LogEndOffset()
			again := sent[rng.IntN(len(sent))]
			if _, err := log.AppendFollower(t, again); !errors.Is(err, storage.ErrUnexpectedOffset) {
				r.Failf(checker.OffsetsContiguous, "follower", "batch %d was appended again to a log that ends at %d: %v",
					binary.BigEndian.Uint64(again), next, err)
				return
			}
		}
		if err := dir.CloseClean(t, 1); err != nil {
			r.Failf(checker.StepsSucceed, "follower", "%v", err)
		}
	})
	if !r.World.Run(func() bool { return done }, harness.ReadyWithin) {
		r.Failf(checker.Liveness, "follower", "the appends do not end")
		return
	}
	p, v := store.Parse("t-0", filesOf(disk, "/f/t-0"))
	v.Merge(p.Check(store.Options{IndexIntervalBytes: 300, SegmentBytes: 2000, Closed: true}))
	r.Verdict.Merge(v)
}

// truncationAtThePoint truncates a log at its recovery point, rolls a segment there and causes a power loss. Everything
// below the recovery point must survive.
func truncationAtThePoint(r *harness.Run) {
	r.AddBroker(simdisk.Config{}, sched.ClockParams{}) // the scenario uses only the broker's disk
	disk := r.Broker.Disk
	disk.SetPower(simdisk.Power{All: 1, None: 1})
	for round := range 40 {
		root := fmt.Sprint("/cut", round)
		rt := r.World.Sched.NewRuntime(root, sched.ClockParams{})
		mount := disk.Mount(rt)
		group := task.NewGroup(rt, root)
		done := false
		group.Go("cut", func(t *task.T) {
			if err := rollAtThePoint(t, storage.Env{RT: rt, Disk: mount}, root); err != nil {
				r.Failf(checker.StepsSucceed, root, "%v", err)
			}
			done = true
		})
		if !r.World.Run(func() bool { return done }, harness.ReadyWithin) {
			r.Failf(checker.Liveness, root, "the roll does not end")
			return
		}
		disk.PowerLoss()
		rt.Kill()
		b, _ := disk.ReadFile(root + "/" + checkpoint.RecoveryPointFile)
		points, err := checkpoint.ParseOffsets(b)
		if err != nil || len(points) != 1 {
			r.Failf(checker.StepsSucceed, root, "the recovery points are %v, want one: %v", points, err)
			return
		}
		p, _ := store.Parse("t-0", filesOf(disk, root+"/t-0"))
		r.Verdict.Merge(p.CheckSealed(points[0].Offset, store.Options{IndexIntervalBytes: 100}))
	}
}

// rollAtThePoint creates a log with an unsynced tail, stores its recovery point, truncates there and rolls a
// segment.
func rollAtThePoint(t *task.T, env storage.Env, root string) error {
	dir, err := storage.OpenDir(t, env, root, storage.DirConfig{})
	if err != nil {
		return err
	}
	log, err := dir.Create(t, "t", [16]byte{1}, 0, storage.Config{IndexIntervalBytes: 100})
	if err != nil {
		return err
	}
	err = errors.Join(feed(log, t, 6), log.Syncer().Flush(t), feed(log, t, 2), dir.Checkpoints().WriteRecoveryPoints(t))
	return errors.Join(err, log.TruncateTo(t, log.SyncedEnd()), log.Roll(t))
}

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
