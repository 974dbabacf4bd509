package maintenance

import (
	"time"

	"seedlog/checker"
	"seedlog/node/event"
	"seedlog/node/quorum"
	"seedlog/scenarios/internal/harness"
)

// budget is how long an operation may take.
type budget struct {
	roundTrips, diskCalls int
	// pauses is the time for the back-offs of clients and brokers between retries.
	pauses time.Duration
}

func (b budget) plus(o budget) budget {
	return budget{b.roundTrips + o.roundTrips, b.diskCalls + o.diskCalls, b.pauses + o.pauses}
}

// operation is a kind of thing that an application waits for.
type operation struct {
	name string
	// budget applies while the operator changes nothing.
	budget
}

// A write that waits for the followers takes one round trip of the client and one of a follower. It takes up to a third
// if the follower has just been sent other records. A transaction has one write and one offset, and is committed
// only after its predecessor's markers.
var (
	leaderWrite = operation{"a write with acks=1", budget{roundTrips: 1, diskCalls: 1}}
	write       = operation{"a write with acks=all", budget{roundTrips: 3, diskCalls: 2}}
	delivery    = operation{"the delivery of a record", budget{roundTrips: 4, diskCalls: 2}}
	commit      = operation{"an offset commit", budget{roundTrips: 3, diskCalls: 2}}
	transaction = operation{"a transaction", budget{roundTrips: 28, diskCalls: 10, pauses: 250 * time.Millisecond}}
)

// move is what an operation may take in addition if a leader or a coordinator has moved. The client is refused, pauses,
// looks up the successor and connects to it. The followers do the same, and any of them may be too early once or twice.
var move = budget{roundTrips: 20, diskCalls: 20, pauses: 750 * time.Millisecond}

// unnoticed is how long after a change a quiet application may first run into it.
const unnoticed = quietPause + 2*time.Second

// stopwatch checks operations against their budgets.
type stopwatch struct {
	*day
	// changedAt is when a node last began to stop, or applied a change of the metadata.
	changedAt time.Duration
}

func newStopwatch(d *day) *stopwatch {
	w := &stopwatch{day: d}
	d.r.OnFact(func(_ *harness.Server, fact any) {
		if _, ok := fact.(quorum.Publishing); ok {
			w.changedAt = w.now()
		}
	})
	d.r.Observe(func(_ *harness.Server, e event.Event) {
		if state, ok := e.(event.NodeState); ok && state.Stage == "stopping" {
			w.changedAt = w.now()
		}
	})
	return w
}

func (d *day) now() time.Duration { return time.Duration(d.r.World.Now()) }

// check fails the run if an operation that began at the given time and ends now has exceeded its budget.
func (w *stopwatch) check(client string, op operation, began time.Duration) {
	allowed, when := op.budget, "in a steady cluster"
	if began < w.changedAt+unnoticed {
		allowed, when = allowed.plus(move).plus(budget{pauses: w.load}), "during planned work"
	} else {
		w.r.World.Probe("steady-operation")
	}

	// Scheduling costs the nodes a little simulated time too.
	limit := time.Duration(allowed.roundTrips)*w.roundTrip + time.Duration(allowed.diskCalls)*w.diskCall + allowed.pauses + time.Millisecond
	if took := w.now() - began; took > limit {
		w.r.Rec.Failf(checker.BudgetsKept, client, "%s that began at %v took %v %s; %d round trips, %d disk calls and %v of pauses allow %v",
			op.name, began, took, when, allowed.roundTrips, allowed.diskCalls, allowed.pauses, limit)
	}
}
