package storage

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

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

// syncedTail sets flush.messages=1 while the leader has unsynced records. With that setting, only synced
// records can be fetched. So the leader must sync them without waiting for another write, or a returning
// follower could not catch up.
func syncedTail(r *harness.Run) {
	r.Set("log.background.sync.ms", "0") // which would sync the records too, but up to 30 s later
	r.Set("replica.lag.time.max.ms", "2000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		topic := s.ReplicatedTopic("tail", []int32{4, 5, 6})
		s.Disconnect(6, 4, 5)
		s.Produce(4, topic, 1, 5, nil)
		s.AlterConfigs(kmsg.ConfigResourceTypeTopic, "tail", [2]string{"flush.messages", "1"})
		s.AwaitISR(topic, 2)
		s.Reconnect()
		s.AwaitEqualLogs(topic, 5)
		s.AwaitHighWatermark(4, topic, 5)
	})
}

// stagedAtTheEnd checks batches that are still staged (buffered in memory) when the leader epoch ends or the
// node stops. If their write fails, the next process must not treat them as appended.
func stagedAtTheEnd(r *harness.Run) {
	r.AddBroker(simdisk.Config{}, sched.ClockParams{}) // the broker is never started; the scenario only needs its disk
	rng := r.Rand("staged")
	for round := 0; round < 10 && !r.Aborted(); round++ {
		x := &processes{Run: r, rng: rng, root: fmt.Sprint("/staged", round)}
		x.run(harness.ReadyWithin, func(t *task.T, env storage.Env) error { return x.stageAndStop(t, env, round%2 == 1) })
		x.run(harness.ReadyWithin, x.sendAgain)
		p, v := store.Parse("t-0", filesOf(r.Broker.Disk, x.root+"/t-0"))
		v.Merge(p.Check(store.Options{IndexIntervalBytes: storage.DefaultIndexIntervalBytes, SegmentBytes: storage.DefaultSegmentBytes, Closed: true}))
		r.Verdict.Merge(v)
	}
}

// leadAndStage starts a leader epoch, and calls log.Stage with one batch for each producer sequence number in
// [from, to).
func leadAndStage(t *task.T, log *storage.Log, epoch, from, to int32) error {
	_, err := log.Epochs().AssignStart(t, epoch)
	for seq := from; seq < to && err == nil; seq++ {
		_, err = log.Stage(t, epoch, script.Batch(t.UnixMilli(), client.BatchSpec{ProducerID: 7, BaseSequence: seq}, 1, 50, int(seq)))
	}
	return err
}

// stageAndStop writes and syncs four records across two leader epochs. It then stops while a fifth record is
// staged (buffered but not yet written).
func (x *processes) stageAndStop(t *task.T, env storage.Env, writeFails bool) error {
	dir, err := storage.OpenDir(t, env, x.root, storage.DirConfig{})
	if err != nil {
		return err
	}
	log, err := dir.Create(t, "t", [16]byte{1}, 0, storage.Config{FlushMessages: 1})
	if err != nil {
		return err
	}
	err = errors.Join(leadAndStage(t, log, 0, 0, 3), leadAndStage(t, log, 1, 3, 4))
	log.Epochs().Fence(t, 2)
	if end := log.LogEndOffset(); end != 4 {
		x.Failf(checker.OffsetsContiguous, x.root, "a leader that assigned four offsets has the log end offset %d when it becomes a follower", end)
	}
	err = errors.Join(err, log.Syncer().Flush(t), leadAndStage(t, log, 3, 4, 5))
	if writeFails {
		x.Broker.Disk.Arm(&simdisk.Injection{Fault: simdisk.WriteError, Match: func(path string) bool { return strings.HasSuffix(path, ".log") }})
	}
	if stopped := dir.CloseClean(t, 1); (stopped != nil) != writeFails {
		x.Failf(checker.CleanMeansDurable, x.root,
			"a clean shutdown must fail exactly if the write of staged batches fails (write fails: %v, shutdown error: %v)", writeFails, stopped)
	}
	return err
}

// sendAgain retries the unacknowledged fifth record, which must then be in the log exactly once.
func (x *processes) sendAgain(t *task.T, env storage.Env) error {
	log, err := x.load(t, env)
	if err != nil {
		return err
	}
	err = leadAndStage(t, log, 4, 4, 5)
	if end := log.LogEndOffset(); err == nil && end != 5 {
		x.Failf(checker.ProducerStateMatchesLog, x.root, "five records were acknowledged, but the log ends at %d", end)
	}
	return errors.Join(err, log.Dir().CloseClean(t, 1))
}
