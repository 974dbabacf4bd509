package scenarios

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"seedlog/checker/store"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/storage"
)

// sharedWrites: with flush.messages=1 the batches of a burst wait in memory for one write. A fetch
// that comes meanwhile is woken by them, though nothing follows, and indexes fill as they would
// batch by batch.
func sharedWrites(r *Run) {
	rng := r.Rand("bursts")
	tell(r, func(s *story) {
		topic := s.topic("t", 1, [2]string{"flush.messages", "1"}, [2]string{"segment.index.bytes", "256"}, [2]string{"index.interval.bytes", "100"})
		if s.failed {
			return
		}
		c := s.jostle("jostle")
		end := int64(0)
		c.spawn("burst", 40, func(t *task.T, p *client.Plain, _ int) error {
			n := 1 + rng.IntN(2)*rng.IntN(20)
			end += int64(n)
			return burst(t, p, topic, n, end)
		})
		c.wait()
		if !s.failed && s.stop() {
			s.judgeDirs()
		}
	})
}

// burst sends n records that have no answer, so that the fetch behind them runs at once, and reads
// them up to the end.
func burst(t *task.T, p *client.Plain, topic *client.Topic, n int, end int64) error {
	for range n {
		req := client.ProduceRequest(topic, 0, 9, 0, batch(t.UnixMilli(), nobody, 1, 50, 0))
		if err := p.Conn.Send(t, req, t.Now().Add(crowdDeadline)); err != nil {
			return err
		}
	}
	for next := end - int64(n); next < end; {
		got, err := p.Await(t, topic, 0, next, crowdDeadline)
		if err != nil || len(got.Batches) == 0 {
			return errors.Join(err, fmt.Errorf("nothing to read at %d of %d: %s", next, end, client.CodeName(got.Code)))
		}
		next = got.Batches[len(got.Batches)-1].Last + 1
	}
	return nil
}

// duringASync: a batch comes while a sync runs, small enough to be staged or so large that it is
// written at once. That sync does not cover it: the power fails the moment it is acknowledged.
func duringASync(r *Run) {
	rng := r.Rand("during")
	tell(r, func(s *story) {
		topic := s.topic("t", 1, [2]string{"flush.messages", "1"})
		for round := int64(1); round <= 12 && !s.failed; round++ {
			size, acks := []int{50, 40_000, 40_000}[rng.IntN(3)], []int16{-1, -1, 1}[rng.IntN(3)]
			s.Broker.Disk.HoldFor(simdisk.OpSync, 400*time.Millisecond, isSegmentOf(topic))
			s.client("produce during a sync", func(t *task.T, p *client.Plain) {
				first := client.ProduceRequest(topic, 0, 9, 0, batch(t.UnixMilli(), nobody, 1, 50, 0))
				s.ok(p.Conn.Send(t, first, t.Now().Add(time.Second)), "produce")
				t.Sleep(t.Now().Add(100 * time.Millisecond))
				a, err := p.Produce(t, topic, 0, 9, acks, batch(t.UnixMilli(), nobody, 1, size, 1))
				_ = s.ok(err, "produce") && s.code(a.Code, nil, "produce")
			})
			s.Broker.Disk.CalmDown()
			s.Broker.Disk.SetPower(loseAll)
			if !s.failed && s.crash(true) {
				end := s.end(topic)
				s.must(end == 2*round, "I4", "offset %d was acknowledged as synced, the log ends at %d", 2*round-1, end)
			}
		}
	})
}

// isSegmentOf chooses the .log files of a topic's first partition.
func isSegmentOf(topic *client.Topic) func(path string) bool {
	return func(path string) bool {
		return strings.Contains(path, "/"+topic.Name+"-0/") && strings.HasSuffix(path, ".log")
	}
}

// stagedAtTheEnd: batches are staged when their leader's epoch ends, and when the node stops. If
// their write fails then, the next life must not take them for appended.
func stagedAtTheEnd(r *Run) {
	r.AddBroker(simdisk.Config{}, sched.ClockParams{}) // its disk is what is needed
	rng := r.Rand("staged")
	for round := 0; round < 10 && !r.over(); round++ {
		x := &lives{Run: r, rng: rng, root: fmt.Sprint("/staged", round)}
		x.live(readyWithin, func(t *task.T, env storage.Env) error { return x.stageAndStop(t, env, round%2 == 1) })
		x.live(readyWithin, x.sendAgain)
		p, v := store.Parse("t-0", filesOf(r.Broker.Disk, x.root+"/t-0"))
		v.Merge(p.Check(store.Options{IndexIntervalBytes: storage.DefaultIndexIntervalBytes, SegmentBytes: storage.DefaultSegmentBytes, Closed: true}))
		r.verdict.Merge(v)
	}
}

// leadAndStage begins an epoch and stages one producer's records of the sequences [from, to).
func leadAndStage(t *task.T, log *storage.Log, epoch, from, to int32) error {
	_, err := log.AssignEpochStart(t, epoch)
	for seq := from; seq < to && err == nil; seq++ {
		_, err = log.Stage(t, epoch, batch(t.UnixMilli(), client.BatchSpec{ProducerID: 7, BaseSequence: seq}, 1, 50, int(seq)))
	}
	return err
}

// stageAndStop syncs four records of two epochs, and stops with a fifth staged.
func (x *lives) stageAndStop(t *task.T, env storage.Env, writeFails bool) error {
	dir, err := storage.OpenDir(t, env, x.root, storage.DirConfig{})
	if err != nil {
		return err
	}
	log, err := dir.Create(t, "t", [16]byte{1}, 0, storage.Config{FlushMessages: 1})
	if err != nil {
		return err
	}
	err = errors.Join(leadAndStage(t, log, 0, 0, 3), leadAndStage(t, log, 1, 3, 4))
	log.Fence(t, 2)
	if end := log.LogEndOffset(); end != 4 {
		x.Failf("I11", x.root, "a leader that gave out four offsets would follow from %d", end)
	}
	err = errors.Join(err, log.Flush(t), leadAndStage(t, log, 3, 4, 5))
	if writeFails {
		x.Broker.Disk.Arm(&simdisk.Injection{Fault: simdisk.WriteError, Match: func(path string) bool { return strings.HasSuffix(path, ".log") }})
	}
	if stopped := dir.CloseClean(t, 1); (stopped != nil) != writeFails {
		x.Failf("I15", x.root, "the write of what is staged fails: %v; the stop says: %v", writeFails, stopped)
	}
	return err
}

// sendAgain repeats the fifth record, which had no answer: then it is in the log, once.
func (x *lives) sendAgain(t *task.T, env storage.Env) error {
	log, err := x.load(t, env)
	if err != nil {
		return err
	}
	err = leadAndStage(t, log, 4, 4, 5)
	if end := log.LogEndOffset(); err == nil && end != 5 {
		x.Failf("I17", x.root, "five records are acknowledged, the log ends at %d", end)
	}
	return errors.Join(err, log.Dir().CloseClean(t, 1))
}
