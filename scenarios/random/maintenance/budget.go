package maintenance

import (
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/node/event"
	"seedlog/node/quorum"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
)

// budget is how long an operation may take.
type budget struct {
	roundTrips, diskCalls int
	// replications counts the waits for followers among the round trips. Without pipelining, each takes up to one
	// more, because the follower may just have been sent other records.
	replications int
	// pauses is the time for the back-offs of clients and brokers between retries.
	pauses time.Duration
}

func (b budget) plus(o budget) budget {
	return budget{b.roundTrips + o.roundTrips, b.diskCalls + o.diskCalls, b.replications + o.replications, b.pauses + o.pauses}
}

// operation is a kind of thing that an application waits for.
type operation struct {
	name string
	// budget applies while the operator changes nothing.
	budget
}

// A write that waits for the followers takes one round trip of the client and one of a follower. A consumer needs a
// third if it has just been sent other records, and a follower half a round trip more to learn the high watermark.
//
// A transaction has one write and one offset. Under protocol 1, each is added to the transaction (two round trips), and
// then verified and written (three). The commit takes two, and so do the markers of the transaction before. The rest
// is for new connections between the brokers.
var (
	leaderWrite      = operation{"a write with acks=1", budget{roundTrips: 1, diskCalls: 1}}
	write            = operation{"a write with acks=all", budget{roundTrips: 2, replications: 1, diskCalls: 2}}
	delivery         = operation{"the delivery of a record", budget{roundTrips: 3, replications: 1, diskCalls: 2}}
	followerDelivery = operation{"the delivery of a record by the closest replica", budget{roundTrips: 4, replications: 2, diskCalls: 2}}
	commit           = operation{"an offset commit", budget{roundTrips: 2, replications: 1, diskCalls: 2}}
	transaction      = operation{"a transaction", budget{roundTrips: 18, replications: 8, diskCalls: 10}}
	// A new consumer connects to a broker for the metadata, to the leader and to the closest replica.
	firstRead = operation{"a new consumer's first read", budget{roundTrips: 14, diskCalls: 2}}
	// A new producer has to find the leader, and may first try a broker that has left. So it always gets the budget of a move.
	firstWrite = operation{"a new producer's first write", write.budget}
	// A deletion is recorded in the metadata, so it also gets the budget of a move.
	deletion = operation{"a write and its deletion", budget{roundTrips: 8, replications: 2, diskCalls: 10}}
)

// move is what an operation may take in addition if a leader or a coordinator has moved. The client is refused, pauses,
// looks up the successor and connects to it. The followers do the same, and any of them may be too early once or twice.
var move = budget{roundTrips: 20, diskCalls: 20, pauses: 750 * time.Millisecond}

// stopwatch checks operations against their budgets.
type stopwatch struct {
	*day
	changes  changeWindow
	holds    holdWindows
	stopping stoppingNodes
	stale    staleConnections
	metadata *ledger.Metadata
}

// newStopwatch must be called before the run creates its nodes.
func newStopwatch(d *day, l *ledger.Ledger) *stopwatch {
	w := &stopwatch{day: d, stopping: stoppingNodes{}, stale: newStaleConnections(), metadata: l.Metadata}
	l.OnMetadata(func(v *ledger.Version) {
		w.holds.committed(v.Delta)
		// An election ends its hold's window here, but the leader holds writes until it has applied the change.
		if len(v.Delta.Topics) > 0 {
			w.changes.open(w.now())
		}
	})
	d.r.OnFact(func(s *harness.Server, fact any) {
		if f, ok := fact.(quorum.Publishing); ok {
			w.changes.open(w.now())
			w.holds.published(s.ID, f.Image.Offset, w.now())
		}
	})
	d.r.Observe(func(s *harness.Server, e event.Event) {
		state, ok := e.(event.NodeState)
		if ok {
			w.stale.stageAt[s.Addr()] = w.now()
			w.stopping[s.ID] = state.Stage == "stopping"
		}
		if ok && state.Stage == "stopping" {
			w.changes.open(w.now())
		}
	})
	return w
}

func (d *day) now() time.Duration { return time.Duration(d.r.World.Now()) }

// check fails the run if an operation that began at the given time and ends now has exceeded its budget.
func (w *stopwatch) check(client string, op operation, began time.Duration) {
	allowed := op.budget
	if image := w.metadata.Latest().Image; op == leaderWrite && (w.holds.mayHold(began) || replacesLeader(image) || w.stopping.lead(image)) {
		allowed = write.budget
	}
	// A new consumer's bootstrap list has the stopped brokers too, and it pauses after each that it tries.
	triesStopped := op == firstRead && slices.ContainsFunc(w.r.BrokerNodes, func(s *harness.Server) bool { return !s.Ready() })
	when := "in a steady cluster"
	if !w.changes.closedBefore(began) || w.detours || op == firstWrite || triesStopped {
		allowed = allowed.plus(move).plus(budget{pauses: w.load})
		when = "during planned work"
	} else {
		w.r.World.Probe("steady-operation")
	}
	w.changes.finished(client, began, w.now())

	if !w.pipelined {
		allowed.roundTrips += allowed.replications
	}

	// Scheduling costs the nodes a little simulated time too.
	limit := time.Duration(allowed.roundTrips)*w.roundTrip + time.Duration(allowed.diskCalls)*w.diskCall + allowed.pauses + time.Millisecond
	if took := w.now() - began; took > limit {
		w.r.Rec.Failf(checker.BudgetsKept, client, "%s that began at %v took %v %s; %d round trips, %d disk calls and %v of pauses allow %v",
			op.name, began, took, when, allowed.roundTrips, allowed.diskCalls, allowed.pauses, limit)
	}
}
