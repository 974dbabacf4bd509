package faultplan

import (
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/cmd/internal/testkit/moment"
	"seedlog/cmd/internal/testkit/testcluster"
)

// killPoint is the point in a program's work at which it is killed.
type killPoint int

const (
	// atFirstStep is the first commit or the first output after a fetch, whichever comes first. The other one is then
	// still to do, so a program without transactions loses or repeats records.
	atFirstStep killPoint = iota
	// atCommit loses the records that a program has committed and not yet processed.
	atCommit
	// afterDelay also hits the work that brokers do not see, such as a write to a database.
	afterDelay
)

// Kills is the Plan of --kill-program. It holds no input back, and runs beside the faults of the brokers.
type Kills struct {
	Config
	rand           *rand.Rand
	points         []killPoint
	wanted, killed int

	// These describe the next kill.
	delay  time.Duration
	victim moment.Owner
	// began is the time of the victim's first step. A kill while a restarted consumer waits for its partitions would test nothing.
	began            time.Time
	fetched, ordered bool
}

// NewKills plans a number of kills, which may be zero. It puts the point first that is most likely to break an expectation.
func NewKills(cfg Config, kills int) *Kills {
	k := &Kills{Config: cfg, rand: rand.New(rand.NewPCG(uint64(cfg.Seed), 1)), points: []killPoint{atCommit, afterDelay}, wanted: kills}
	if len(cfg.ExactOutputs) > 0 {
		k.points = slices.Insert(k.points, 0, atFirstStep)
	}
	if len(cfg.Outputs) == 0 && k.rand.IntN(2) == 0 {
		slices.Reverse(k.points)
	}
	return k
}

// Stage implements Plan.
func (k *Kills) Stage() Stage { return Done }

// Missed implements Plan. The caller knows how many kills it has asked for.
func (k *Kills) Missed() []string { return nil }

// Limit implements Plan.
func (k *Kills) Limit(testcluster.Partition) int64 { return moment.NoLimit }

// Exited implements Plan.
func (k *Kills) Exited(owner moment.Owner, _ time.Time) {
	if owner == k.victim {
		k.victim = moment.Outsider
		k.fetched = false
		k.ordered = false
	}
}

func (k *Kills) point() killPoint { return k.points[k.killed%len(k.points)] }

// Step implements Plan. In the first round of the points, a step triggers at once, because a short input may offer only
// one. Later rounds let the delay pass first, so that they hit other records in each seed.
func (k *Kills) Step(e moment.Event, now time.Time) Order {
	fed := k.Service && slices.Contains(k.Inputs, e.Topic)
	works := e.Step == moment.Fetched || e.Step == moment.Committed || (e.Step == moment.Stored && !fed)
	if !works || e.Owner == moment.Outsider || k.ordered || k.killed == k.wanted {
		return Order{}
	}
	if k.victim == moment.Outsider {
		k.victim = e.Owner
		k.began = now
		k.delay = k.Interval + time.Duration(k.rand.Int64N(int64(3*k.Interval)))
	}
	k.fetched = k.fetched || e.Step == moment.Fetched
	early := k.killed >= len(k.points) && now.Sub(k.began) < k.delay
	switch {
	case e.Owner != k.victim, !k.fetched, k.point() == afterDelay, early:
	case e.Step == moment.Committed:
		return k.kill(asCommitted)
	case e.Step == moment.Stored && k.point() == atFirstStep && slices.Contains(k.ExactOutputs, e.Topic):
		return k.kill(" as its output is stored")
	}
	return Order{}
}

// Tick implements Plan.
func (k *Kills) Tick(_ Facts, now time.Time) Order {
	delay := k.delay
	if k.fetched && k.point() != afterDelay {
		delay += stepTimeout
	}
	if k.victim == moment.Outsider || k.ordered || now.Sub(k.began) < delay {
		return Order{}
	}
	return k.kill("")
}

func (k *Kills) kill(when string) Order {
	order := kill(when)
	order.Victim = k.victim
	k.ordered = true
	k.killed++
	return order
}
