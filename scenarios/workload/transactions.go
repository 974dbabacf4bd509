package workload

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"seedlog/checker"
	"seedlog/checker/store"
	"seedlog/checker/transaction"
	"seedlog/clock/task"
	"seedlog/node/coord"
	"seedlog/node/meta"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/txnclient"
	"seedlog/scenarios/harness"
)

// transactions runs consume-transform-produce loops of both protocol versions, with zombies and
// read_committed consumers, in a third of the runs.
type transactions struct {
	rng     *rand.Rand // nil if the run has no transactions
	history transaction.History
	// `logs` holds the partitions of a topic that keeps all records, `tables` those of a compacted topic, and
	// `states` those of __transaction_state.
	logs, tables, states []txnclient.Partition
	pipelines            []*txnclient.Producer // one producer per transactional id
	producers            []*txnclient.Producer // also the zombies
	// stuck is set if no transaction could commit after the faults were healed.
	stuck bool
	// pending is what the final reader was still waiting for when its time ran out.
	pending string
	// blocked has one entry for each check that a hanging transaction prevented. A compacted partition adds one
	// per key.
	blocked []checker.Check
}

func (w *transactions) Configure(r *harness.Run) {
	rng := r.Rand("transactions")
	if !r.Profile.Draws(rng, harness.Transactions, 3) {
		return
	}
	w.rng = rng
	if rng.IntN(2) == 0 {
		r.Focus = "txn-coordinator-failover"
	} else if rng.IntN(3) == 0 {
		r.Focus = "lost-derived-files"
	}
	if rng.IntN(2) == 0 {
		r.BuggifyOdds = map[string]int{"txn-slow-verification": 2 + rng.IntN(3)}
	}
	r.Set("add.partitions.to.txn.retry.backoff.max.ms", w.draw(1, 1000))
	if rng.IntN(4) == 0 {
		r.Set("transactional.id.expiration.ms", w.draw(200, 20_000))
	}
	if r.Settings["log.cleaner.backoff.ms"] == "" {
		r.Set("log.cleaner.backoff.ms", w.draw(200, 3000))
	}
	if rng.IntN(3) == 0 { // in a third of these runs, sync every write, so that acknowledged records must survive a power loss
		r.Set("log.flush.interval.messages", "1")
		r.Rec.OffsetsSynced = true
	}
}

func (w *transactions) draw(lo, hi int64) string {
	return strconv.FormatInt(harness.LogUniform(w.rng, lo, hi), 10)
}

func (w *transactions) Setup(r *harness.Run, c *Clients) {
	if w.rng == nil {
		return
	}
	w.logs = w.createTopic(r, "txn-log", "delete")
	w.tables = w.createTopic(r, "txn-table", "compact")
	w.states = w.createTopic(r, coord.TxnTopic, "compact")
	if w.logs == nil || w.tables == nil || w.states == nil {
		w.rng = nil
		return
	}
	r.AddCheck(w)
	for i := range 1 + w.rng.IntN(3) {
		id := fmt.Sprintf("pipeline%d", i)
		input := w.logs[i%len(w.logs)]
		p, group, text := w.producer(r, id, input)
		w.pipelines = append(w.pipelines, p)
		c.Add(group, text, p.Run)
		if w.rng.IntN(3) == 0 {
			zombie, group, text := w.producer(r, id, input)
			c.Add(group, text, zombie.Run)
		}
	}
	if w.rng.IntN(3) == 0 {
		p, group, text := w.producer(r, "exhausted", w.logs[0])
		c.Add(group, text, func(t *task.T) {
			if p.RunNearExhaustion(t, w.states[0].Topic) {
				w.pipelines = append(w.pipelines, p)
			}
		})
	}
	for _, partitions := range [][]txnclient.Partition{w.logs, w.tables} {
		consumer, group := w.client(r)
		c.Add(group, "committed-reader", func(t *task.T) { consumer.Consume(t, partitions) })
	}
	if r.Cluster != nil && w.rng.IntN(3) == 0 {
		c.addFeatureChanger(r, "transaction-version", 1+w.rng.IntN(8), time.Second, client.Feature{Name: meta.TransactionVersionFeature, Max: 2})
	}
}

// createTopic creates a topic with small segments that only this workload uses.
func (w *transactions) createTopic(r *harness.Run, name, policy string) (partitions []txnclient.Partition) {
	topic := &client.Topic{Name: name, Partitions: 1 + w.rng.Int32N(3), Replication: int16(min(3, len(r.BrokerNodes)))}
	configs := [][2]string{
		{"cleanup.policy", policy}, {"retention.ms", "-1"}, {"retention.bytes", "-1"},
		{"min.insync.replicas", strconv.Itoa(min(int(topic.Replication), 2+w.rng.IntN(8)/7))},
		{"internal.segment.bytes", w.draw(512, 8192)},
		{"min.cleanable.dirty.ratio", "0.1"}, {"message.timestamp.after.max.ms", strconv.FormatInt(1<<62, 10)},
	}
	if r.Cluster == nil { // expire markers early only on a single broker: in a cluster, a replica that was down could miss one
		configs = append(configs, [2]string{"delete.retention.ms", w.draw(100, 100_000)})
	}
	if policy == "delete" && r.Tiers != nil {
		configs = append(configs, r.TieredSettings()...)
		// Without min.insync.replicas=2 the run may lose data anyway, so it can also test unclean elections.
		if r.Cluster != nil && r.Settings["min.insync.replicas"] != "2" {
			configs = append(configs, [2]string{"unclean.leader.election.enable", "true"})
		}
	}
	r.Do("create "+name, 5*time.Minute, func(t *task.T, e *client.Env) {
		if err := client.Create(t, e, topic, configs); err != nil {
			r.Failf(checker.StepsSucceed, name, "%v", err)
			return
		}
		for i := range topic.Partitions {
			partitions = append(partitions, txnclient.Partition{Topic: topic, Index: i})
		}
	})
	return partitions
}

func (w *transactions) client(r *harness.Run) (*txnclient.Client, *task.Group) {
	e, group := r.Env(harness.LogUniform(w.rng, 300*time.Millisecond, 5*time.Second))
	e.Pace = r.Pace(w.rng, 2*time.Millisecond, 300*time.Millisecond)
	return txnclient.New(e, &w.history), group
}

func (w *transactions) producer(r *harness.Run, id string, input txnclient.Partition) (p *txnclient.Producer, group *task.Group, text string) {
	odds := func() int { return w.rng.IntN(2) * int(harness.LogUniform[int64](w.rng, 3, 24)) }
	p = &txnclient.Producer{
		TxnID: id, V2: w.rng.IntN(2) == 0, Timeout: harness.LogUniform(w.rng, 200*time.Millisecond, 5*time.Second), Txns: r.Ops / 10,
		Input: input, Logs: w.logs, Tables: w.tables, StallOdds: odds(), DuplicateOdds: odds(), CancelOdds: int(harness.LogUniform[int64](w.rng, 3, 48)),
		RepeatOdds: w.rng.IntN(5), Probe: r.World.Probe,
	}
	p.Client, group = w.client(r)
	p.RediscoverOdds = w.rng.IntN(4)
	w.producers = append(w.producers, p)
	return p, group, fmt.Sprintf("transactional %s v2=%v timeout=%v", id, p.V2, p.Timeout.Round(time.Millisecond))
}

// Start implements harness.Check.
func (w *transactions) Start(r *harness.Run) {
	w.history.Clock = func() int64 { return int64(r.Rec.Stamp()) }
	w.history.LogLosses = r.LossesOf
	w.history.CoordinatorLosses = func(id string) (state, offsets checker.Losses) { return r.TxnLosses(id), r.GroupLosses(id) }
	w.history.OffsetsCut = func(group string) bool { return r.Rec.GroupCut != nil && r.Rec.GroupCut(group) }
	r.BeforeLoss(func(logs map[string]*store.Partition) {
		found := w.history.CheckBeforeLoss(logsAmong(logs, w.logs), logsAmong(logs, w.tables))
		r.Verdict.Merge(checker.Verdict{Violations: found})
	})
}
