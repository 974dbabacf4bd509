package workload

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/remote"
	"seedlog/checker/store"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/model"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
)

// tiers is the workload for runs with tiered storage. In those runs, the other workloads' topics are tiered
// and have unlimited retention. This workload adds two more topics. The first, which the standard clients also
// use, has expiring records, and its tiering is switched off and on. The second is deleted and created again.
type tiers struct {
	cleanup *cleanup
	r       *harness.Run
	// foreign are objects in the store that belong to another program. The brokers must leave them alone.
	foreign []string
}

const (
	expiringTopic  = "expiring"
	successorFault = "stale-successor"
)

// Tiered returns new instances of the workloads for a run that tests only tiered storage.
func Tiered() []Workload {
	cleanups := new(cleanup)
	tiered := &tiers{cleanup: cleanups}
	return []Workload{
		cleanups, tiered, setupOnly(drawTimestamps), new(replay), setupOnly(drawStandard), recordBackup{},
		checkOnly(tiered.checkWhenIdle), checkOnly(requireNothingStuck),
	}
}

func (w *tiers) draw(lo, hi int64) int64 { return harness.LogUniform(w.r.Tiers.Rand, lo, hi) }

func (w *tiers) Configure(r *harness.Run) {
	w.r = r
	if r.Tiers == nil {
		return
	}
	rng := r.Tiers.Rand
	maybe := func(odds int, name string, lo, hi int64) {
		if v := w.draw(lo, hi); rng.IntN(odds) == 0 {
			r.Set(name, fmt.Sprint(v))
		}
	}
	r.Set("remote.log.storage.system.enable", "true")
	r.Set("follower.fetch.last.tiered.offset.enable", fmt.Sprint(rng.IntN(2) == 0))
	maybe(1, "log.retention.check.interval.ms", 200, 1_500)
	maybe(1, "remote.log.manager.task.interval.ms", 100, 1_500)
	maybe(1, "remote.log.manager.task.retry.backoff.ms", 20, 500)
	maybe(1, "remote.log.manager.task.retry.backoff.max.ms", 500, 3_000)
	maybe(1, "remote.log.sweep.interval.ms", 2_000, 6_000)
	maybe(1, "remote.storage.backup.interval.ms", 2_000, 20_000)
	maybe(2, "remote.fetch.max.wait.ms", 10, 500)
	maybe(2, "remote.list.offsets.request.timeout.ms", 100, 5_000)
	maybe(3, "remote.log.index.file.cache.total.size.bytes", 1<<10, 64<<10)
	maybe(3, "remote.log.manager.copier.thread.pool.size", 1, 3)
	maybe(3, "remote.log.reader.threads", 1, 3)
	maybe(4, "remote.log.reader.max.pending.tasks", 1, 4)
	maybe(6, "remote.log.manager.copy.max.bytes.per.second", 20_000, 200_000)
	maybe(6, "remote.log.manager.fetch.max.bytes.per.second", 50_000, 500_000)
	if r.Tiers.Alone { // use short broker sessions, because this run's faults last for several session timeouts
		maybe(1, "broker.heartbeat.interval.ms", 100, 200)
		maybe(1, "broker.session.timeout.ms", 600, 1_200)
	}
	if rng.IntN(2) == 0 {
		r.World.Store.Config.PageSize = int(w.draw(4, 64))
	}
	r.World.Store.Config.MaxLatency = time.Duration(w.draw(2, 50)) * time.Millisecond
}

func (w *tiers) Setup(r *harness.Run, c *Clients) {
	if r.Tiers == nil {
		return
	}
	rng := r.Tiers.Rand
	if rng.IntN(3) == 0 {
		odds := map[string]int{"upload-postponed": 2}
		maps.Copy(odds, r.BuggifyOdds)
		r.BuggifyOdds = odds
	}
	if r.Tiers.Alone && r.Cluster != nil {
		r.Focus = successorFault
	}
	if rng.IntN(3) > 0 || r.Tiers.Alone {
		w.addExpiring(c)
	}
	topics := slices.DeleteFunc(slices.Clone(r.Topics), func(t *client.Topic) bool { return !r.IsTiered(t.Name) })
	if len(topics) == 0 {
		return
	}
	addModelClient(r, c, "tier-model", func(m *model.Client) { m.CheckTiers(topics) })
	if rng.IntN(3) == 0 {
		settings := [][2]string{{"remote.storage.enable", "true"}, {"local.retention.bytes", "0"}}
		addModelClient(r, c, "tiered-recreator", func(m *model.Client) { m.CheckRecreation("recreated-tiered", settings...) })
	}
	r.Observe(w.addForeign)
}

// addForeign puts objects that belong to another program next to a partition's objects in the store. It acts
// only after the first segment upload, so that these objects cannot interfere when the cluster claims its key
// prefix.
func (w *tiers) addForeign(_ *harness.Server, e event.Event) {
	if w.foreign != nil || e.Name() != "segment-uploaded" {
		return
	}
	if keys := w.r.World.Store.Keys(remote.Root); len(keys) > 0 {
		folder := oracle.Parent(keys[0])
		w.foreign = []string{remote.Root + "notes", folder + "/notes.log", folder + "/manifest.bak"}
	}
	for _, key := range w.foreign {
		w.r.World.Store.Set(key, []byte(key))
	}
}

// addExpiring adds the topic named "expiring", whose retention also deletes remote segments. It also adds a
// producer for that topic, and sometimes a client that switches the topic's tiering off and on.
func (w *tiers) addExpiring(c *Clients) {
	r := w.r
	rng := w.r.Tiers.Rand
	topic := &client.Topic{Name: expiringTopic, Partitions: 1 + rng.Int32N(2), MaxBatchBytes: int(w.draw(1<<10, 4<<10)), Synced: r.Rec.OffsetsSynced}
	policy := store.Policy{Delete: true, RetentionMs: -1, RetentionBytes: -1}
	localMs := w.draw(50, 2_000)
	localBytes := w.draw(256, 2<<10) - 256
	by := rng.IntN(4)
	if by&1 != 0 {
		policy.RetentionMs = localMs + w.draw(500, 10_000)
	}
	if by&2 != 0 {
		policy.RetentionBytes = localBytes + w.draw(1<<10, 16<<10)
	}
	w.cleanup.watch.Policies[topic.Name] = []store.Policy{policy}
	enable := [][2]string{
		{"remote.storage.enable", "true"}, {"remote.log.copy.disable", "false"},
		{"local.retention.ms", fmt.Sprint(localMs)}, {"local.retention.bytes", fmt.Sprint(localBytes)},
	}
	configs := slices.Clone(enable)
	set := func(name string, v any) { configs = append(configs, [2]string{name, fmt.Sprint(v)}) }
	set("retention.ms", policy.RetentionMs)
	set("retention.bytes", policy.RetentionBytes)
	set("internal.segment.bytes", topic.MaxBatchBytes)
	set("segment.index.bytes", 4096)
	set("message.timestamp.after.max.ms", int64(1<<62))
	if !createShared(r, rng, topic, configs) {
		return
	}
	r.Ops += r.Ops / 2 // the run ends after r.Ops operations, and the extra producer uses up some of them
	if r.Focus == successorFault {
		r.Ops *= 2
	}
	e, group := r.Env(2 * time.Second)
	e.Pace = harness.LogUniform(rng, 20*time.Millisecond, 300*time.Millisecond)
	p := &client.Producer{
		Env: e, Topics: []*client.Topic{topic}, Version: 9, Acks: -1, Idempotent: true,
		Budget: 1 << 30, MaxRecords: 3, MaxValue: 400, Depth: 3,
	}
	c.Add(group, "expiring-producer", p.Run)
	if rng.IntN(2) == 0 && r.Focus != successorFault {
		e, group := r.Env(2 * time.Second)
		c.Add(group, "tiering-switcher", func(t *task.T) { switchTiering(t, r, &e, enable) })
	}
}

// switchTiering repeatedly switches the tiering of the topic "expiring" off and on again. It picks at random
// between the two ways of KIP-950: stopping uploads, or disabling tiering and deleting the remote segments.
// Tiering is left enabled at the end.
func switchTiering(t *task.T, r *harness.Run, e *client.Env, enable [][2]string) {
	keepLocal := [][2]string{{"local.retention.ms", "-2"}, {"local.retention.bytes", "-2"}}
	alter := func(probe string, settings [][2]string) {
		if e.Configure(t, kmsg.ConfigResourceTypeTopic, expiringTopic, settings...) == nil {
			r.World.Probe(probe)
		}
	}
	pause := func(least, most time.Duration) bool {
		return t.Sleep(t.Now().Add(harness.LogUniform(e.Rand, least, most))) && !e.Enough()
	}
	for pause(time.Second, 4*time.Second) {
		if e.Rand.IntN(2) == 0 { // keep uploaded segments on disk for a while, so that some are in both tiers
			alter("local-retention-lifted", keepLocal)
			pause(500*time.Millisecond, 3*time.Second)
		}
		if e.Rand.IntN(4) == 0 {
			alter("uploads-disabled", append(slices.Clone(keepLocal), [2]string{"remote.log.copy.disable", "true"}))
		} else {
			alter("tiering-disabled", [][2]string{{"remote.storage.enable", "false"}, {"remote.log.delete.on.disable", "true"}})
		}
		pause(time.Millisecond, 2*time.Second)
		alter("tiering-enabled-again", enable)
	}
}
