package faultplan

import (
	"time"

	"seedlog/cmd/internal/testkit/moment"
	"seedlog/cmd/internal/testkit/testcluster"
)

// trickleTime is how long a Trickle takes to hand out the input.
const trickleTime = 3 * time.Second

// Trickle is a Plan without faults. It hands the input out in small batches from all partitions, as [Aimed] does. Two
// runs without faults, of which one has this plan, show whether the outputs depend on the batches or on their order.
type Trickle struct {
	input
	began time.Time // when the application could first fetch a record
	over  bool
}

// NewTrickle returns a Trickle.
func NewTrickle(cfg Config) *Trickle { return &Trickle{input: input{Config: cfg}} }

// Stage implements Plan.
func (t *Trickle) Stage() Stage { return Done }

// Missed implements Plan.
func (t *Trickle) Missed() []string { return nil }

// Exited implements Plan.
func (t *Trickle) Exited(moment.Owner, time.Time) {}

// Step implements Plan.
func (t *Trickle) Step(e moment.Event, _ time.Time) Order {
	t.note(e)
	return Order{}
}

// Limit implements Plan.
func (t *Trickle) Limit(p testcluster.Partition) int64 {
	if l, _ := t.lane(p); l != nil && !t.over && t.paces(p.Topic) {
		return l.limit
	}
	return moment.NoLimit
}

// Tick implements Plan.
func (t *Trickle) Tick(f Facts, now time.Time) Order {
	for _, l := range t.pacedLanes() {
		end := f.End(l.Partition)
		if end == 0 {
			continue
		}
		if t.began.IsZero() {
			t.began = now
		}

		share := float64(now.Sub(t.began)) / float64(trickleTime)
		l.limit = max(l.limit, int64(share*float64(end)))
		t.over = share >= 1
	}
	return Order{}
}
