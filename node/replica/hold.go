package replica

import (
	"fmt"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/controller/handover"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/partition"
)

const (
	// holdMax is how long a hold lasts if the leader stays. It must cover the wait for the followers, the controller's
	// decision and its way back to this broker, because a write that is acknowledged after the hold can be lost.
	holdMax    = task.Timeout(10 * time.Second)
	catchUpMax = task.Timeout(handover.CatchUpMax)
)

// holdKeeper prepares this broker's leaders for planned leader changes; package handover has the overview. It begins
// their holds, waits until their followers have caught up, and then lets the change go ahead:
//
//	the controller's notice  --> begin --> queue --> await --> a heartbeat reports the notice
//	a reassignment's end     --> begin --> queue --> await --> isrKeeper proposes the last ISR
//	the broker stops         --> prepareStop: begin, await, drain --> a heartbeat asks for the shutdown
type holdKeeper struct {
	env     *brokerEnv
	catalog *catalog
	answer  func() // has a heartbeat sent at once; may be nil
	arrived task.Signal
	drain   task.Published[drain] // nil until a stop has waited for the followers

	mu     task.Mutex
	queue  []heldPartitions
	report handover.Report
}

// heldPartitions are leaders whose holds began together.
type heldPartitions struct {
	partitions []*Partition
	until      clock.Instant // when to stop waiting for their followers
	end        clock.Instant // when the holds end
	notice     int64         // the ID of the controller's notice, or 0 if the leaders complete reassignments
}

func newHoldKeeper(env *brokerEnv, c *catalog, answer func()) *holdKeeper {
	k := &holdKeeper{env: env, catalog: c, answer: answer}
	k.mu.Init(env.rt, "replica.holdKeeper")
	k.arrived.Init(env.rt, "replica.holdKeeper.arrived")
	k.drain.Init(env.rt, nil)
	return k
}

// metadataChanged begins the holds that the controller has asked this broker for.
func (k *holdKeeper) metadataChanged(t *task.T, d *meta.Delta) {
	var held heldPartitions
	for _, n := range d.HandOvers {
		if n.Leader != k.env.self {
			continue
		}
		held.notice = n.ID
		if p, err := k.catalog.lookup(Key{n.TopicID, n.PartitionID}); err == nil {
			held.partitions = append(held.partitions, p)
		}
	}
	if held.notice != 0 {
		k.begin(t, held)
	}
}

// begin begins the holds, and queues the wait for the followers.
func (k *holdKeeper) begin(t *task.T, held heldPartitions) {
	held.end = t.Deadline(holdMax)
	for _, p := range held.partitions {
		p.Hold.announce(announcement{until: held.end})
		p.Hold.begin(held.end)
	}
	held.until = t.Deadline(catchUpMax)

	k.mu.Lock()
	k.queue = append(k.queue, held)
	k.mu.Unlock()
	k.arrived.Raise()
}

// run finishes the queued holds until t's group stops. It keeps their order, because the ID in a report also answers
// all earlier notices.
func (k *holdKeeper) run(t *task.T) {
	for !t.Stopping() {
		seen := k.arrived.Generation()
		k.mu.Lock()
		queue := k.queue
		k.queue = nil
		k.mu.Unlock()

		for _, held := range queue {
			k.finish(t, held)
		}
		k.arrived.Wait(t, seen, clock.Never)
	}
}

func (k *holdKeeper) finish(t *task.T, held heldPartitions) {
	if !k.await(t, held.partitions, held.until) {
		return
	}

	// A stop may be waiting for the same followers, which could never catch up if the writes were released.
	stopping := k.env.heldUntil.Load() != 0
	if !stopping {
		skipLaggards(held.partitions, held.notice == 0)
	}

	// Look after skipLaggards, so that the result covers every follower for which writes no longer wait.
	losing, _, late := laggards(held.partitions)
	if late > 0 && (!stopping || held.notice != 0) { // during a stop, a reassignment keeps waiting for them
		k.env.emit(followersBehind{partitions: late, brokers: losing})
	}
	if held.notice == 0 {
		for _, p := range held.partitions {
			p.isr.enqueue(p)
		}
		return
	}

	for _, p := range held.partitions {
		p.Hold.announce(announcement{until: held.end, behind: losing})
	}
	k.mu.Lock()
	k.report = handover.Report{Notice: held.notice, Behind: losing}
	k.mu.Unlock()
	if k.answer != nil {
		k.answer()
	}
}

// prepareStop begins the holds of all leaders, and waits for their followers. A second call only waits again.
func (k *holdKeeper) prepareStop(t *task.T, hasController func() bool) (mayHandOver bool) {
	if d := k.drain.Load(); d != nil {
		return d.await(t, hasController)
	}

	until := t.Deadline(drainMax)
	d := &drain{env: k.env, catalog: k.catalog, holdsExpire: until.Add(holdMax.In(k.env.rt))}
	d.until.Store(int64(until))

	// This broker can be elected until the controller learns of the stop. So publish the hold for those new leaders
	// first, and list the partitions afterwards.
	k.env.heldUntil.Store(int64(d.holdsExpire))
	partitions := k.catalog.all()
	for _, p := range partitions {
		p.Hold.begin(d.holdsExpire)
	}

	// Healthy followers catch up at once, so first give all of them a chance.
	k.await(t, partitions, t.Deadline(catchUpMax))
	mayHandOver = d.await(t, hasController)
	k.drain.Store(d)
	return mayHandOver
}

// await waits until the holds are ready or the deadline passes. It returns false if t's group stops.
func (k *holdKeeper) await(t *task.T, partitions []*Partition, until clock.Instant) bool {
	for _, p := range partitions {
		if p.Hold.ready() {
			continue
		}
		wait := &holdWait{p: p}
		wait.done.Init(k.env.rt, "replica.holdWait")
		k.env.purgatory.Watch(&wait.delayed, wait, until, &p.Committed)
		if wait.done.Wait(t, clock.Never) == task.Stopping {
			return false
		}
	}
	return true
}

// skipLaggards stops holding writes for the followers that would lose records anyway. A follower that lacks only records
// with acks=all may be elected, so a first write with acks=1 must still wait for it. If all is set, it is skipped too,
// because a reassignment ends only when the hold is ready.
func skipLaggards(partitions []*Partition, all bool) {
	for _, p := range partitions {
		if !p.Hold.ready() && (all || slices.ContainsFunc(p.Hold.successors(), loses)) {
			p.Hold.skipLaggards()
		}
	}
}

func loses(s partition.Successor) bool { return s.Loses }

// laggards returns the followers that may lack acknowledged records of the held partitions, and all that are behind. late
// counts the partitions of the former.
func laggards(partitions []*Partition) (losing, behind []int32, late int) {
	for _, p := range partitions {
		before := len(losing)
		for _, s := range p.Hold.successors() {
			if s.Behind {
				behind = append(behind, s.ID)
			}
			if s.Loses {
				losing = append(losing, s.ID)
			}
		}
		if len(losing) > before {
			late++
		}
	}

	slices.Sort(behind)
	slices.Sort(losing)
	return slices.Compact(losing), slices.Compact(behind), late
}

// currentReport returns what the next heartbeat must say.
func (k *holdKeeper) currentReport() handover.Report {
	k.mu.Lock()
	report := k.report
	k.mu.Unlock()

	if d := k.drain.Load(); d != nil {
		state := d.review(k.env.rt.Now())
		report.Behind = state.avoid
		report.Draining = state.waits
		report.Losing = state.losing
	}
	return report
}

// holdWait is an [Operation] that waits until a partition's hold is ready.
type holdWait struct {
	delayed Delayed
	p       *Partition
	done    task.Event
}

func (w *holdWait) Ready() bool   { return w.p.Hold.ready() }
func (w *holdWait) Complete(bool) { w.done.Set() }

// followersBehind reports that followers did not catch up before a planned leader change. If one of them is
// elected, records that were acknowledged with acks=1 are lost.
type followersBehind struct {
	partitions int
	brokers    []int32
}

func (followersBehind) Name() string       { return "followers-behind" }
func (followersBehind) Level() event.Level { return event.Warn }
func (e followersBehind) Fields(f *event.Fields) {
	f.Int("partitions", int64(e.partitions))
	f.Str("brokers", fmt.Sprint(e.brokers))
}
