package sched

import (
	"fmt"
	"math/rand/v2"
	"time"
)

// PolicyKind describes how the next task is picked.
type PolicyKind uint8

const (
	// Random picks any runnable task.
	Random PolicyKind = iota
	// Priorities gives tasks random priorities and runs the highest. At a few random steps it demotes the running
	// task (probabilistic concurrency testing, Burckhardt et al.). One step in 64 picks at random, so that no task
	// starves.
	Priorities
	// Starve picks a victim task, which rarely runs unless it is the only runnable one. The victim changes from
	// time to time.
	Starve
)

func (k PolicyKind) String() string {
	return [...]string{"random", "priorities", "starve"}[k]
}

// Config configures a scheduler. HoldEvery, SpuriousEvery and YieldEvery are "one in n" rates, for which zero
// means never.
type Config struct {
	Policy PolicyKind
	// Each step, in which one task runs until it waits or yields, takes at least StepMinNs and less than StepMaxNs
	// simulated nanoseconds.
	StepMinNs, StepMaxNs int64
	// One in HoldEvery tasks that become runnable is delayed. The delay is heavy-tailed, from a few microseconds
	// to HoldMaxNs.
	HoldEvery int
	HoldMaxNs int64
	// One in SpuriousEvery calls of Park ends with a spurious wake-up.
	SpuriousEvery int
	// One in YieldEvery calls of Mutex.Lock or Explore yields to other tasks, if no lock is held.
	YieldEvery int
	// ChangeEvery is the mean number of steps between two demotions (Priorities) or changes of the victim
	// (Starve).
	ChangeEvery int
	// EpochMs is the wall clock, in milliseconds since 1970, when simulated time is zero.
	EpochMs int64
	// LivelockSteps limits the number of consecutive steps in which no [Callback] fires. Exceeding it fails the
	// run, which catches tasks that only wake each other. Once [Scheduler.Progress] has been called,
	// 4*LivelockSteps steps without another call of Progress also fail the run, which catches livelocks that
	// involve the network.
	LivelockSteps int64
}

// Calm returns a configuration that picks tasks at random, but never delays them or wakes them spuriously. A
// run uses it after the faults, while it checks liveness.
func Calm() Config {
	return Config{
		StepMinNs: 200, StepMaxNs: 2_000,
		ChangeEvery:   1_000,
		EpochMs:       1_700_000_000_000,
		LivelockSteps: 500_000,
	}
}

// DrawConfig returns a random configuration. Each disturbance (delays, spurious wake-ups, yields) is sometimes
// switched off entirely.
func DrawConfig(r *rand.Rand) Config {
	c := Calm()
	c.Policy = [...]PolicyKind{Random, Random, Priorities, Starve}[r.IntN(4)]
	c.StepMaxNs = c.StepMinNs + logUniform(r, 500, 50_000)
	c.ChangeEvery = int(logUniform(r, 20, 5_000))
	if r.IntN(4) != 0 {
		c.HoldEvery = int(logUniform(r, 20, 5_000))
		c.HoldMaxNs = logUniform(r, int64(time.Millisecond), int64(5*time.Second))
	}
	if r.IntN(4) != 0 {
		c.SpuriousEvery = int(logUniform(r, 4, 500))
	}
	if r.IntN(4) != 0 {
		c.YieldEvery = int(logUniform(r, 2, 200))
	}
	return c
}

// logUniform draws from [lo, hi), each power of two about as likely as the next. It uses no
// floating point, which may differ between machines.
func logUniform(r *rand.Rand, lo, hi int64) int64 {
	octaves := 0
	for lo<<octaves < hi {
		octaves++
	}
	span := lo << r.IntN(octaves)
	return span + r.Int64N(min(span, hi-span))
}

// String formats the configuration for the header of a report.
func (c Config) String() string {
	return fmt.Sprintf("policy=%s step=%d-%dns hold=1/%d≤%s spurious=1/%d yield=1/%d change=%d",
		c.Policy, c.StepMinNs, c.StepMaxNs, c.HoldEvery, time.Duration(c.HoldMaxNs),
		c.SpuriousEvery, c.YieldEvery, c.ChangeEvery)
}
