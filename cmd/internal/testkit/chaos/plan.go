package chaos

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/cmd/internal/testkit/timeline"
)

// Kind is a kind of fault. Its text is a value of `seedlog dev --chaos-faults`.
type Kind string

// The kinds of faults.
const (
	Kills            Kind = "kills"
	LeaderMoves      Kind = "leader-moves"
	CoordinatorMoves Kind = "coordinator-moves"
	LostResponses    Kind = "lost-responses"
	Rebalances       Kind = "rebalances"
	Throttling       Kind = "throttling"
)

// Kinds returns all kinds.
func Kinds() []Kind {
	return []Kind{Kills, LeaderMoves, CoordinatorMoves, LostResponses, Rebalances, Throttling}
}

const (
	// DefaultInterval is the mean pause between two faults.
	DefaultInterval = 2 * time.Second
	intervalMin     = 10 * time.Millisecond
	intervalMax     = 24 * time.Hour
)

// Config chooses the faults.
type Config struct {
	Seed int
	// Kinds selects the faults. If it is empty, all kinds that the cluster tolerates are used.
	Kinds    []Kind
	Interval time.Duration
	// Timeline receives the faults, leader changes and findings. It may be nil.
	Timeline *timeline.Timeline
	// When holds each fault back until it returns true. It may be nil.
	When func() bool
	// AimAtWeakAcks begins with the kill of a leader to which a producer has sent records without acks=all.
	AimAtWeakAcks bool
	// Calm injects no fault. The Runner then only prints the lines of others.
	Calm bool
}

// Check validates the Config for a cluster with the given number of nodes.
func (c Config) Check(nodes int) error {
	if c.Interval < intervalMin || c.Interval > intervalMax {
		return fmt.Errorf("the interval between faults must be from %v to %v, not %v", intervalMin, intervalMax, c.Interval)
	}
	for _, k := range c.Kinds {
		if !slices.Contains(Kinds(), k) {
			return fmt.Errorf("unknown kind of fault %q; the kinds are %v", k, Kinds())
		}
		if nodes < k.nodesMin() {
			return fmt.Errorf("%s need at least %d nodes, and the cluster has %d", k, k.nodesMin(), nodes)
		}
	}
	return nil
}

func (k Kind) nodesMin() int {
	switch k {
	case Kills:
		return 3
	case LeaderMoves, CoordinatorMoves:
		return 2
	}
	return 1
}

// kinds splits the chosen kinds into those for which the cluster has enough nodes, and the rest.
func (c Config) kinds(nodes int) (used, omitted []Kind) {
	for _, k := range Kinds() {
		switch {
		case len(c.Kinds) > 0 && !slices.Contains(c.Kinds, k):
		case nodes < k.nodesMin():
			omitted = append(omitted, k)
		default:
			used = append(used, k)
		}
	}
	return used, omitted
}

// step is one fault of a plan. It does not depend on the cluster's state.
type step struct {
	kind  Kind
	pause time.Duration // before the fault
	// Two random numbers that choose among the possible targets, such as a partition and its new leader.
	first, second uint32
	// short and long are random durations. A kill isolates the node for step.short, and keeps it down for
	// step.long. Throttling delays each request by step.short, and lasts for step.long.
	short, long time.Duration
}

// plan is an endless sequence of steps. It uses every kind of fault once before it repeats any, so short runs
// see all kinds too.
type plan struct {
	rand     *rand.Rand
	interval time.Duration
	kinds    []Kind
	round    []Kind
}

func newPlan(c Config, kinds []Kind) *plan {
	return &plan{rand: rand.New(rand.NewPCG(uint64(c.Seed), 0)), interval: c.Interval, kinds: kinds}
}

func (p *plan) next() step {
	if len(p.round) == 0 {
		p.round = slices.Clone(p.kinds)
		p.rand.Shuffle(len(p.round), func(i, j int) { p.round[i], p.round[j] = p.round[j], p.round[i] })
	}
	s := step{
		kind: p.round[0], pause: p.between(p.interval/2, p.interval*3/2), first: p.rand.Uint32(), second: p.rand.Uint32(),
		short: p.between(100*time.Millisecond, 500*time.Millisecond), long: p.between(500*time.Millisecond, 3*time.Second),
	}
	p.round = p.round[1:]
	return s
}

func (p *plan) between(least, most time.Duration) time.Duration {
	return (least + time.Duration(p.rand.Int64N(int64(most-least)))).Round(time.Millisecond)
}

func pick[T any](choices []T, draw uint32) T { return choices[draw%uint32(len(choices))] }
