package losses

// This file has the steps. Each begins with all replicas in sync, and may leave brokers down.

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/offsetgap"
	"seedlog/scenarios/check/reuse"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// split divides the brokers at random. The first part is never empty, and the second only if there is one broker.
func (w *walk) split() (some, others []int32) {
	ids := slices.Clone(w.brokers)
	w.rng.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	n := 1 + w.rng.IntN(max(len(ids)-1, 1))
	return ids[:n], ids[n:]
}

// end kills the brokers or powers them off, at one instant.
func (w *walk) end(ids ...int32) {
	for _, id := range ids {
		w.NoteFault(w.Node(id).Name, "crashes")
		w.Node(id).Crash(w.rng.IntN(2) == 0)
	}
}

func (w *walk) replaceDisks(ids ...int32) {
	for _, id := range ids {
		s := w.Node(id)
		w.NoteFault(s.Name, "gets an empty disk")
		s.Disk.Wipe()
		w.Failed = w.Failed || !w.Cluster.Format(s)
	}
}

// crash ends some or all brokers, which loses nothing.
func (w *walk) crash() {
	ids, _ := w.split()
	if w.rng.IntN(2) == 0 {
		ids = w.brokers
	}
	w.end(ids...)
	w.Wait(harness.LogUniform(w.rng, 100*time.Millisecond, 3*time.Second))
	w.boot(ids...)
	w.awaitReady(ids...)
}

// replaceOneDisk loses nothing either, because another replica is in sync. If all brokers crash, the controller knows that only
// with min.insync.replicas=2.
func (w *walk) replaceOneDisk() {
	ids, _ := w.split()
	victim := ids[0]
	if w.rng.IntN(2) == 0 {
		w.setMinISR("2")
		defer w.setMinISR("1")
		ids = w.brokers
	}
	w.end(ids...)
	w.replaceDisks(victim)
	w.boot(ids...)
	w.awaitReady(ids...)
	w.awaitInSync()
}

func (w *walk) setMinISR(value string) {
	req := wire.SetConfigs(1, kmsg.ConfigResourceTypeTopic, topicName, [2]string{"min.insync.replicas", value})
	w.Do("alter", time.Minute, func(t *task.T, e *client.Env) {
		for now := ""; now != value && t.Sleep(t.Now().Add(100*time.Millisecond)); {
			w.send(t, e, req)
			now, _ = w.BlackBox.Image.Config(meta.TopicResource, topicName).Get("min.insync.replicas")
		}
	})
}

// lose records a loss after which the log has at least the records below end. The brokers with later records must be down.
func (w *walk) lose(end, size int64) {
	defer w.pause()()
	w.NoteFault("", "the records from offset %d on may be lost, with a gap of size %d", end, size)
	w.check.Lose(end, size)
	w.disturbs = w.rng.IntN(2) == 0
}

// replaceAllDisks loses all records. The partition must wait for the operator, because the old disks may still be saved.
func (w *walk) replaceAllDisks() {
	size := reuse.DrawSize(w.rng)
	w.end(w.brokers...)
	w.replaceDisks(w.brokers...)
	w.lose(0, size)
	w.boot(w.brokers...)
	w.awaitReady(w.brokers...)
	if w.rng.IntN(4) == 0 { // the second start finds a log, although an empty one
		w.crash()
	}

	w.Wait(harness.LogUniform(w.rng, 500*time.Millisecond, 5*time.Second))
	leader := w.partition(topicName).Leader
	w.Must(leader < 0, checker.OffsetsNotReused, "node %d leads with an empty disk, although no operator has accepted the loss", leader)
	w.elect(size)
}

// outrun lets some brokers miss records, and then ends the others. It also returns where the stale logs end at least.
func (w *walk) outrun() (stale, inSync []int32, end int64) {
	stale, inSync = w.split()
	end = w.check.End()
	w.end(stale...)
	w.awaitISR(inSync...)
	if w.rng.IntN(4) > 0 {
		w.writeAhead()
	}
	w.end(inSync...)
	return stale, inSync, end
}

// electStale forces the election of a replica that has missed records. The others return afterwards.
func (w *walk) electStale() {
	size := reuse.DrawSize(w.rng)
	stale, _, end := w.outrun()
	w.lose(end, size)
	w.boot(stale...)
	w.awaitReady(stale...)
	w.elect(size)
}

// replaceInSyncDisks leaves only stale logs. The controller elects the best of them by itself, and knows that records are lost.
func (w *walk) replaceInSyncDisks() {
	_, inSync, end := w.outrun()
	w.replaceDisks(inSync...)
	w.lose(end, reuse.Estimated)
	w.boot(w.brokers...)
	w.awaitReady(w.brokers...)
}

// elect asks for unclean elections until both topics have a leader that runs.
func (w *walk) elect(size int64) {
	leaderless := func(topic string) bool {
		p := w.partition(topic)
		return p.Leader < 0 || !w.Node(p.Leader).Up()
	}
	w.Do("unclean election", time.Minute, func(t *task.T, e *client.Env) {
		for _, topic := range []string{meta.OffsetsTopic, topicName} {
			req := wire.Elect(2, time.Second, 1, topic, 0)
			if size != reuse.Estimated || e.Rand.IntN(2) == 0 { // Kafka's tool sends no such field
				offsetgap.SetLosses(&req.Topics[0], size, []int64{e.Rand.Int64N(w.app.reader.Offset + 1)})
			}
			for leaderless(topic) && t.Sleep(t.Now().Add(50*time.Millisecond)) {
				w.send(t, e, req)
			}
		}
	})
}

// send sends a request to a random broker, if that runs. The metadata shows the outcome.
func (w *walk) send(t *task.T, e *client.Env, req kmsg.Request) {
	s := w.Node(w.brokers[e.Rand.IntN(len(w.brokers))])
	until := t.Now().Add(2 * time.Second)
	if !s.Ready() {
		return
	}
	if conn, err := client.Dial(t, e.Net, s.Addr(), e.Name, until); err == nil {
		_, _ = conn.Call(t, req, until)
		conn.Close()
	}
}
