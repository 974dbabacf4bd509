package random

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"seedlog/node/meta"
	"seedlog/scenarios/check/answers"
	"seedlog/scenarios/check/effort"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/apps"
	"seedlog/scenarios/client/libclient"
	"seedlog/scenarios/fault"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/workload"
	"seedlog/sim/sched"
)

// Contract runs client applications under random faults. It uses only faults that docs/durability.md
// guarantees the cluster to survive, and leaves the nodes' files alone.
func Contract(r *harness.Run) { contractRun{Run: r}.run() }

// Mistakes is like [Contract], but an operator also edits the files of stopped nodes, clones nodes, or lets two empty voters
// meet. A node may then refuse to go on, if it names the remedy. The operator applies that, and nothing may be lost.
func Mistakes(r *harness.Run) { contractRun{Run: r, mistakes: true}.run() }

// contractRun is a run of [Contract] or [Mistakes].
type contractRun struct {
	*harness.Run
	mistakes bool
}

func (c contractRun) planner() fault.Planner {
	if c.mistakes {
		return fault.NewMistakesPlan
	}
	return fault.NewContractPlan
}

// startCluster starts the nodes, with the checks that run beside those of the applications.
func (c contractRun) startCluster(sh harness.Shape) bool {
	c.UseBlackBox()
	if c.mistakes {
		c.BlackBox.ExpectMistakes()
	} else {
		l := ledger.New(c.Run)
		effort.Watch(c.Run, l)
		answers.WatchWithoutLosses(c.Run, l)
	}
	c.BeginSetup()
	return c.StartCluster(sh)
}

func (c contractRun) run() {
	r := c.Run
	rng := r.Rand("contract")
	spec, favorites := drawApps(rng)
	if r.Rand("no settings").IntN(8) == 0 {
		c.runWithoutSettings(rng, spec)
		return
	}
	drawContractSettings(r, rng)
	sh := drawDeployment(r, rng, &spec)
	if c.mistakes {
		// Without eligible leader replicas, no node may lose data.
		sh.ELR = 1
		sh.Levels[0].Level = max(sh.Levels[0].Level, meta.MetadataVersion40IV1)
	}
	dies := !c.mistakes && rng.IntN(8) == 0 // a dead node is the one loss that the contract allows
	spec.Calm = !c.mistakes && !dies && rng.IntN(12) == 0
	if spec.Calm {
		spec.Recreator, spec.Grower = false, false // Kafka returns errors for a partition that is just being created
		r.Heal()
	} else {
		spec.Grower = spec.Grower || dies // a new partition's logs can make it wait for the dead node
		instrument(r)
	}
	if !c.startCluster(sh) {
		return
	}
	var late *harness.Server
	lateRNG := r.Rand("late-voter")
	if c.mistakes && lateRNG.IntN(4) == 0 {
		late = fault.HoldBackVoter(r, lateRNG)
	}
	r.JudgeExits()
	a := apps.New(r, rng, spec)
	if !r.Verdict.OK() || r.Aborted() || (spec.Calm && !awaitCalm(r)) {
		r.CollectClientFailures()
		return
	}
	p := &fault.Plan{Run: r}
	if !spec.Calm {
		p = c.planner()(r, rng, favorites)
		if rng.IntN(3) == 0 {
			a.AddOperators(rng, r)
		}
	}
	r.Description += fmt.Sprintf("; %s; %s; %s; %s; %s dead-node=%v late-voter=%v",
		r.Cluster.Text, knobText(r), strings.Join(r.TopicText, ", "), &a.Clients, p, dies, late != nil)
	// Scale the duration by r.Ops, whose default is 500.
	end := r.World.Now().Add(harness.LogUniform(rng, 8*time.Second, 16*time.Second) * time.Duration(r.Ops) / 500)
	if spec.Transactions > 0 && p.Has("late-requests") {
		end = end.Add(fault.CoordinatorTimeout) // run long enough for a coordinator to resend a delayed marker, and for more transactions to follow
	}
	r.RunSafetyPhase(func() {
		switch {
		case dies:
			p.StartAfterDeath(rng)
		case late != nil:
			p.StartWithLateVoter(late, lateRNG)
		case !spec.Calm:
			p.Start()
		}
		a.StartWith(r.StartClient)
	}, func() bool { return r.World.Now() > end })
	judgeContract(r, a)
}

// runWithoutSettings runs the applications on one node or on three, whose files name only the nodes and their addresses. The topics
// get the default number of replicas. The usual timeouts are long, so the faults last longer too.
func (c contractRun) runWithoutSettings(rng *rand.Rand, spec apps.Spec) {
	r := c.Run
	r.NoSettings = true
	sh := drawContractShape(rng, 3)
	if !c.mistakes && rng.IntN(2) == 0 {
		sh.Nodes = 1
		sh.Voters = 1
		r.Set("transaction.state.log.replication.factor", "1") // as in a start without a file
		r.Set("transaction.state.log.min.isr", "1")
	} else {
		drawControllers(r, &sh, 3)
	}
	spec.ConsumerProtocol = rng.IntN(2) == 0
	instrument(r)
	replication := watchDefaultReplication(r)
	if !c.startCluster(sh) {
		return
	}

	r.JudgeExits()
	a := apps.New(r, rng, spec)
	if !r.Verdict.OK() || r.Aborted() {
		r.CollectClientFailures()
		return
	}
	p := fault.NewDefaultsPlan(r, rng, c.planner())
	r.Description += fmt.Sprintf("; %s; no settings; %s; %s; %s", r.Cluster.Text, strings.Join(r.TopicText, ", "), &a.Clients, p)
	end := r.World.Now().Add(harness.LogUniform(rng, 12*time.Second, 30*time.Second) * time.Duration(r.Ops) / 500)
	r.RunSafetyPhase(func() {
		p.Start()
		a.StartWith(r.StartClient)
	}, func() bool { return r.World.Now() > end })
	judgeContract(r, a)
	replication.judge()
}

// judgeContract heals the faults, lets the applications finish, and judges all that they have seen.
func judgeContract(r *harness.Run, a *apps.Apps) {
	a.Healed()
	judged := r.BlackBox.HealAndAwait(a.Done) && r.Do("final reader", finalReadWithin(r), a.ReadAll)
	r.CollectClientFailures()
	if judged {
		r.Verdict.Merge(a.Judge())
	}
}

// finalReadWithin allows more time for a remote log, because its knobs may make each batch a download of its own.
func finalReadWithin(r *harness.Run) time.Duration {
	if r.Tiers != nil {
		return 10 * time.Minute
	}
	return time.Minute
}

// awaitCalm waits until the new cluster has finished starting, and forbids elections from then on.
func awaitCalm(r *harness.Run) bool {
	r.World.Probe("run-without-faults")
	steady := r.BlackBox.AwaitSteady()
	r.World.Run(r.Aborted, time.Second)
	r.BlackBox.ForbidElections()
	return steady
}

// drawDeployment draws the nodes, their feature levels, log directories and object store, and adapts the applications
// to them.
func drawDeployment(r *harness.Run, rng *rand.Rand, spec *apps.Spec) harness.Shape {
	sh := drawContractShape(rng, 3+rng.IntN(3)/2)
	drawControllers(r, &sh, 4)
	version := meta.MetadataVersion40IV1 + int16(rng.IntN(meta.MetadataVersion44IV2-meta.MetadataVersion40IV1+1))
	txn := int16(2)
	group := int16(1)
	if rng.IntN(4) == 0 { // a cluster that began on an older release
		version = meta.MetadataVersion39IV0 + int16(rng.IntN(6))
		txn = int16(rng.IntN(3))
		group = int16(rng.IntN(2))
		if version < meta.MetadataVersion40IV1 || rng.IntN(3) == 0 {
			sh.ELR = 0
		}
	}
	sh.Levels = []meta.FeatureLevel{
		{Name: meta.MetadataVersionFeature, Level: version}, {Name: meta.TransactionVersionFeature, Level: txn}, {Name: meta.GroupVersionFeature, Level: group},
	}
	sh.Features = append(changeable(true),
		client.Feature{Name: meta.TransactionVersionFeature, Min: 2, Max: 2},
		client.Feature{Name: meta.GroupVersionFeature, Min: 1, Max: 1},
	)
	spec.Varied = true
	spec.Grower = rng.IntN(5) == 0
	spec.TxnProtocol1 = txn < 2
	spec.ConsumerProtocol = group > 0 && rng.IntN(2) == 0
	for _, limit := range []string{"", "min."} {
		r.Set("group.consumer."+limit+"session.timeout.ms", "2000")
		r.Set("group.consumer."+limit+"heartbeat.interval.ms", "500")
	}
	if rng.IntN(4) == 0 {
		r.Set("log.dirs", []string{"/data,/more", "/data,/more,/third"}[rng.IntN(2)])
	}
	if spec.Events && rng.IntN(5) == 0 {
		r.Tiers = &harness.Tiers{Rand: r.Rand("tiering")}
	}
	workload.ConfigureStore(r)
	return sh
}

func drawContractShape(rng *rand.Rand, nodes int) harness.Shape {
	return harness.Shape{Nodes: nodes, Voters: 3, Dynamic: rng.IntN(3) == 0, ELR: 1, Strict: true, Skew: func() sched.ClockParams {
		return sched.ClockParams{SkewMs: rng.Int64N(libclient.ClockSkew.Milliseconds())}
	}}
}

// drawApps chooses the applications at random. Most runs concentrate on one guarantee of docs/durability.md.
// favorites then names the faults most likely to break that guarantee.
func drawApps(rng *rand.Rand) (s apps.Spec, favorites []string) {
	coin := func() bool { return rng.IntN(2) == 0 }
	switch rng.IntN(8) {
	case 0:
		return apps.Spec{Events: true, Deleter: coin(), Producers: 2 + rng.IntN(2)},
			[]string{"removed-snapshots", "removed-folder", "empty-volume", "leader-flips"}
	case 1:
		return apps.Spec{Events: true, Deleter: true, Recreator: coin(), Producers: 2},
			[]string{"removed-derived-files", "removed-snapshots", "old-volume", "removed-segments"}
	case 2:
		return apps.Spec{Table: true, Producers: 1 + rng.IntN(2), Transactions: rng.IntN(3) / 2},
			[]string{"old-volume", "old-folder", "removed-segments"}
	case 3:
		return apps.Spec{Events: true, Table: coin(), Transactions: 2, Consumers: rng.IntN(2)},
			[]string{"late-requests", "txn-coordinator-failover"}
	case 4:
		return apps.Spec{Events: true, Deleter: rng.IntN(4) == 0, Producers: 3}, []string{"old-folder", "old-volume"}
	case 5:
		return apps.Spec{Events: true, Table: rng.IntN(4) == 0, Processors: 2 + rng.IntN(2)},
			[]string{"late-requests", "txn-coordinator-failover", "partition", "leader-flips"}
	}
	s = apps.Spec{
		Table: coin(), Deleter: coin(), Recreator: rng.IntN(4) == 0,
		Transactions: rng.IntN(3), Consumers: rng.IntN(3), Processors: rng.IntN(4) / 3 * 2,
	}
	s.Events = !s.Table || coin()
	s.Producers = max(1-s.Transactions, rng.IntN(4))
	return s, nil
}

// drawContractSettings shortens the brokers' timeouts and intervals, so that much happens in a short run.
func drawContractSettings(r *harness.Run, rng *rand.Rand) {
	for _, s := range []struct {
		name   string
		lo, hi int64
	}{
		{"min.insync.replicas", 2, 2},
		{"transaction.state.log.num.partitions", 1, 2},
		{"log.index.size.max.bytes", 1024, 1024},
		{"group.min.session.timeout.ms", 1000, 1000},
		{"broker.heartbeat.interval.ms", 200, 500},
		{"broker.session.timeout.ms", 1500, 3000},
		{"replica.lag.time.max.ms", 1000, 5000},
		{"replica.fetch.backoff.ms", 50, 500},
		{"replica.fetch.max.bytes", 300, 1 << 20},
		{"request.timeout.ms", 1000, 8000},
		{"controller.quorum.election.timeout.ms", 200, 1000},
		{"controller.quorum.fetch.timeout.ms", 1000, 2000},
		{"partial.failure.timeout.ms", 1000, 5000},
		{"metadata.log.max.record.bytes.between.snapshots", 1000, 1 << 20},
		{"add.partitions.to.txn.retry.backoff.max.ms", 100, 100},
		{"producer.id.expiration.check.interval.ms", 300, 5000},
		{"log.cleaner.backoff.ms", 150, 800},
		{"log.retention.check.interval.ms", 300, 10_000},
		{"log.background.sync.ms", 1000, 30_000},
		{"replica.high.watermark.checkpoint.interval.ms", 500, 5000},
	} {
		r.Set(s.name, strconv.FormatInt(harness.LogUniform(rng, s.lo, s.hi), 10))
	}
}
