// Package copies is a random scenario in which replicas are copied to other brokers and log directories, under throttles.
//
// Among random faults, a copy may be slow for many reasons, and it usually ends before anything can interrupt it. Here
// nothing happens but the scenario's own steps, and a throttle is so low that a copy cannot finish. So the scenario knows
// which replicas must have caught up, which must not, and where each folder must be.
package copies

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
	"seedlog/sim/sched"
	"seedlog/sim/simnet"
)

const (
	// backlog is the number of batches to copy. Each has about 90 bytes, and takes a fetch of its own.
	backlog = 40
	// low allows a batch or two in the ten seconds over which a rate is measured. high never limits a run.
	low, high = "10", "100000000"
	// ample is many times what a copy takes without a throttle.
	ample = 3 * time.Second
)

// round is one topic's life.
type round struct {
	*script.Script
	rng     *rand.Rand
	brokers []int32 // in a random order; the first leads the topic
	topic   *client.Topic
	end     int64
}

// Run runs the scenario.
func Run(r *harness.Run) {
	r.DrawCores()
	rng := r.Rand("copies")
	r.World.Sched.SetConfig(sched.Calm())
	r.World.Net.SetConfig(simnet.Calm())
	r.Set("log.dirs", strings.Join(script.ThreeDirs, ","))
	r.Set("log.index.size.max.bytes", "4096")
	r.Set("replica.lag.time.max.ms", "30000")
	r.Set("replica.fetch.max.bytes", "100")
	if rng.IntN(3) == 0 {
		r.Set("replica.fetch.max.in.flight", "1")
	}

	script.Cluster(r, harness.Shape{Nodes: 5, Voters: 1, Controllers: 1, ELR: 1}, func(s *script.Script) {
		for i := 0; i < 3; i++ {
			x := &round{Script: s, rng: rng}
			for _, b := range rng.Perm(4) {
				x.brokers = append(x.brokers, int32(b+1))
			}
			pick(rng, x.reassign, x.moveFolder)(fmt.Sprint("t", i))
		}
	})
}

func pick[V any](rng *rand.Rand, from ...V) V { return from[rng.IntN(len(from))] }

// write commits n batches. That also shows that no throttle applies to the replicas in the ISR.
func (x *round) write(n int) {
	x.AwaitLeader(x.topic, x.brokers...)
	x.Produce(x.Partition(x.topic).Leader, x.topic, -1, n, nil)
	x.end += int64(n)
}

// set changes a setting of one broker.
func (x *round) set(id int32, name, value string) {
	x.NoteFault(x.Node(id).Name, "%s=%s", name, value)
	x.ClientAt(id, "alter", func(c *script.Client) {
		c.Alter(kmsg.ConfigResourceTypeBroker, fmt.Sprint(id), [2]string{name, value})
	})
}
