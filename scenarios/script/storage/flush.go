package storage

import (
	"errors"
	"fmt"
	"strings"
	"time"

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

// sharedWrites checks flush.messages=1, under which small batches are staged (buffered) and then written
// together. Staged batches must wake a waiting Fetch without a later append, and be indexed as if written one
// by one.
func sharedWrites(r *harness.Run) {
	rng := r.Rand("bursts")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"flush.messages", "1"}, [2]string{"segment.index.bytes", "256"}, [2]string{"index.interval.bytes", "100"})
		clients := s.Concurrently("jostle")
		end := int64(0)
		clients.Spawn("burst", 40, func(c *script.Client, _ int) {
			n := 1 + rng.IntN(2)*rng.IntN(20)
			end += int64(n)
			burst(c, topic, n, end)
		})
		clients.Join()
		s.StopAndCheckLogs()
	})
}

// burst produces n records and then fetches them, at the offsets [end-n, end). It uses acks=0, so that the
// broker handles the Fetch without waiting for the writes.
func burst(c *script.Client, topic *client.Topic, n int, end int64) {
	for range n {
		c.Post(client.ProduceRequest(topic, 0, 9, 0, c.Batch(1, 50, 0)))
	}
	for next := end - int64(n); next < end; {
		got := c.Await(topic, 0, next, script.ResponseDeadline)
		c.Must(len(got.Batches) > 0, checker.TimelyResponses, "a fetch at offset %d of %d returns no records: %s", next, end, client.CodeName(got.ErrorCode))
		next = got.Batches[len(got.Batches)-1].Last + 1
	}
}

// duringASync appends a batch while a sync is running, so that the sync does not cover the batch. The batch is
// either staged (buffered in memory) or large enough to be written at once. It must survive a power loss right
// after its acknowledgement.
func duringASync(r *harness.Run) {
	rng := r.Rand("during")
	script.Single(r, func(s *script.Script) {
		topic := s.Topic("t", 1, [2]string{"flush.messages", "1"})
		for round := int64(1); round <= 12; round++ {
			size := []int{50, 40_000, 40_000}[rng.IntN(3)]
			acks := []int16{-1, -1, 1}[rng.IntN(3)]
			s.Broker.Disk.HoldFor(simdisk.OpSync, 400*time.Millisecond, script.IsSegmentOf(topic))
			s.Client("produce during a sync", func(c *script.Client) {
				c.Post(client.ProduceRequest(topic, 0, 9, 0, c.Batch(1, 50, 0)))
				c.Sleep(100 * time.Millisecond)
				c.Write(topic, 0, acks, c.Batch(1, size, 1))
			})
			s.Broker.Disk.CalmDown()
			s.Broker.Disk.SetPower(script.LoseAll)
			s.CrashAndRestart(true)
			end := s.EndOffset(topic)
			s.Must(end == 2*round, checker.AckedRecordsStay, "offset %d was acknowledged as synced, but the log ends at %d", 2*round-1, end)
		}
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

// flushSettings checks that records synced for flush.messages or flush.ms survive a power loss that drops all
// unsynced data, and that segment.ms rolls a segment.
func flushSettings(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		counted := s.Topic("counted", 1, [2]string{"flush.messages", "4"})
		timed := s.Topic("timed", 1, [2]string{"flush.ms", "500"})
		rolling := s.Topic("rolling", 1, [2]string{"segment.ms", "1000"})
		s.Fill(timed, 3)
		s.Fill(rolling, 1)
		s.Wait(3 * time.Second)
		s.Fill(timed, 1)
		s.Fill(rolling, 1)
		s.Fill(counted, 4)
		rolled := s.SegmentCount("/data/rolling-0")
		s.Must(rolled == 2, checker.SegmentsRoll, "two batches three seconds apart under segment.ms=1000 are in %d segments, want 2", rolled)
		steady := s.Topic("steady", 1, [2]string{"segment.ms", "1000"})
		for range 6 {
			s.Fill(steady, 1)
			s.Wait(400 * time.Millisecond)
		}
		rolled = s.SegmentCount("/data/steady-0")
		s.Must(rolled > 1, checker.SegmentsRoll, "six batches 400 ms apart under segment.ms=1000 are in %d segment, want several", rolled)
		immediate := s.Topic("immediate", 1, [2]string{"flush.ms", "0"})
		s.Fill(immediate, 1)
		s.Broker.Disk.SetPower(script.LoseAll)
		s.CrashAndRestart(true)
		s.Must(s.EndOffset(immediate) == 2, checker.FlushSettingsObeyed,
			"2 records were written under flush.ms=0, but after a power loss the log ends at %d", s.EndOffset(immediate))
		s.Must(s.EndOffset(counted) == 8, checker.FlushSettingsObeyed,
			"8 records were written under flush.messages=4, but after a power loss the log ends at %d", s.EndOffset(counted))
		s.Must(s.EndOffset(timed) == 8, checker.FlushSettingsObeyed,
			"8 records were written under flush.ms=500 long before a power loss, but the log ends at %d", s.EndOffset(timed))
	})
}
