// Package absence is a random scenario in which one replica of a partition is away while much happens to the others.
//
// In the other scenarios a node returns within seconds, and producers never rest. In production, the log that a replica
// left may since have been trimmed, compacted, copied and recovered, and may have been idle in between. So this scenario
// takes one random step at a time, and lets each finish. It therefore knows exactly what every replica must hold.
package absence

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/scenarios/fault"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
	"seedlog/sim/sched"
	"seedlog/sim/simnet"
)

const (
	folder        = "/data/users-0"
	compactionLag = 500 * time.Millisecond
)

var brokers = []int32{1, 2, 3}

// walk is one run.
type walk struct {
	*script.Script
	rng   *rand.Rand
	topic *client.Topic
	keys  int

	committed []entry // indexed by offset
	start     int64
	compacted bool

	absent    int32 // 0 while all brokers run
	absentEnd int64
	written   int
}

// entry is a record. Its value is unique in the run.
type entry struct{ key, value string }

// Run runs the scenario.
func Run(r *harness.Run) {
	r.DrawCores()
	rng := r.Rand("absence")
	// A step must have a known result, so only the steps disturb the cluster.
	r.World.Sched.SetConfig(sched.Calm())
	r.World.Net.SetConfig(simnet.Calm())
	r.Set("log.cleaner.backoff.ms", "200")
	r.Set("replica.lag.time.max.ms", "30000")
	r.EnableFault("lost-derived-files")
	r.EnableFault("lost-replica")

	script.Cluster(r, harness.Shape{Nodes: 4, Voters: 1, Controllers: 1, ELR: 1}, func(s *script.Script) {
		watch := r.WatchCleanup()
		r.Observe(func(n *harness.Server, e event.Event) { watch.HandleEvent(n.Node, e) })
		w := &walk{Script: s, rng: rng, keys: int(harness.LogUniform[int64](rng, 1, 4)), compacted: rng.IntN(4) > 0}
		w.createTopic()
		w.awaitInSync()

		for round := 0; round < 3; round++ {
			if rng.IntN(3) == 0 {
				w.changeLog()
			}
			w.leave()
			for more := true; more; more = rng.IntN(3) == 0 {
				w.changeLog()
				w.restartSome()
			}
			w.comeBack()
		}
	})
}

func (w *walk) createTopic() {
	configs := [][2]string{
		{"internal.segment.bytes", fmt.Sprint(harness.LogUniform[int64](w.rng, 100, 2000))},
		{"segment.index.bytes", "4096"},
	}
	if w.compacted {
		configs = append(configs, [2]string{"cleanup.policy", "compact,delete"}, [2]string{"max.compaction.lag.ms", fmt.Sprint(compactionLag.Milliseconds())})
	}
	w.Description = fmt.Sprintf("keys=%d %v", w.keys, configs)
	w.topic = w.ReplicatedTopic("users", brokers, configs...)
}

// changeLog usually writes records, and then takes some of the steps in a random order.
func (w *walk) changeLog() {
	if w.rng.IntN(5) > 0 {
		w.commit()
	}
	steps := []func(){w.commit, w.deleteRecords, w.idle}
	for _, i := range w.rng.Perm(len(steps)) {
		if w.rng.IntN(4) > 0 {
			steps[i]()
		}
	}
}

func (w *walk) leader() int32 { return w.Partition(w.topic).Leader }

func (w *walk) present() []int32 {
	return slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return id == w.absent })
}

// awaitInSync waits until the running brokers are in sync, and checks their logs.
func (w *walk) awaitInSync() {
	w.AwaitLeader(w.topic, w.present()...)
	w.AwaitISR(w.topic, len(w.present()))
	for _, id := range w.present() {
		w.check(id)
		w.checkSummaries(w.Node(id))
	}
}

// leave kills a broker. A leader first takes records that no follower gets.
func (w *walk) leave() {
	w.absent = w.leader()
	if w.rng.IntN(3) == 0 {
		w.absent = brokers[w.rng.IntN(len(brokers))]
	}

	w.absentEnd = int64(len(w.committed))
	if w.absent == w.leader() {
		w.Disconnect(w.absent, w.present()...)
		w.absentEnd += int64(len(w.produce(1, w.rng.IntN(10))))
	}
	w.NoteFault(w.Node(w.absent).Name, "leaves with a log that ends at %d", w.absentEnd)
	w.Kill(w.absent)
	w.Reconnect()
	w.awaitInSync()
}

func (w *walk) comeBack() {
	w.Start(w.absent)
	w.absent = 0
	w.awaitInSync()
}

func (w *walk) commit() { w.committed = append(w.committed, w.produce(-1, 1+w.rng.IntN(20))...) }

// produce writes one batch for each of n records.
func (w *walk) produce(acks int16, n int) (written []entry) {
	w.ClientAt(w.leader(), "produce", func(c *script.Client) {
		for range n {
			w.written++
			e := entry{fmt.Sprint("k", w.rng.IntN(w.keys)), fmt.Sprint(w.written)}
			batch := client.Encode(client.NoProducer, []client.Record{{Timestamp: c.T.UnixMilli(), Key: []byte(e.key), Value: []byte(e.value)}})
			c.Write(w.topic, 0, acks, batch)
			written = append(written, e)
		}
	})
	return written
}

// deleteRecords raises the log start, often to about where the absent replica's log ends.
func (w *walk) deleteRecords() {
	end := int64(len(w.committed))
	offset := w.start + w.rng.Int64N(end-w.start+1)
	if w.absent != 0 && w.rng.IntN(3) > 0 {
		offset = w.absentEnd + 1 - w.rng.Int64N(5)
	}
	w.start = min(max(offset, w.start), end)
	w.DeleteRecordsAt(w.leader(), w.topic, w.start)
	w.awaitInSync()
}

// idle gives the cleaner time to compact the whole log.
func (w *walk) idle() { w.Wait(3 * compactionLag) }

// restartSome makes up to three rolling restarts. Most brokers of a roll suffer the same loss, as when an operator
// replaces all disks or runs one faulty script everywhere.
func (w *walk) restartSome() {
	losses := []func(*harness.Server){w.loseReplica, w.loseFiles, w.loseFiles}
	present := w.present()
	for _, i := range w.rng.Perm(len(losses)) {
		if w.rng.IntN(4) == 0 {
			continue
		}
		for _, b := range w.rng.Perm(len(present)) {
			if w.rng.IntN(8) > 0 {
				w.restart(w.Node(present[b]), losses[i])
			}
		}
	}
}

func (w *walk) loseReplica(s *harness.Server) {
	w.NoteFault(s.Name, "loses its replica")
	w.Monitor.FolderRemoved(s.Node, folder)
	s.Disk.RemoveFolder(folder)
	w.CountFault("lost-replica", true)
}

func (w *walk) loseFiles(s *harness.Server) { fault.LoseDerivedFiles(w.Run, s, w.rng, true) }

// restart stops a broker or powers it off, and starts it again.
func (w *walk) restart(s *harness.Server, lose func(*harness.Server)) {
	if w.rng.IntN(3) == 0 {
		w.PowerOff(s.ID)
		w.AwaitISR(w.topic, len(w.present())-1)
	} else {
		w.Stop(s.ID)
	}

	if w.rng.IntN(8) > 0 {
		lose(s)
	}
	w.Start(s.ID)
	w.awaitInSync()
}

// check reads a replica as a consumer. The replica must have only committed records, and all of them from the log start on,
// except those that compaction may have removed.
func (w *walk) check(id int32) {
	found := w.read(id)
	for offset := w.start; offset < int64(len(w.committed)); offset++ {
		want := w.committed[offset]
		if got, ok := found[offset]; ok {
			w.Must(got == want, checker.TruncationByEpoch, "node %d has %v at offset %d, where %v was committed", id, got, offset, want)
			continue
		}
		replaced := slices.ContainsFunc(w.committed[offset+1:], func(e entry) bool { return e.key == want.key })
		w.Must(w.compacted && replaced, checker.AckedRecordsStay, "node %d lacks %v at offset %d", id, want, offset)
	}
}

// checkSummaries checks that no summary outlasts the deletion of its segment. A start without checkpoints would take that
// segment for lost, but few starts lack just those files. docs/formats/recovery.md has the rule and the file's layout.
func (w *walk) checkSummaries(s *harness.Server) {
	const summaryBytes = 68
	segments := s.Recovery.ParseLogs(folder).Segments
	file, _ := s.Disk.ReadDurable(folder + "/segment-summaries")
	for ; len(file) >= summaryBytes && len(segments) > 0; file = file[summaryBytes:] {
		base := int64(binary.BigEndian.Uint64(file))
		deleted := base < segments[0].Base && segments[0].Base <= w.start
		w.Must(!deleted, checker.RecoveryKeepsPrefix, "%s still has the summary of the deleted segment %d", s.Name, base)
	}
}

func (w *walk) read(id int32) map[int64]entry {
	found := map[int64]entry{}
	w.ClientAt(id, "fetch", func(c *script.Client) {
		// A follower serves a record only once it has learned the high watermark.
		until := c.T.Now().Add(5 * time.Second)
		for next := w.start; next < int64(len(w.committed)); {
			f := c.Fetch(w.topic, next)
			if len(f.Batches) == 0 {
				w.Must(c.T.Now() < until, checker.StepsSucceed, "node %d has no batch at %d: %s", id, next, client.CodeName(f.ErrorCode))
				c.Sleep(100 * time.Millisecond)
			}
			for _, b := range f.Batches {
				if records, _ := b.Records(); len(records) > 0 {
					found[b.Base] = entry{string(records[0].Key), string(records[0].Value)}
				}
				next = b.Last + 1
			}
		}
	})
	return found
}
