package harness

import (
	"fmt"
	"slices"
	"time"

	"seedlog/sim/sched"
	"seedlog/sim/simnet"
)

// PartKind classifies the parts of a random run.
type PartKind string

// The kinds of parts.
const (
	// FaultPart is one injection, or a fault that repeats at a rate.
	FaultPart PartKind = "fault"
	// ClientPart is a client of a workload.
	ClientPart PartKind = "client"
	// TopicPart is a topic of the standard clients.
	TopicPart PartKind = "topic"
	// TimingPart varies timing without failing anything.
	TimingPart PartKind = "timing"
)

// Part is something that a seed chose and that a run can do without.
type Part struct {
	Kind PartKind `json:"kind"`
	Name string   `json:"name"`
	// From delays a client or a repeating fault. It counts from the start of the safety phase.
	From time.Duration `json:"from_ns,omitempty"`
	// Limit bounds a client's steps, a fault's repetitions or a topic's partitions. 0 is no limit.
	Limit int `json:"limit,omitempty"`
}

// Reduction restricts a random run to some of its parts.
type Reduction struct {
	Parts []Part `json:"parts"`
	// Length is the simulated duration of the safety phase.
	Length time.Duration `json:"length_ns"`
	// Variant, unless it is 0, selects another task schedule and other choices of the clients.
	Variant int `json:"variant,omitempty"`
	// Speedup, if it is above 1, makes injections and disk faults come that many times sooner.
	Speedup int64 `json:"speedup,omitempty"`
}

// Usage is what a part did in a run.
type Usage struct {
	Part
	// Count is what Limit bounds, and Last is when the part was last active.
	Count int
	Last  time.Duration
	// Ops is the number of a client's recorded operations, or else of its steps.
	Ops int
}

// Gate applies the run's reduction to one part and measures its usage.
type Gate struct {
	r       *Run
	usage   Usage
	removed bool
	count   func() int
	client  int
}

// Gate returns the gate of a part. The name must not depend on which other parts exist.
func (r *Run) Gate(kind PartKind, name string) *Gate {
	if g := r.gateByName[name]; g != nil {
		return g
	}
	g := &Gate{r: r, usage: Usage{Part: Part{Kind: kind, Name: name}}}
	if red := r.Options.Reduction; red != nil {
		i := slices.IndexFunc(red.Parts, func(p Part) bool { return p.Name == name })
		if g.removed = i < 0; !g.removed {
			g.usage.Part = red.Parts[i]
		}
	}
	if r.gateByName == nil {
		r.gateByName = make(map[string]*Gate)
	}
	r.gates, r.gateByName[name] = append(r.gates, g), g
	return g
}

// CountWith makes count the source of how often the part acted, for callers of Open.
func (g *Gate) CountWith(count func() int) *Gate {
	g.count = count
	return g
}

// Open reports whether the part may act now.
func (g *Gate) Open() bool {
	u, now := &g.usage, g.r.sinceSafetyStart()
	if g.count != nil {
		u.Count = g.count()
	}
	if g.removed || now < u.From || u.Limit > 0 && u.Count >= u.Limit {
		return false
	}
	u.Last = now
	return true
}

// Pass is Open for a part that then acts once.
func (g *Gate) Pass() bool {
	if !g.Open() {
		return false
	}
	g.usage.Count++
	return true
}

// Partitions returns how many of a topic's drawn partitions the run keeps. 0 removes the topic.
func (r *Run) Partitions(topic string, drawn int32) (kept int32) {
	for g := r.Gate(TopicPart, topic); kept < drawn && g.Pass(); {
		kept++
	}
	return kept
}

// StartClient calls start when the named client is due, and reports false if it never is.
func (r *Run) StartClient(name string, start func()) bool {
	switch g := r.Gate(ClientPart, name); {
	case g.removed:
		return false
	case g.usage.From > 0:
		r.World.Sched.At(r.World.Now().Add(g.usage.From), start)
	default:
		start()
	}
	return true
}

// enough returns a client's Env.Enough. Each call is a step of a workload's client.
func (r *Run) enough(name string, id int) func() bool {
	return func() bool {
		g := r.gateByName[name]
		if g != nil {
			g.client = id
		}
		return r.Stopping || g != nil && !g.Pass()
	}
}

// FaultSpeedup is what the intervals between faults are divided by.
func (r *Run) FaultSpeedup() int64 {
	if red := r.Options.Reduction; red != nil {
		return max(1, red.Speedup)
	}
	return 1
}

// variant returns the name of a random stream in the run's variant.
func (r *Run) variant(stream string) string {
	if red := r.Options.Reduction; red != nil && red.Variant != 0 {
		return fmt.Sprintf("%s/%d", stream, red.Variant)
	}
	return stream
}

// RunSafetyPhase calls start, and then runs until the clients have done enough.
func (r *Run) RunSafetyPhase(start func(), clientsDone func() bool) {
	r.World.Phase("safety")
	r.safetyStart = r.World.Now()
	start()
	// A cluster that is mostly down or retrying does little that is new, so simulated time and the
	// number of events end the phase, too.
	lastEvent := r.World.Trace.Count() + 400*uint64(max(r.Ops, 500))
	red, limit := r.Options.Reduction, max(20*time.Second, time.Duration(r.Ops)*40*time.Millisecond)
	if red != nil {
		limit = red.Length
	}
	r.World.Run(func() bool {
		if red != nil {
			r.World.Net.SetConfig(r.network())
		}
		return r.Rec.Ops() >= r.Ops || red == nil && (clientsDone() || r.World.Trace.Count() > lastEvent) || r.Aborted()
	}, limit)
	r.safetyLength = r.sinceSafetyStart()
}

func (r *Run) sinceSafetyStart() time.Duration {
	if r.safetyStart == 0 {
		return 0
	}
	return r.World.Now().Sub(r.safetyStart)
}

// reduceNoise applies the reduction to the scheduler's and the network's drawn configurations.
func (r *Run) reduceNoise(sc sched.Config, drawn simnet.Config) (sched.Config, simnet.Config) {
	if sc.HoldEvery > 0 && !r.Gate(TimingPart, "held-tasks").Pass() {
		sc.HoldEvery = 0
	}
	if drawn.SplitEvery > 0 && !r.Gate(TimingPart, "split-writes").Pass() {
		drawn.SplitEvery = 0
	}
	if red := r.Options.Reduction; red != nil {
		sc.StepMaxNs += int64(red.Variant)
	}
	rate := func(f simnet.Fault, every int) func() int {
		g := r.Gate(FaultPart, f.String()).CountWith(func() int {
			if every == 0 || r.World == nil {
				return 0
			}
			return int(r.World.Net.Count(f).Fired)
		})
		return func() int {
			if !g.Open() {
				return 0
			}
			return every
		}
	}
	tail, loss, reset := rate(simnet.Tail, drawn.TailEvery), rate(simnet.Loss, drawn.LossEvery), rate(simnet.Reset, drawn.ResetEvery)
	r.network = func() simnet.Config {
		nc := drawn
		nc.TailEvery, nc.LossEvery, nc.ResetEvery = tail(), loss(), reset()
		return nc
	}
	return sc, r.network()
}

// usage lists the parts that took part in the run.
func (r *Run) usage() (parts []Usage) {
	ops := r.Rec.OpsByClient()
	for _, g := range r.gates {
		u := g.usage
		if g.count != nil {
			u.Count = g.count()
		}
		if u.Kind == ClientPart {
			if u.Ops += ops[g.client]; u.Ops == 0 {
				u.Ops = u.Count
			}
		}
		if !g.removed && (u.Count > 0 || u.Kind == ClientPart) {
			parts = append(parts, u)
		}
	}
	return parts
}
