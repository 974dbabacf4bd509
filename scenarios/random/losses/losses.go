// Package losses is a random scenario in which a partition loses committed records, and an operator accepts that.
//
// The other scenarios keep their faults within what replication survives, or enable unclean elections, which use the lost
// offsets again as in Kafka. This one takes a few random steps. Some lose records, and the others only resemble those. An
// application writes and reads throughout, and package reuse judges what it sees.
package losses

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/scenarios/check/reuse"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
	"seedlog/sim/simnet"
)

const topicName = "orders"

// walk is one run. Every broker has a replica of the topic and of __consumer_offsets.
type walk struct {
	*script.Script
	rng        *rand.Rand
	brokers    []int32
	controller *harness.Server
	topic      *client.Topic
	check      *reuse.Partition
	app        application
	// disturbs is set if the next leader of the topic is to meet a fault before it has recorded its gap.
	disturbs bool
}

// application writes a record, reads, and commits a group's offset, over and over.
type application struct {
	reader *reuse.Reader
	// idle stops its writes, and paused all its requests. busy is set during a request.
	idle, paused, busy   bool
	sent, acked, commits int64
}

// Run runs the scenario.
func Run(r *harness.Run) {
	r.DrawCores()
	w := &walk{Script: &script.Script{Run: r}, rng: r.Rand("losses")}
	defer r.CollectClientFailures()
	defer w.Recover()
	w.brokers = []int32{1, 2, 3}[:1+w.rng.IntN(3)]
	if !w.start() {
		return
	}

	steps := []func(){w.crash, w.replaceAllDisks, w.repair, w.repair}
	if len(w.brokers) > 1 {
		steps = []func(){
			w.crash, w.replaceOneDisk, w.replaceAllDisks, w.electStale, w.electStale, w.replaceInSyncDisks,
			w.repair, w.repairAfterQuickFailures, w.repairBesideIntactCopies,
		}
	}
	w.write()
	for range 2 + w.rng.IntN(4) {
		if w.Failed || w.Aborted() {
			break
		}
		w.check.AddReader(w.app.reader.Offset) // an application that stays away during the step
		w.app.idle = w.rng.IntN(3) == 0
		steps[w.rng.IntN(len(steps))]()
		w.awaitInSync()
		w.asOperator("poll", func(t *task.T, e *client.Env) { w.check.PollAll(t, reuse.Through(t, e, w.topic, 0)) })
		if !w.app.idle { // otherwise the next step finds no record after the gap
			w.write()
		}
	}
	w.write()
	w.checkCoordinatorTopic()
}

func (w *walk) start() bool {
	r := w.Run
	r.World.Net.SetConfig(simnet.Calm()) // a step must know which replicas are in sync
	r.UseBlackBox()
	r.Set("broker.heartbeat.interval.ms", "200")
	r.Set("broker.session.timeout.ms", "1500")
	r.Set("replica.lag.time.max.ms", "30000")
	r.Set("log.flush.interval.messages", "1") // so that a crash loses nothing
	r.Set("log.index.size.max.bytes", "4096")
	r.Set("log.cleaner.backoff.ms", "500")
	r.Set("offsets.topic.num.partitions", "1")
	for _, interval := range []string{"log.flush.offset.checkpoint.interval.ms", "replica.high.watermark.checkpoint.interval.ms"} {
		r.Set(interval, fmt.Sprint(harness.LogUniform[int64](w.rng, 200, 5000))) // after a crash, a repair goes by the checkpoints
	}
	if w.rng.IntN(4) == 0 {
		r.Tiers = &harness.Tiers{Rand: r.Rand("tiering")}
		r.Set("remote.log.storage.system.enable", "true")
		r.Set("remote.log.manager.task.interval.ms", "300")
		r.Set("log.retention.check.interval.ms", "500")
	}
	replicas := fmt.Sprint(len(w.brokers))
	shape := harness.Shape{Nodes: len(w.brokers) + 1, Voters: 1, Controllers: 1, ELR: 1}
	shape.Configure = func(s *harness.Server) { s.Settings["offsets.topic.replication.factor"] = replicas }
	if !r.StartCluster(shape) {
		return false
	}
	r.BlackBox.Inspector.Stop() // it would take these losses for the brokers' mistakes
	w.controller = r.Servers[len(w.brokers)]
	w.awaitReady(w.brokers...)

	configs := [][2]string{{"internal.segment.bytes", fmt.Sprint(harness.LogUniform[int64](w.rng, 200, 5000))}}
	configs = append(configs, r.TieredSettings()...)
	if r.Tiers == nil && w.rng.IntN(3) == 0 { // every record has its own key, so compaction removes only empty batches
		configs = append(configs, [2]string{"cleanup.policy", "compact"}, [2]string{"max.compaction.lag.ms", "500"})
	}
	r.Description = fmt.Sprintf("replicas=%s %v", replicas, configs)
	w.topic = &client.Topic{Name: topicName, Partitions: 1, Replication: int16(len(w.brokers))}
	if w.Failed || !r.CreateTopic(w.topic, configs) {
		return false
	}

	w.check = reuse.New(r, topicName, 0, 0)
	w.app.reader = w.check.AddReader(0)
	r.Observe(w.disturb)
	e, group := r.Env(time.Second)
	group.Go("application", func(t *task.T) { w.work(t, &e) })
	w.Until("the group's topic exists", time.Minute, func() bool { return w.partition(meta.OffsetsTopic) != nil })
	w.awaitInSync()
	return !w.Failed
}

func (w *walk) work(t *task.T, e *client.Env) {
	app := &w.app
	leader := reuse.Through(t, e, w.topic, 0)
	for t.Sleep(t.Now().Add(harness.LogUniform(e.Rand, time.Millisecond, 200*time.Millisecond))) {
		if app.paused {
			continue
		}
		app.busy = true
		if !app.idle {
			app.sent++
			if _, ok := w.check.Write(t, leader, -1, fmt.Sprint(app.sent)); ok {
				app.acked++
			}
		}
		app.reader.Poll(leader)
		if e.Rand.IntN(4) == 0 { // the topic's leader may happen to be the coordinator
			app.commits++
			leader(wire.FindCoordinator(3, 0, "billing"))
			leader(wire.Commit(8, "billing", topicName, app.reader.Offset, 0))
		}
		app.busy = false
	}
}

// pause stops the application once its requests have ended. The caller resumes it with the returned function.
func (w *walk) pause() (resume func()) {
	w.Failed = w.Failed || w.Aborted()
	before := w.app.paused
	w.app.paused = true
	w.Until("the application pauses", time.Minute, func() bool { return !w.app.busy })
	return func() { w.app.paused = before }
}

// asOperator runs a client while the application pauses.
func (w *walk) asOperator(what string, fn func(t *task.T, e *client.Env)) {
	defer w.pause()()
	w.Do(what, 5*time.Minute, fn)
}

// write lets the application write some records, which all readers must then get.
func (w *walk) write() {
	w.writeAhead()
	w.asOperator("catch up", func(t *task.T, e *client.Env) { w.check.CatchUp(t, reuse.Through(t, e, w.topic, 0)) })
}

// writeAhead lets the application write and read some records.
func (w *walk) writeAhead() {
	idle := w.app.idle
	w.app.idle = false
	enough := w.app.acked + 1 + w.rng.Int64N(12)
	w.Until("records are acknowledged", time.Minute, func() bool { return w.app.acked >= enough })
	w.app.idle = idle
}

// partition returns the only partition of a topic from the newest metadata, or nil.
func (w *walk) partition(topic string) *meta.Partition {
	return w.BlackBox.Image.Topic(topic).Partition(0)
}

// awaitISR waits until both topics have a leader, and exactly the given brokers in sync.
func (w *walk) awaitISR(ids ...int32) {
	for _, topic := range []string{topicName, meta.OffsetsTopic} {
		w.Until(fmt.Sprint(topic, " has the ISR ", ids), time.Minute, func() bool {
			p := w.partition(topic)
			return p.Leader >= 0 && p.LeaderRecoveryState == 0 && slices.Equal(slices.Sorted(slices.Values(p.ISR)), slices.Sorted(slices.Values(ids)))
		})
	}
}

// awaitInSync starts the brokers that are down, and waits until all replicas are in sync.
func (w *walk) awaitInSync() {
	w.boot(w.brokers...)
	w.awaitISR(w.brokers...)
	w.Wait(time.Second) // a broker reports the directory of a new log only after a while

	// A broker that disturb has restarted meanwhile stays in the ISR until it has registered again.
	w.awaitReady(w.brokers...)
	w.awaitISR(w.brokers...)
}

// boot starts those of the brokers that are down, in a random order.
func (w *walk) boot(ids ...int32) {
	for _, i := range w.rng.Perm(len(ids)) {
		if s := w.Node(ids[i]); !w.Failed && !s.Up() {
			w.Wait(harness.LogUniform(w.rng, time.Millisecond, 2*time.Second))
			w.Failed = !s.Start()
		}
	}
}

func (w *walk) awaitReady(ids ...int32) {
	w.Until(fmt.Sprint("the brokers ", ids, " serve"), time.Minute, func() bool {
		return !slices.ContainsFunc(ids, func(id int32) bool { return !w.Node(id).Ready() || !w.Cluster.Unfenced(w.Node(id)) })
	})
}

// disturb keeps a new leader from recording its gap for a while, or kills it meanwhile.
func (w *walk) disturb(s *harness.Server, e event.Event) {
	began, ok := e.(event.LeaderBegan)
	if !ok || began.Topic != topicName || !w.disturbs {
		return
	}
	w.disturbs = false
	after := func(limit time.Duration, fn func()) {
		w.World.Sched.At(w.World.Now().Add(harness.LogUniform(w.rng, 10*time.Microsecond, limit)), fn)
	}

	if w.rng.IntN(3) > 0 {
		w.NoteFault(w.controller.Name, "pauses")
		after(time.Millisecond, w.controller.Pause)
		w.World.Sched.At(w.World.Now().Add(harness.LogUniform(w.rng, 100*time.Millisecond, time.Second)), w.controller.Resume)
	}
	if inc := s.Incarnation(); w.rng.IntN(2) == 0 {
		after(500*time.Millisecond, func() {
			if s.Incarnation() == inc {
				w.NoteFault(s.Name, "restarts")
				s.Crash(w.rng.IntN(2) == 0)
				s.Start()
			}
		})
	}
}

// checkCoordinatorTopic checks that __consumer_offsets, which has shared the topic's losses, has no gap.
func (w *walk) checkCoordinatorTopic() {
	w.asOperator("list offsets", func(t *task.T, e *client.Env) {
		leader := reuse.Through(t, e, &client.Topic{Name: meta.OffsetsTopic}, 0)
		for range 20 {
			leader(wire.Commit(8, "billing", topicName, 0, 0)) // a gap shows only after a write
			w.app.commits++
			t.Sleep(t.Now().Add(20 * time.Millisecond))
		}
		if resp, ok := leader(wire.ListOffsets(6, meta.OffsetsTopic, 0, -1)).(*kmsg.ListOffsetsResponse); ok {
			end := resp.Topics[0].Partitions[0].Offset
			w.Must(end <= 2*w.app.commits, checker.OffsetsNotReused, "%s ends at %d after %d commits", meta.OffsetsTopic, end, w.app.commits)
		}
	})
}
