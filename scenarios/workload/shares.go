package workload

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/queue"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/share/pause"
	"seedlog/node/share/sharefetch"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/shareclient"
	"seedlog/scenarios/harness"
)

const (
	shareStateTopic   = meta.ShareStateTopic
	deadLetterTopic   = "dlq.queue"
	deadLetterSetting = "errors.deadletterqueue.group.enable"
	// drainWithin is how long a single member may take to consume all remaining records after the faults have
	// ended.
	drainWithin = 2 * time.Minute
	// letterOverhead is an upper bound on the size of a batch with one dead letter that has no key and no value.
	letterOverhead = 340
)

// shares is a workload that runs a share group with a dead-letter topic, in one run out of five. The group
// consumes topics that other workloads write to, delete records from, compact and move to tiered storage.
type shares struct {
	rng          *rand.Rand // nil if the run has no share group
	group        shareclient.Group
	transactions *transactions
	losses       shareLosses
	// lateLetters is set if the dead-letter topic is not enabled until a broker has failed to write to it.
	lateLetters bool
	// letterBytes is the dead-letter topic's max.message.bytes. In half of the runs, many records exceed it.
	letterBytes int
	// After the faults, a single member consumes all remaining records. drainedFrom is the number of the trace
	// event at which it began.
	drainedFrom int64
}

func (w *shares) Configure(r *harness.Run) {
	rng := r.Rand("shares")
	if !r.Profile.Draws(rng, harness.Shares, 5) {
		return
	}
	w.rng = rng
	w.lateLetters = r.Rand("dead letters").IntN(3) > 0
	w.group = shareclient.Group{ID: "queue", History: queue.History{
		DeliveryLimit: int16(2 + rng.IntN(5)), MaxLocks: 100, LockDuration: time.Duration(1+rng.IntN(8)) * time.Second,
		ReadCommitted: rng.IntN(3) > 0, CopiesRecords: rng.IntN(2) == 0, Alive: map[int]int64{},
	}}
	w.letterBytes = 2 << 20
	if rng.IntN(2) == 0 {
		w.letterBytes = letterOverhead + int(harness.LogUniform[int64](rng, 1, 1000))
	}
	w.group.Now = func() queue.Moment {
		return queue.Moment{Event: int64(r.Rec.Stamp()), Time: time.Duration(r.World.Now())}
	}
	r.Set("group.share.min.record.lock.duration.ms", "1000")
	for _, prefix := range []string{"group.share.", "group.share.min."} {
		r.Set(prefix+"session.timeout.ms", "6000")
		r.Set(prefix+"heartbeat.interval.ms", "1000")
	}
	r.Set("group.share.initialize.retry.interval.ms", "1000")
	r.Set("share.coordinator.snapshot.update.records.per.snapshot", fmt.Sprint(harness.LogUniform[int64](rng, 1, 100)))
	r.Set("share.coordinator.state.topic.prune.interval.ms", fmt.Sprint(harness.LogUniform[int64](rng, 1000, 20_000)))
}

func (w *shares) Setup(r *harness.Run, c *Clients) {
	if w.rng == nil {
		return
	}
	w.chooseTopics(r)
	if len(w.group.Partitions) == 0 || !w.createTopics(r) || !w.configureGroup(r) {
		w.rng = nil
		return
	}
	r.AddCheck(w)
	w.losses.watch(r)
	if w.lateLetters {
		w.addOperator(r, c)
	}
	for range 2 + w.rng.IntN(3) {
		e, tasks := r.Env(harness.LogUniform(w.rng, time.Second, 8*time.Second))
		m := w.member(r, e)
		m.OnPoison = []shareclient.Reaction{shareclient.ReleaseRecord, shareclient.ReleaseRecord, shareclient.ReleasePoll, shareclient.Die}[w.rng.IntN(4)]
		c.Add(tasks, fmt.Sprintf("share-member trouble=1/%d poison=%s", m.TroubleOdds, m.OnPoison), m.Run)
	}
}

// addOperator adds a client that waits for a broker's "dead-letter-failed" event, pauses, and then enables the
// dead-letter topic.
func (w *shares) addOperator(r *harness.Run, c *Clients) {
	warned := false
	r.Observe(func(_ *harness.Server, e event.Event) { warned = warned || e.Name() == "dead-letter-failed" })
	e, tasks := r.Env(5 * time.Second)
	pause := harness.LogUniform(w.rng, 200*time.Millisecond, 3*time.Second)
	c.Add(tasks, fmt.Sprint("dead-letter operator pause=", pause), func(t *task.T) {
		for !e.Enough() {
			acts := warned
			if !t.Sleep(t.Now().Add(pause)) || (acts && enableDeadLetters(t, &e) == nil) {
				return
			}
		}
	})
}

func (w *shares) member(r *harness.Run, e client.Env) *shareclient.Member {
	return &shareclient.Member{
		Env: e, Group: &w.group, TroubleOdds: int(harness.LogUniform[int64](w.rng, 2, 40)), PoisonOdds: 53,
		Think: r.Pace(w.rng, 20*time.Millisecond, time.Second),
	}
}

func (w *shares) chooseTopics(r *harness.Run) {
	if logs := w.transactions.logs; w.transactions.rng != nil {
		w.group.Add(logs[0].Topic)
	}
	for _, i := range w.rng.Perm(len(r.Topics)) {
		if topic := r.Topics[i]; len(w.group.Partitions) == 0 || len(w.group.Partitions)+int(topic.Partitions) <= 5 {
			w.group.Add(topic)
		}
	}
}

// createTopics creates __share_group_state and the dead-letter topic. In most runs they are configured so that
// acknowledged records survive a power loss.
func (w *shares) createTopics(r *harness.Run) bool {
	replicas := int16(min(3, len(r.BrokerNodes)))
	configs := [][2]string{
		{"cleanup.policy", "delete"}, {"retention.ms", "-1"}, {"retention.bytes", "-1"}, {"min.insync.replicas", fmt.Sprint(min(replicas, 2))},
		{"unclean.leader.election.enable", "false"},
	}
	if w.rng.IntN(4) > 0 {
		configs = append(configs, [2]string{"flush.messages", "1"})
	}
	with := func(more ...[2]string) [][2]string { return slices.Concat(configs, more) }
	state := &client.Topic{Name: shareStateTopic, Partitions: 1 + w.rng.Int32N(2), Replication: replicas}
	return createPrivate(r, state, with([2]string{"internal.segment.bytes", fmt.Sprint(longestGroupBytes)})) &&
		createPrivate(r, &client.Topic{Name: deadLetterTopic, Partitions: 1, Replication: replicas}, with(
			[2]string{deadLetterSetting, strconv.FormatBool(!w.lateLetters)},
			[2]string{"internal.segment.bytes", "2097152"},
			[2]string{"max.message.bytes", fmt.Sprint(w.letterBytes)},
			[2]string{"message.timestamp.type", "LogAppendTime"}))
}

func (w *shares) configureGroup(r *harness.Run) bool {
	h := &w.group.History
	settings := [][2]string{
		{"share.auto.offset.reset", "earliest"}, {"share.delivery.count.limit", fmt.Sprint(h.DeliveryLimit)},
		{"share.partition.max.record.locks", fmt.Sprint(h.MaxLocks)}, {"share.record.lock.duration.ms", fmt.Sprint(h.LockDuration.Milliseconds())},
		{"errors.deadletterqueue.topic.name", deadLetterTopic}, {"errors.deadletterqueue.copy.record.enable", strconv.FormatBool(h.CopiesRecords)},
	}
	if h.ReadCommitted {
		settings = append(settings, [2]string{"share.isolation.level", "read_committed"})
	}
	eventually(r, checker.StepsSucceed, func(t *task.T, e *client.Env) error {
		return e.Configure(t, kmsg.ConfigResourceTypeGroupConfig, w.group.ID, settings...)
	})
	return r.Require("every node knows the share group's settings", time.Minute, func() bool {
		return !slices.ContainsFunc(r.BrokerNodes, func(s *harness.Server) bool {
			return s.Image() == nil || len(s.Image().Config(meta.GroupResource, w.group.ID)) == 0
		})
	})
}

func enableDeadLetters(t *task.T, e *client.Env) error {
	return e.Configure(t, kmsg.ConfigResourceTypeTopic, deadLetterTopic, [2]string{deadLetterSetting, "true"})
}

// Start implements harness.Check.
func (w *shares) Start(r *harness.Run) {
	w.watchPauses(r)
	r.OnFact(func(s *harness.Server, fact any) {
		got, ok := fact.(sharefetch.RecordsAcquired)
		if !ok || got.Group != w.group.ID {
			return
		}
		if p := w.group.Find(got.Topic, got.Partition); p != nil {
			p.Grants = append(p.Grants, &queue.Grant{
				Moment: w.group.Now(), Member: got.Member, Broker: s.Addr(), Epoch: got.LeaderEpoch, First: got.First, Last: got.Last, Count: got.Count,
			})
		}
	})
}

// watchPauses fills in the history's MissedPauses. A restarted broker has forgotten its pauses.
func (w *shares) watchPauses(r *harness.Run) {
	h := &w.group.History
	boots := map[*harness.Server]int{}
	for _, s := range r.BrokerNodes {
		boots[s] = s.Boots
	}
	r.OnFact(func(s *harness.Server, fact any) {
		now := time.Duration(r.World.Now())
		switch fact := fact.(type) {
		case pause.Missed:
			h.MissedPauses = append(h.MissedPauses, queue.MissedPause{Member: fact.ID, Time: now})
		case sharefetch.RecordsAcquired:
			if boots[s] != s.Boots {
				boots[s] = s.Boots
				h.MissedPauses = append(h.MissedPauses, queue.MissedPause{Time: now})
			}
		}
	})
}

func (w *shares) Check(r *harness.Run) {
	if w.rng == nil {
		return
	}
	if w.lateLetters {
		eventually(r, checker.Liveness, enableDeadLetters)
	}
	w.drainedFrom = int64(r.Rec.Now())
	r.Do("final share member", 5*drainWithin, func(t *task.T, e *client.Env) { w.member(r, *e).Drain(t, drainWithin) })
}
