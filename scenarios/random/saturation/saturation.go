// Package saturation is the random scenario of a cluster under sustained load. Producers write faster than the links
// between the brokers or a disk can carry, so the followers stay behind, by different amounts in different partitions.
// Meanwhile an operator restarts nodes or the whole cluster, and moves partitions. Some seeds also have faults.
//
// In the scenario "degraded", the same load runs on a cluster that has capacity to spare, until one node gets sick.
//
// The byte limits are scaled down, so that a run stays cheap: a link carries about 16 records a second.
//
//	producers.go  keeps the backlogs, and has the ledger
//	operator.go   does the planned work, and injects the faults
//	ailments.go   makes a node sick or absent
//	links.go      makes a link nearly dead, or fills it with one topic
//	throttle.go   adds replicas under a throttle
//	truth.go      samples the replicas' logs, and judges the ISR, readiness and the transfers by those samples
package saturation

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"seedlog/scenarios/check/answers"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/sim/simdisk"
	"seedlog/sim/simnet"
)

const (
	// recordBytes is about the size of a batch, which has one record.
	recordBytes = 2 << 10
	// recordTime is how long the slowest link or disk takes for one batch.
	recordTime     = time.Second / 16
	bytesPerSecond = recordBytes * int64(time.Second/recordTime)
	// distant is a round trip in which many small records can be under way at once.
	distant = 100 * time.Millisecond
)

// setup is what a seed draws besides the cluster's shape and its topics.
type setup struct {
	r         *harness.Run
	roundTrip time.Duration
	lagMax    time.Duration
	pipelined bool
	// responseRecords is how many records fit into one response to a follower.
	responseRecords int64
	// slowDisks is set if the disks are the bottleneck, and not the links.
	slowDisks bool
	faults    bool
	// ailment is set if the cluster is not saturated, but has a sick node.
	ailment    ailment
	leaderWait time.Duration // last.leader.wait.ms
}

// Run runs the scenario "saturation".
func Run(r *harness.Run) {
	rng := r.Rand("saturation")
	s := &setup{
		r: r, roundTrip: harness.LogUniform(rng, time.Millisecond, 40*time.Millisecond), lagMax: time.Duration(4+rng.IntN(5)) * time.Second,
		pipelined: rng.IntN(4) > 0, responseRecords: 1 + rng.Int64N(4), slowDisks: rng.IntN(4) == 0, faults: rng.IntN(3) == 0,
		leaderWait: time.Minute,
	}
	if s.pipelined && rng.IntN(4) == 0 {
		s.roundTrip = distant
	}
	s.run(rng)
}

// RunDegraded runs the scenario "degraded".
func RunDegraded(r *harness.Run) {
	rng := r.Rand("degraded")
	s := &setup{
		r: r, roundTrip: harness.LogUniform(rng, time.Millisecond, 10*time.Millisecond), lagMax: time.Duration(6+rng.IntN(5)) * time.Second,
		pipelined: rng.IntN(4) > 0, responseRecords: 1 + rng.Int64N(4),
		ailment: ailments[rng.IntN(len(ailments))], leaderWait: time.Duration(4+rng.IntN(15)) * time.Second,
	}
	switch s.ailment {
	case tricklingLink: // the settings have about the ratios of their defaults
		s.lagMax = 20 * time.Second
		s.responseRecords = 32
		r.Set("partial.failure.timeout.ms", "2000")
	case stopBesidePaused:
		if rng.IntN(2) == 0 { // a heartbeat can then outlast the outage
			r.Set("broker.session.timeout.ms", "45000")
		}
	case bulkLoad:
		s.lagMax = 20 * time.Second
		s.responseRecords = 16
	}
	s.run(rng)
}

func (s *setup) run(rng *rand.Rand) {
	r := s.r
	s.configure(rng)
	disks := new(diskSpeed)
	shape := harness.Shape{Nodes: 3 + rng.IntN(2), Voters: 3, Dynamic: rng.IntN(2) == 0, ELR: 1, Strict: true, Latency: disks}
	if s.ailment == stopBesidePaused && rng.IntN(3) > 0 { // the stop then also ends the quorum
		shape.Nodes = 3
	}
	// A limit on a link between two voters would also delay heartbeats. While a third one is stopped, it would stop the quorum.
	if rng.IntN(3) == 0 || slices.Contains([]ailment{slowFollower, overloadedFollower, tricklingLink, bulkLoad}, s.ailment) {
		shape.Controllers = 3
		shape.Nodes += shape.Controllers
	}
	r.UseBlackBox()
	answers.WatchWithoutLosses(r, ledger.New(r))
	if !r.StartCluster(shape) || !r.Require("every node is ready", time.Minute, r.BringUp) {
		return
	}
	r.JudgeExits()

	truth := newTruth(s)
	load := newLoad(truth, rng)
	operator := addOperator(load, rng)
	r.Description = fmt.Sprintf("round-trip=%v lag-max=%v pipelined=%v response-records=%d slow-disks=%v faults=%v ailment=%q; %s; %v",
		s.roundTrip, s.lagMax, s.pipelined, s.responseRecords, s.slowDisks, s.faults, s.ailment, r.Cluster.Text, r.TopicText)
	if !r.Verdict.OK() || !r.BlackBox.AwaitSteady() {
		r.CollectClientFailures()
		return
	}

	disks.slow = s.slowDisks
	if !s.slowDisks && s.ailment == "" {
		s.limitLinks(rng)
	}
	truth.watch()
	r.Ops *= 10 // the operator ends the run
	r.RunSafetyPhase(func() { load.StartWith(r.StartClient) }, func() bool { return operator.finished })

	disks.slow = false
	judged := r.BlackBox.HealAndAwait(load.Done) && r.Do("final reader", time.Minute, load.readAll)
	r.CollectClientFailures()
	if judged {
		r.Verdict.Merge(load.judge())
	}
}

// configure removes all noise from the world, and scales the brokers' limits down.
func (s *setup) configure(rng *rand.Rand) {
	r := s.r
	if s.ailment == throttledCopy {
		r.DrawManyCores()
	} else {
		r.DrawCores()
	}
	r.Heal()
	network := simnet.Calm()
	network.LatencyMinNs, network.LatencyMaxNs = int64(s.roundTrip*2/5), int64(s.roundTrip/2)
	network.Window = 2 * recordBytes // the connections of a link queue behind each other's windows
	if s.ailment == tricklingLink && rng.IntN(2) == 0 {
		network.Window = recordBytes / 2 // a probe then passes in time, although a full response does not
	}
	r.World.Net.SetConfig(network)

	set := func(name string, value int64) { r.Set(name, strconv.FormatInt(value, 10)) }
	set("replica.lag.time.max.ms", s.lagMax.Milliseconds())
	set("log.index.size.max.bytes", 4096)
	set("last.leader.wait.ms", s.leaderWait.Milliseconds())
	if !s.slowDisks && s.ailment == "" && rng.IntN(5) == 0 {
		// A full response takes longer than the timeout, as one of the default size does at 2.5 Mbit/s.
		s.responseRecords = 32
		set("replica.socket.timeout.ms", 1500)
	}

	if !s.pipelined {
		set("replica.fetch.max.in.flight", 1)
	}
	set("replica.fetch.response.max.bytes", s.window())
	if rng.IntN(4) == 0 {
		r.EnableSASL("PLAIN", "PLAIN")
	}
}

// window returns replica.fetch.response.max.bytes.
func (s *setup) window() int64 {
	if s.pipelined {
		return 8 * s.responseRecords * recordBytes // a pipelined response has an eighth of the limit
	}
	return s.responseRecords * recordBytes
}

// limitLinks gives each link between two brokers a bandwidth of its own, so that the followers of one leader differ.
func (s *setup) limitLinks(rng *rand.Rand) {
	for _, from := range s.r.BrokerNodes {
		for _, to := range s.r.BrokerNodes {
			if from != to {
				s.r.World.Net.Limit(from.Name, to.Name, bytesPerSecond*(8+rng.Int64N(3))/8)
			}
		}
	}
}

// responseTime is the longest that a full response takes. Two fetchers of a follower may share a link.
func (s *setup) responseTime() time.Duration {
	batch := recordTime
	if s.ailment != "" {
		batch *= slowdownMax
	}
	return time.Duration(2*s.responseRecords)*batch + s.roundTrip
}

func (s *setup) now() time.Duration { return time.Duration(s.r.World.Now()) }

// diskSpeed is the latency of all disks. A slow disk takes recordTime to write a batch.
type diskSpeed struct{ slow bool }

// Draw implements simdisk.Latency.
func (d *diskSpeed) Draw(op simdisk.Op, bytes int, r *rand.Rand) time.Duration {
	took := time.Duration(20+r.IntN(80)) * time.Microsecond
	if d.slow && op == simdisk.OpWrite {
		took += time.Duration(min(bytes, 8*recordBytes)) * recordTime / recordBytes // only the ballast file and recovery write more
	}
	return took
}
