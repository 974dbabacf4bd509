package workload

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/store"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/sim/simdisk"
)

// cleanup is a workload, active in half of the runs, that makes retention and compaction run frequently. It
// has the internal topics compacted, and adds a topic with keyed records whose cleanup policy can change
// during the run. The standard clients use that topic too.
type cleanup struct {
	rng       *rand.Rand // nil if the run does not have this workload
	slow      bool       // whether this run uses slowCompactions
	watch     *oracle.Cleanup
	idleSince map[int32]int64
}

const keyedTopic = "keyed"

func (w *cleanup) draw(lo, hi int64) int64 { return harness.LogUniform(w.rng, lo, hi) }

func (w *cleanup) Configure(r *harness.Run) {
	rng := r.Rand("cleanup")
	if !r.Profile.Draws(rng, harness.Cleanup, 2) {
		return
	}
	w.rng = rng
	maybe := func(odds int, name string, lo, hi int64) {
		if v := w.draw(lo, hi); rng.IntN(odds) == 0 {
			r.Set(name, fmt.Sprint(v))
		}
	}
	maybe(1, "log.retention.check.interval.ms", 200, 4_000)
	maybe(1, "log.cleaner.backoff.ms", 100, 1_000)
	maybe(2, "log.cleaner.max.compaction.lag.ms", 500, 8_000)
	maybe(3, "log.cleaner.threads", 2, 3)
	maybe(3, "log.cleaner.dedupe.buffer.size", 200, 1_000)
	maybe(2, "log.cleaner.io.max.bytes.per.second", 500, 20_000)
	maybe(1, "log.cleaner.delete.retention.ms", 2_000, 20_000)
}

func (w *cleanup) Setup(r *harness.Run, c *Clients) {
	r.AddCheck(w)
	if w.rng == nil {
		return
	}
	w.slow = r.Cluster != nil && w.rng.IntN(3) == 0
	if w.slow {
		w.slowCompactions(r)
	}
	topic := w.createTopic(r)
	if topic == nil {
		return
	}
	r.Ops += r.Ops / 2 // raise the run's operation budget, or the extra producer would use it up early
	e, group := r.Env(2 * time.Second)
	e.Pace = harness.LogUniform(w.rng, 20*time.Millisecond, 300*time.Millisecond)
	p := &client.Producer{Env: e, Topics: []*client.Topic{topic}, Version: 9, Acks: 1, Budget: 1 << 30, MaxRecords: 3, MaxValue: 400, Depth: 3}
	if w.rng.IntN(2) == 0 {
		p.Acks = -1
		p.Idempotent = true
	}
	c.Add(group, fmt.Sprintf("keyed-producer acks=%d", p.Acks), p.Run)
	if w.rng.IntN(2) == 0 {
		e, group := r.Env(2 * time.Second)
		c.Add(group, "policy-changer", func(t *task.T) { w.changePolicies(t, r, &e, topic) })
	}
}

// slowCompactions makes compactions last for seconds, as those of large logs do, and sometimes pauses a broker
// during one. The paused replica can fall behind its leader's log start offset or lose its leadership. Its log
// is then truncated before the compacted segment has replaced the original segments.
func (w *cleanup) slowCompactions(r *harness.Run) {
	paused := false
	after := func(d time.Duration, fn func()) { r.World.Sched.At(r.World.Now().Add(d), fn) }
	r.Observe(func(s *harness.Server, e event.Event) {
		if r.Stopping || e.Name() != "compaction-started" {
			return
		}
		s.Disk.HoldFor(simdisk.OpSync, 3*time.Second, func(path string) bool {
			producerState := strings.Contains(path, ".snapshot") || strings.Contains(path, ".producers")
			if !strings.Contains(path, "/"+keyedTopic+"-") || !strings.HasSuffix(path, ".cleaned") || producerState {
				return false
			}
			if !paused && strings.HasSuffix(path, ".log.cleaned") {
				paused = true
				d := harness.LogUniform(w.rng, 3*time.Second, 10*time.Second)
				after(0, s.Pause)
				after(d, s.Resume)
				after(d+2*time.Second, func() { paused = false })
			}
			return true
		})
	})
}

func (w *cleanup) createTopic(r *harness.Run) *client.Topic {
	rng := w.rng
	topic := &client.Topic{
		Name: keyedTopic, Partitions: 1 + rng.Int32N(2), Keys: int(w.draw(2, 40)), MaxBatchBytes: int(w.draw(1<<10, 4<<10)), Synced: r.Rec.OffsetsSynced,
	}
	policy := store.Policy{DeleteRetentionMs: w.draw(1, 10_000) - 1}
	maxLagMs := int64(math.MaxInt64)
	if rng.IntN(4) == 0 {
		policy.MinCompactionLagMs = w.draw(100, 3_000)
	}
	if rng.IntN(2) == 0 {
		maxLagMs = policy.MinCompactionLagMs + w.draw(200, 20_000)
	}
	configs := w.nextPolicy(topic, policy)
	set := func(name string, v any) { configs = append(configs, [2]string{name, fmt.Sprint(v)}) }
	set("delete.retention.ms", policy.DeleteRetentionMs)
	set("min.compaction.lag.ms", policy.MinCompactionLagMs)
	set("max.compaction.lag.ms", maxLagMs)
	set("min.cleanable.dirty.ratio", []string{"0", "0.1", "0.5"}[rng.IntN(3)])
	set("internal.segment.bytes", topic.MaxBatchBytes)
	set("index.interval.bytes", w.draw(64, 1024))
	set("segment.index.bytes", 4096)
	set("file.delete.delay.ms", w.draw(1, 10_000)-1)
	set("message.timestamp.after.max.ms", int64(1<<62))
	if !createShared(r, rng, topic, configs) {
		return nil
	}
	return topic
}

// createShared picks random replication settings for topic, and creates the topic for the run's ordinary
// producers and consumers to use.
func createShared(r *harness.Run, rng *rand.Rand, topic *client.Topic, configs [][2]string) bool {
	if r.Cluster != nil {
		topic.Replication = int16(min(3, len(r.BrokerNodes)))
		topic.MinInsync = 2
		if r.Settings["min.insync.replicas"] != "2" { // this run is allowed to lose data
			topic.MinInsync = min(1+rng.IntN(2), len(r.BrokerNodes))
			topic.Unclean = rng.IntN(2) == 0
			if r.Focus == successorFault { // so that a new leader accepts writes while it is alone in the ISR
				topic.MinInsync = 1
				topic.Unclean = rng.IntN(4) > 0
			}
		}
		configs = append(configs,
			[2]string{"min.insync.replicas", fmt.Sprint(topic.MinInsync)},
			[2]string{"unclean.leader.election.enable", fmt.Sprint(topic.Unclean)},
		)
	}
	r.TopicText = append(r.TopicText, fmt.Sprintf("%s*%d keys=%d %v", topic.Name, topic.Partitions, topic.Keys, configs))
	if !r.CreateTopic(topic, configs) {
		return false
	}
	for i := range topic.Partitions {
		r.Rec.Replicate(r.Rec.Log(topic.Name, topic.ID, i), topic.Replicated())
	}
	return true
}

// nextPolicy draws new cleanup.policy and retention values for x, and returns them as topic settings. It also
// appends x to w.watch.Policies, for the checks.
func (w *cleanup) nextPolicy(topic *client.Topic, x store.Policy) [][2]string {
	name := []string{"compact", "compact", "compact,delete", "delete"}[w.rng.IntN(4)]
	x.Compact = strings.Contains(name, "compact")
	x.Delete = strings.Contains(name, "delete")
	x.Exact = w.rng.IntN(2) == 0
	x.RetentionMs = w.draw(200, 60_000)
	x.RetentionBytes = w.draw(500, 20_000) - 500
	switch w.rng.IntN(3) {
	case 0:
		x.RetentionMs = -1
	case 1:
		x.RetentionBytes = -1
	}
	if w.slow {
		name = "compact,delete"
		x.Compact = true
		x.Delete = true
		x.RetentionMs = w.draw(1_000, 3_000)
	}
	w.watch.Policies[topic.Name] = append(w.watch.Policies[topic.Name], x)
	return [][2]string{
		{"cleanup.policy", name}, {"retention.exact.enable", fmt.Sprint(x.Exact)},
		{"retention.ms", fmt.Sprint(x.RetentionMs)}, {"retention.bytes", fmt.Sprint(x.RetentionBytes)},
	}
}

func (w *cleanup) changePolicies(t *task.T, r *harness.Run, e *client.Env, topic *client.Topic) {
	for t.Sleep(t.Now().Add(time.Duration(w.draw(500, 8_000))*time.Millisecond)) && !e.Enough() {
		policy := w.nextPolicy(topic, w.watch.Policies[topic.Name][0])
		if e.Configure(t, kmsg.ConfigResourceTypeTopic, topic.Name, policy...) == nil {
			r.World.Probe("cleanup-policy-changed")
		}

	}
}

func (w *cleanup) Check(r *harness.Run) {
	w.watch.NoteIdle()
	w.idleSince = map[int32]int64{}
	for _, s := range r.BrokerNodes {
		w.idleSince[s.ID] = s.UnixMilli()
	}
	if p := w.watch.Policies[keyedTopic]; len(p) == 1 && !p[0].Compact {
		r.World.Run(r.Aborted, time.Duration(r.Config.RetentionCheckMs)*time.Millisecond+time.Second)
	}
}

// Start implements harness.Check.
func (w *cleanup) Start(r *harness.Run) {
	w.watch = r.WatchCleanup()
	r.Observe(func(s *harness.Server, e event.Event) { w.watch.HandleEvent(s.Node, e) })
	r.OnFact(func(s *harness.Server, fact any) { w.watch.HandleFact(s.Node, fact) })
}

// Verify implements harness.Check.
func (w *cleanup) Verify(*harness.Run) { w.watch.Verify(w.idleSince) }
