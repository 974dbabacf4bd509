// Package maintenance is the random scenario of an ordinary day. Nothing fails, and an operator does only planned work:
// rolling restarts, elections, reassignments, new topics and partitions, and the removal and addition of nodes.
//
// So the checks have no exemptions. No acknowledged record is lost, even with acks=1. Every operation of an application
// ends within its budget (budget.go, windows.go). A stopping broker disconnects no active client (redirects.go). Each partition spans
// as many zones as it can (zones.go), and a restarted broker gets its leaderships back (operator.go).
package maintenance

import (
	"fmt"
	"math/rand/v2"
	"strconv"
	"time"

	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/scenarios/check/answers"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/sim/simdisk"
	"seedlog/sim/simnet"
)

// day is what a seed draws besides the cluster's shape.
type day struct {
	r *harness.Run
	// roundTrip and diskCall are the longest that those take.
	roundTrip, diskCall time.Duration
	// stretched is set if long polls and periodic checks take far longer than any budget, so that an operation which
	// waits for one fails the run.
	stretched bool
	busy      bool
	// pipelined is false if the followers fetch as they do from Kafka and earlier releases.
	pipelined bool
	// detours is set if followers sometimes drop a pipelined response, and several transactional producers share one
	// connection between two brokers. Every operation then has the budget of a move.
	detours bool
	// zones has the zone of each broker if consumers read from the closest replica.
	zones []string
	// load is how much longer a coordinator takes to load its state than reading it would.
	load time.Duration
}

// longPoll is the length of the stretched long polls and heartbeat intervals.
const longPoll = 20 * time.Second

// Run runs the scenario.
func Run(r *harness.Run) {
	r.DrawCores()
	rng := r.Rand("maintenance")
	d := &day{
		r: r, roundTrip: harness.LogUniform(rng, 500*time.Microsecond, 80*time.Millisecond),
		diskCall:  harness.LogUniform(rng, 200*time.Microsecond, 5*time.Millisecond),
		stretched: rng.IntN(2) == 0, busy: rng.IntN(3) > 0, pipelined: rng.IntN(5) > 0,
	}
	shape := drawShape(rng, d)
	if rng.IntN(3) > 0 {
		d.zones = shape.Zones
	}
	d.configure(rng)
	r.UseBlackBox()
	l := ledger.New(r)
	answers.WatchWithoutLosses(r, l)
	stopwatch := newStopwatch(d, l)
	if !r.StartCluster(shape) {
		return
	}
	r.JudgeExits()
	watchZones(r)

	a := newApplications(stopwatch, rng)
	r.Description = fmt.Sprintf("round-trip=%v disk-call=%v stretched=%v busy=%v pipelined=%v detours=%v load=%v zones=%v; %s; %v; %s",
		d.roundTrip, d.diskCall, d.stretched, d.busy, d.pipelined, d.detours, d.load, shape.Zones, r.Cluster.Text, r.TopicText, &a.Clients)
	if !r.Verdict.OK() || !r.BlackBox.AwaitSteady() {
		r.CollectClientFailures()
		return
	}

	work := addOperators(a, rng)
	r.Ops *= 6 // the work ends the run, and takes longer than the usual faults
	r.RunSafetyPhase(func() { a.StartWith(r.StartClient) }, work.done)

	a.finish()
	judged := r.BlackBox.HealAndAwait(a.Done) && r.Do("final reader", time.Minute, a.readAll)
	r.CollectClientFailures()
	if judged {
		r.Verdict.Merge(a.judge())
	}
}

// drawShape draws three to six brokers in up to four zones of any sizes.
func drawShape(rng *rand.Rand, d *day) harness.Shape {
	shape := harness.Shape{Nodes: 3 + rng.IntN(4), Voters: 3, Dynamic: rng.IntN(2) == 0, ELR: 1, Strict: true, Latency: diskLatency(d.diskCall)}
	if zones := rng.IntN(5); zones > 0 {
		for i := range shape.Nodes {
			zone := i
			if i >= zones {
				zone = rng.IntN(zones)
			}
			shape.Zones = append(shape.Zones, "zone"+strconv.Itoa(zone))
		}
		rng.Shuffle(shape.Nodes, func(i, j int) { shape.Zones[i], shape.Zones[j] = shape.Zones[j], shape.Zones[i] })
	}

	if rng.IntN(5) == 0 {
		shape.Controllers = 1 + rng.IntN(3)
		shape.Nodes += shape.Controllers
	}
	return shape
}

// configure removes all noise from the world, and leaves the brokers at their default settings unless the day is stretched.
func (d *day) configure(rng *rand.Rand) {
	r := d.r
	r.Heal()
	network := simnet.Calm()
	network.LatencyMinNs, network.LatencyMaxNs = int64(d.roundTrip*2/5), int64(d.roundTrip/2)
	r.World.Net.SetConfig(network)

	if rng.IntN(3) == 0 {
		d.load = 200 * time.Millisecond
	}
	d.detours = d.pipelined && rng.IntN(4) == 0
	if d.detours {
		r.World.Sched.Hooks().Knob = oneTxnConnection
	}
	if d.load > 0 || d.detours {
		r.World.Sched.Hooks().Buggify = d.rarePaths(r.Rand("rare paths"))
	}

	r.Set("min.insync.replicas", "2")
	r.Set("transaction.state.log.num.partitions", "2")
	r.Set("log.index.size.max.bytes", "4096")
	if !d.pipelined {
		r.Set("replica.fetch.max.in.flight", "1")
	}
	if d.zones != nil {
		r.Set("replica.selector.class", config.RackAwareSelector)
	}
	if !d.stretched {
		return
	}

	ms := func(name string, length time.Duration) { r.Set(name, strconv.FormatInt(length.Milliseconds(), 10)) }
	ms("replica.fetch.wait.max.ms", longPoll)
	ms("replica.lag.time.max.ms", 6*longPoll)
	ms("replica.socket.timeout.ms", 3*longPoll)
	ms("replica.high.watermark.checkpoint.interval.ms", 3*longPoll)
	ms("broker.heartbeat.interval.ms", longPoll)
	ms("broker.session.timeout.ms", 4*longPoll)
	if rng.IntN(2) == 0 {
		ms("controller.quorum.fetch.timeout.ms", longPoll)
		ms("controller.quorum.request.timeout.ms", longPoll)
	}
}

// rarePaths returns the hook that makes the brokers take the day's rare paths.
func (d *day) rarePaths(rng *rand.Rand) func(name string) bool {
	return func(name string) bool {
		switch name {
		case "slow-coordinator-load":
			return d.load > 0
		case "pipelined-answer-dropped":
			return d.detours && rng.IntN(200) == 0
		}
		return false
	}
}

func oneTxnConnection(name string, least, usual int64) int64 {
	if name == "txn-connections" {
		return least
	}
	return usual
}

// diskLatency is a disk without outliers. A sync takes up to its value, and other calls up to a tenth of that.
type diskLatency time.Duration

// Draw implements simdisk.Latency.
func (l diskLatency) Draw(op simdisk.Op, _ int, r *rand.Rand) time.Duration {
	if op != simdisk.OpSync {
		l /= 10
	}
	return time.Duration(l/2) + time.Duration(r.Int64N(int64(l/2)))
}

func sleep(t *task.T, rng *rand.Rand, least, most time.Duration) bool {
	return t.Sleep(t.Now().Add(harness.LogUniform(rng, least, most)))
}
