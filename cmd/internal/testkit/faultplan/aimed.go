package faultplan

// The input of a service is held back, and handed out a few records at a time. Each fault then has records to hit,
// however fast the input is written and however slowly the service starts, and a replay hits the same ones.
//
//	choose a target ──> inject ──> recover ─┬──> spread the rest over a round of the brokers' faults
//	  ^─────────────────────────────────────┘
//
// Other applications cannot be paced: jobs, producers and share groups. They are hit after a number of records.

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/cmd/internal/testkit/moment"
	"seedlog/cmd/internal/testkit/testcluster"
)

const (
	// A target has from targetMin to twice as many records, and at most a third of what is left in its partition.
	targetMin, targetShare = 6, 3
	// calmRecords follow each target, so that the application commits past what it has lost. The last one is a
	// spare, which it gets if it has been quiet for quietTimeout.
	calmRecords  = 2
	quietTimeout = 1500 * time.Millisecond
	// inputTimeout is how long a target waits for a slow input to fill it.
	inputTimeout = 5 * time.Second
	// quietPeriod without a step means that an application has processed what it has fetched.
	quietPeriod = 300 * time.Millisecond
	// roundExtra is about how long the faults of one round of the brokers last, without their roundPauses.
	roundExtra, roundPauses, spreadMax = 7 * time.Second, 6, 20 * time.Second
	// refusedTopicsMax limits the output topics that each get a refused send.
	refusedTopicsMax = 4
)

type phase int

const (
	choosing phase = iota
	injecting
	recovering
	spreading
	finished
)

// Aimed is a Plan that injects each of its faults once.
type Aimed struct {
	input
	kinds   []Kind
	todo    []*injection
	current *injection
	phase   phase
	// since is the start of the phase, or the last time at which an instance was not ready.
	since             time.Time
	readyAt, tickedAt time.Time
	stage             Stage

	// These are the times of the application's last steps.
	fetchedAt, storedAt, committedAt time.Time
	work                             int64    // the records fetched and stored in this phase
	refusable                        bool     // the application has made a send that could be refused
	transactional                    bool     // it has made one in a transaction
	refused                          []string // topics
	spreadFrom                       map[*lane]int64

	// due holds the tactics that have not met their moment.
	due []tactic
	// refusedOwner has not committed since its send was refused. A kill would give it the lost records again.
	refusedOwner moment.Owner
	// killed is the victim of the last late kill. Its requests may still arrive.
	killed     moment.Owner
	riskyKills int
	loops      loops
}

// NewAimed plans the faults of a seed. Where a fault has variants, consecutive seeds take them in turn.
func NewAimed(cfg Config, kinds []Kind) *Aimed {
	a := &Aimed{input: input{Config: cfg}, kinds: kinds, spreadFrom: map[*lane]int64{}}
	random := rand.New(rand.NewPCG(uint64(cfg.Seed), 2))
	order := slices.DeleteFunc([]tactic{killBeforeCommit, killAfterCommit, killAtOutput, restart, refuse, pause}, func(t tactic) bool {
		return !slices.ContainsFunc(t.kinds(), func(k Kind) bool { return slices.Contains(kinds, k) })
	})
	a.due = slices.Clone(order)
	// The first injection shows whether the application has outputs. A kill there also hits a group without offsets.
	if cfg.Seed%2 == 0 || !slices.Contains(kinds, Kill) {
		order = slices.Insert(order, 0, observe)
	}
	random.Shuffle(len(order)-1, func(i, j int) { order[i+1], order[j+1] = order[j+1], order[i+1] })
	for i, t := range order {
		a.todo = append(a.todo, &injection{tactic: t, variant: uint(cfg.Seed), turn: uint(cfg.Seed + i), size: t.size(targetMin + random.Int64N(targetMin))})
	}

	if slices.Contains(kinds, Kill) && cfg.Unfinished != nil {
		a.todo = append(a.todo, &injection{tactic: burst, turn: uint(cfg.Seed + len(order)), size: burst.size(targetMin + random.Int64N(targetMin))})
	}
	return a
}

// Stage implements Plan.
func (a *Aimed) Stage() Stage { return a.stage }

// Limit implements Plan.
func (a *Aimed) Limit(p testcluster.Partition) int64 {
	if l, _ := a.lane(p); l != nil && a.phase != finished && a.paces(p.Topic) {
		return l.limit
	}
	return moment.NoLimit
}

// Exited implements Plan.
func (a *Aimed) Exited(owner moment.Owner, now time.Time) {
	a.loops.exited = owner
	a.loops.exitedAt = now
	for _, l := range a.lanes {
		if l.reader == owner {
			l.fetched = 0
		}
	}
	if a.phase == injecting && a.current.victim == owner {
		a.beginRecovery(now)
	}
}

// Step implements Plan.
func (a *Aimed) Step(e moment.Event, now time.Time) Order {
	a.note(e)
	if e.Owner == moment.Outsider {
		return Order{}
	}
	c := trigger{Event: e, now: now, output: a.isOutput(e.Topic)}
	c.refusable = c.is(moment.Sending) && !e.NoAcks && slices.Contains(a.kinds, refusalOf(e))
	if a.count(c) && len(a.pacedLanes()) == 0 {
		a.stage = Running
		if a.phase == choosing && a.next() != nil && a.work >= a.next().size {
			a.begin(now)
			a.current.victim = e.Owner
			a.current.began = now
		}
	}
	if order, risky := a.killAtRisk(c); risky {
		return order
	}
	if a.phase == injecting {
		return a.inject(c)
	}
	if a.phase >= spreading {
		if order := a.late(c); order.Action != Nothing {
			return order
		}
		return a.hitLoop(c)
	}
	return Order{}
}

// count notes a step, and reports whether it has fetched or stored records.
func (a *Aimed) count(c trigger) bool {
	a.refusable = a.refusable || c.refusable
	a.transactional = a.transactional || (c.refusable && c.Transactional)
	switch {
	case c.Step == moment.Committed:
		a.committedAt = c.now
		if c.Owner == a.refusedOwner {
			a.refusedOwner = moment.Outsider
		}
		if !a.isLoop(c.Topic) {
			a.loops.committer = c.Owner
		}
		return false
	case c.Step == moment.Fetched:
		a.fetchedAt = c.now
	case c.is(moment.Stored):
		a.storedAt = c.now
	default:
		return false
	}
	a.work += max(c.To-c.From, 1)
	return true
}

// Tick implements Plan.
func (a *Aimed) Tick(f Facts, now time.Time) Order {
	sinceTick := now.Sub(a.tickedAt)
	a.tickedAt = now

	ready := f.Ready && !a.awaitsFetch()
	if ready || a.readyAt.IsZero() {
		a.readyAt = now
	}
	switch {
	case a.phase == finished:
		a.stage = Done
	case a.phase == spreading && a.loopRestarts(now):
		a.stage = Undisturbed
		a.since = a.since.Add(sinceTick) // so that the rest of the input still meets a whole round of faults
	case a.phase == spreading:
		a.spread(f, now)
	case a.phase == injecting && a.current.victim != moment.Outsider:
		return a.inject(trigger{now: now})
	case now.Sub(a.readyAt) > a.StartTimeout:
		a.enter(finished, now)
		return Order{GiveUp: true, Text: fmt.Sprintf("the program has not started or fetched for %v; skip its other faults", a.StartTimeout)}
	case !ready || a.since.IsZero():
		a.since = now
	case a.phase == choosing:
		a.choose(f, now)
	case a.phase == injecting: // the application has moved past the target without getting a record, as over a transaction's marker
		a.todo = slices.Insert(a.todo, 0, a.current)
		a.enter(choosing, now)
	case now.Sub(a.since) > stepTimeout, a.recovered(now):
		a.enter(choosing, now)
	}
	return Order{}
}

// awaitsFetch reports whether the application has yet to fetch what it was given, as while it joins its group again.
func (a *Aimed) awaitsFetch() bool {
	underWay := a.phase == injecting || a.phase == recovering
	return underWay && a.current.lane != nil && a.current.lane.fetched < a.current.lane.limit
}

func (a *Aimed) enter(p phase, now time.Time) {
	a.phase = p
	a.since = now
	a.work = 0
}

// next drops the injections that cannot hit this application, and returns the next one or nil.
func (a *Aimed) next() *injection {
	for ; len(a.todo) > 0; a.todo = a.todo[1:] {
		if a.todo[0].tactic == refuse && !a.refusable {
			a.todo = append(a.todo[1:], a.todo[0]) // the application may still begin to send
		}
		t := a.todo[0].tactic
		if observed := t == observe && a.work > 0; a.canHit(t) && !observed {
			return a.todo[0]
		}
	}
	return nil
}

// canHit reports whether the application has the steps that a tactic needs, as far as its requests have shown.
func (a *Aimed) canHit(t tactic) bool {
	if t == refuse {
		return a.refusable
	}
	if t == burst {
		return len(a.pacedLanes()) > 0
	}
	onlyProduces := a.fetchedAt.IsZero() && len(a.lanes) == 0 && !a.storedAt.IsZero()
	return !t.needsConsumer() || !onlyProduces
}

func (a *Aimed) begin(now time.Time) {
	a.current = a.todo[0]
	a.todo = a.todo[1:]
	a.current.sink = len(a.Outputs) == 0 && a.storedAt.IsZero()
	a.enter(injecting, now)
}

// choose hands out the next target. It waits until more input could not change the target.
func (a *Aimed) choose(f Facts, now time.Time) {
	lanes := a.pacedLanes()
	s := a.next()
	if s == nil {
		a.enter(spreading, now)
		return
	}
	if len(lanes) == 0 {
		if a.stage == Running && f.InputEnded && a.quiet(now) > quietTimeout {
			a.stage = Done
		}
		if a.stage == Undisturbed { // inputTimeout begins with the first lane
			a.since = now
		}
		return
	}
	left := func(l *lane) int64 { return f.End(l.Partition) - l.planned }
	l := lanes[s.turn%uint(len(lanes))]
	filling := left(l) < targetShare*s.size && !f.InputEnded
	joining := a.current == nil && len(lanes) < f.Partitions(l.Topic) // a consumer asks for a new topic's partitions one by one
	if (filling || joining) && now.Sub(a.since) < inputTimeout {
		return
	}
	if left(l) <= calmRecords {
		l = slices.MaxFunc(lanes, func(x, y *lane) int { return int(left(x) - left(y)) })
	}
	if left(l) > 0 {
		size := max(1, min(s.size, left(l)/targetShare))
		s.send = a.sendToRefuse(s)
		if s.send == lastSend {
			size = 1
			if !a.emptied(l, now) {
				return
			}
		}

		s.lane = l
		s.from, s.to = l.planned, l.planned+size
		l.limit = s.to
		l.planned = min(s.to+calmRecords, f.End(l.Partition))
		a.begin(now)
	} else if f.InputEnded && now.Sub(a.since) > quietTimeout { // the application may be about to ask for more partitions
		a.enter(finished, now)
	}
}

func (a *Aimed) inject(c trigger) Order {
	order := a.current.react(c)
	if order.Action == Refuse {
		a.noteRefusal(c)
	} else if order.Fault != "" && !a.current.early {
		a.noteHit(a.current.tactic)
	}
	if a.current.over {
		a.retryLastSend(a.current)
		a.beginRecovery(c.now)
	}
	return order
}

func (a *Aimed) beginRecovery(now time.Time) {
	if s := a.current; s.lane != nil {
		s.lane.limit = max(s.lane.limit, min(s.to+1, s.lane.planned))
		a.enter(recovering, now)
	} else {
		a.enter(choosing, now)
	}
}

// recovered reports whether the application has got past the last target. After a refusal it must also have committed,
// because a kill would otherwise give it the lost records again.
func (a *Aimed) recovered(now time.Time) bool {
	s := a.current
	l := a.current.lane
	quiet := a.quiet(now)
	past := min(s.to+1, l.planned)
	switch {
	case quiet < quietPeriod:
		return false
	case l.committed >= past:
		return true
	case l.fetched >= past && s.tactic != refuse && a.storedAt.After(a.fetchedAt):
		return true
	case l.fetched >= past && s.sink && !a.committedAt.IsZero() && quiet > quietTimeout:
		return true
	case quiet > quietTimeout:
		l.limit = l.planned
	}
	return l.fetched >= past && quiet > autoCommitPeriod
}

// quiet returns for how long the application has not fetched or stored a record in this phase.
func (a *Aimed) quiet(now time.Time) time.Duration {
	return min(now.Sub(a.since), now.Sub(a.fetchedAt), now.Sub(a.storedAt))
}

// spread hands out the remaining records evenly, so that each fault of the brokers meets some.
func (a *Aimed) spread(f Facts, now time.Time) {
	a.stage = Running
	lanes := a.pacedLanes()
	share := float64(now.Sub(a.since)) / float64(min(roundPauses*a.Interval+roundExtra, spreadMax))
	if share >= 1 || len(lanes) == 0 || a.Interval > spreadMax {
		a.enter(finished, now)
	}
	for _, l := range lanes {
		if _, known := a.spreadFrom[l]; !known {
			a.spreadFrom[l] = l.planned
		}
		from := a.spreadFrom[l]
		l.limit = max(l.limit, from+int64(share*float64(f.End(l.Partition)-from)))
	}
}
