package replica

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/wheel"
)

// Operation is a request that waits for a condition, such as a high watermark or bytes to read.
type Operation interface {
	// Ready reports whether the condition holds, or can never hold (leadership lost, directory offline). It may be
	// called with the lock of a watch list held, and by several tasks at once. It may lock a partition or a log, and
	// must not wait.
	Ready() bool
	// Complete is called exactly once for each Watch, with no lock held. It must not wait, but may call Watch again.
	// expired is set if the deadline passed before the operation was ready.
	Complete(expired bool)
}

// Delayed is an operation's entry in a Purgatory. It may be reused in the same Purgatory once the operation is
// complete. The zero value is ready for use.
type Delayed struct {
	timer      wheel.Entry[*Delayed]
	op         Operation
	shard      *purgatoryShard // never changes after the first use: a Check from an earlier use may still read it
	state      delayedState    // under the shard's mu
	generation uint64          // how often this Delayed has been used; guarded by the shard's mu
	recheck    bool            // a Check ran during registration, so Ready must be called again; guarded by the shard's mu
	nodes      []watchNode
}

type delayedState uint8

const (
	delayedIdle        delayedState = iota
	delayedRegistering              // being added to its lists; cannot be completed yet
	delayedWaiting
)

// watchNode is the entry of a Delayed in one Watchers list.
type watchNode struct {
	d    *Delayed
	list *Watchers
	at   int // index in list.nodes
}

// Watchers is the list of operations that wait for one thing, such as the high watermark of
// one partition.
type Watchers struct {
	mu            task.Mutex
	nodes         []*watchNode
	subscriptions []*Subscription
}

// Init initializes the list.
func (w *Watchers) Init(rt task.Runtime) { w.mu.Init(rt, "replica.Watchers") }

// Purgatory holds operations until they are ready or expire.
//
// Some requests cannot be answered at once. A Produce with acks=all waits for the high watermark, and a Fetch waits for
// min_bytes. Such an [Operation] goes on a [Watchers] list of each of its partitions, and its deadline goes on a timing
// wheel. Nothing polls: the task that changes a partition checks that partition's lists.
//
//	Watch ---> on the lists and the wheel ---> Check(list): Ready ---> Complete(false)
//	                                     \---> deadline           ---> Complete(true)
//
// # Invariant
//
// Each wait is completed exactly once, and no wake-up is lost: an operation that has become ready does not wait for
// a further change or for its deadline.
//
// This needs one rule from the rest of the broker. Code that changes a partition's offsets or role must afterwards call
// [Purgatory.Check] on Partition.Appended, and also on Partition.Committed if the change can end a write's wait.
// Otherwise, waiting requests and fetch sessions miss the change.
//
// # Why no wake-up is lost
//
// No lock covers both a change and the start of a wait. Instead, the two sides work in opposite orders. One side makes
// its change, and then checks the list. [Purgatory.Watch] adds the operation to its lists, then calls Ready, and then
// marks the operation as waiting. A Check therefore finds the operation in one of three states:
//
//  1. It is not on the list yet. Watch has still to call Ready, which will see the change.
//  2. It is registering. Watch may have called Ready too early, but still uses the operation, so Check must not complete
//     it. Check sets Delayed.recheck, which makes Watch call Ready again instead of waiting.
//  3. It is waiting. Check calls Ready itself, and completes the operation if it is ready.
//
// Several Checks and the deadline may compete for a waiting operation. The task that changes its state to idle, under
// the shard's mutex, is the one that completes it.
//
// # Example
//
// A producer with acks=all writes offset 100, and so waits for a high watermark of 101. This is the second case:
//
//	the producer's task                   the task of the follower's Fetch from 101
//	adds the operation to Committed
//	Ready: no, the high watermark is 100
//	                                      raises the high watermark to 101
//	                                      Check: the operation is registering, so set recheck
//	finds recheck set, and does not wait
//	Ready: yes; Complete responds
//
// # Produce and Fetch
//
//   - A Produce (node/api/00_produce.go) watches Partition.Committed. Its handler returns, so the connection can serve
//     further requests, and Complete sends the response. See docs/decisions/0013-acks-all-below-min-isr.md.
//   - A Fetch (node/api/01_fetch_wait.go) watches Partition.Appended. Reading may wait for the disk, and Complete must
//     not wait. Complete therefore only wakes the request's own task, which reads again.
//   - A fetch session does not join all of its partitions' lists for each request. It has a [Subscription] to them
//     (subscription.go), and its request waits in [Purgatory.Park].
//
// Most calls of Check are in partition.go, leading.go, following.go, role.go and groupcommit.go.
//
// Lock order: Watchers before a shard, and Watchers before any lock that Ready takes.
type Purgatory struct {
	shards   *task.Shards[purgatoryShard]
	assigned task.Int64 // how many Delayed values have been given a shard
}

// purgatoryShard is one of the parts into which a Purgatory is split to reduce lock contention. It has the
// states and deadlines of its operations, and a task that expires them.
type purgatoryShard struct {
	mu      task.Mutex
	wheel   *wheel.Wheel[*Delayed]
	runner  *task.T
	wakeAt  clock.Instant // when the task that expires operations will next wake
	waiting int
	parked  task.Int64
}

// NewPurgatory returns an empty Purgatory. The caller must start Run.
func NewPurgatory(rt task.Runtime) *Purgatory {
	p := &Purgatory{shards: new(task.Shards[purgatoryShard])}
	p.shards.Init(rt, func(s *purgatoryShard) {
		s.mu.Init(rt, "replica.Purgatory")
		s.wheel = wheel.New[*Delayed](int64(rt.Now()))
	})
	return p
}

// Len is the number of operations that wait.
func (p *Purgatory) Len() (n int) {
	for s := range p.shards.All() {
		s.mu.Lock()
		n += s.waiting + int(s.parked.Load())
		s.mu.Unlock()
	}
	return n
}

// Watch makes op wait on the lists until it is ready or the deadline passes. The operation may complete before
// Watch returns.
func (p *Purgatory) Watch(d *Delayed, op Operation, until clock.Instant, lists ...*Watchers) {
	if d.shard == nil {
		d.shard = p.shards.Of(uint32(p.assigned.Add(1)))
	}
	d.shard.watch(d, op, until, lists)
}

func (p *purgatoryShard) watch(d *Delayed, op Operation, until clock.Instant, lists []*Watchers) {
	p.mu.Lock()
	d.op = op
	d.state = delayedRegistering
	d.recheck = false
	d.generation++
	p.waiting++
	p.mu.Unlock()

	// Join the lists before calling Ready. In the other order, a change in between would be seen by neither Ready nor
	// Check.
	d.register(lists)
	for !op.Ready() {
		if p.beginWait(d, until) {
			return // do not touch d any more: another task may already have completed and reused it
		}
	}

	// The operation never began to wait, so no other task can have completed it.
	p.mu.Lock()
	d.state = delayedIdle
	p.waiting--
	p.mu.Unlock()
	p.finish(d, false)
}

// register adds d to the lists, skipping repeats. A client may name a partition many times, and every change
// would otherwise check d as many times.
func (d *Delayed) register(lists []*Watchers) {
	if cap(d.nodes) < len(lists) {
		d.nodes = make([]watchNode, 0, len(lists))
	}
	d.nodes = d.nodes[:0]
	for _, w := range lists {
		w.mu.Lock()
		at := len(w.nodes)
		if at == 0 || w.nodes[at-1].d != d {
			d.nodes = append(d.nodes, watchNode{d: d, list: w, at: at})
			w.nodes = append(w.nodes, &d.nodes[len(d.nodes)-1])
		}
		w.mu.Unlock()
	}
}

// beginWait marks d as waiting and starts its timer. It returns false instead if a Check skipped d during
// registration, in which case the caller must call Ready again.
func (p *purgatoryShard) beginWait(d *Delayed, until clock.Instant) bool {
	p.mu.Lock()
	// The change behind that Check may have come after the caller's Ready, and there may be no further Check. The flag
	// is tested and the state is set under one hold of mu, so that no Check can fall between them.
	if d.recheck {
		d.recheck = false
		p.mu.Unlock()
		return false
	}

	d.state = delayedWaiting
	var wake *task.T
	if until != clock.Never {
		d.timer.Value = d
		p.wheel.Add(&d.timer, int64(until))

		// The task that expires operations sleeps until wakeAt, and would miss this earlier deadline.
		if until < p.wakeAt {
			wake = p.runner
		}
	}
	p.mu.Unlock()

	if wake != nil {
		wake.Wake()
	}
	return true
}

// Park waits for a signal that a [Subscriber] raises. While t waits, it is included in Len.
func (p *Purgatory) Park(t *task.T, s *task.Signal, seen uint64, until clock.Instant) task.Reason {
	shard := p.shards.Of(t.Number())
	shard.parked.Add(1)
	reason := s.Sleep(t, seen, until)
	shard.parked.Add(-1)
	return reason
}

// Check notifies the list's subscribers and completes its operations that are ready.
func (p *Purgatory) Check(w *Watchers) {
	w.mu.Lock()
	w.notify()
	watched := len(w.nodes) > 0
	w.mu.Unlock()
	if !watched {
		return
	}

	// Completing an operation takes the list's lock, so the ready ones are collected first and completed afterwards.
	// The fixed arrays keep that free of allocations.
	for {
		var ready [8]*Delayed
		var generations [8]uint64
		n, more := p.collect(w, ready[:], generations[:])
		for i := range n {
			ready[i].shard.complete(ready[i], generations[i], false)
		}
		if !more {
			return
		}
	}
}

// collect stores w's ready operations and their generations in the given slices. It returns their number, and
// whether the slices filled up before it had seen the whole list.
func (p *Purgatory) collect(w *Watchers, ready []*Delayed, generations []uint64) (n int, more bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, node := range w.nodes {
		if n == len(ready) {
			// More operations may be ready, and no later Check is certain to come for them.
			return n, true
		}

		generation, ok := node.d.shard.waits(node.d)
		if ok && node.d.op.Ready() {
			ready[n] = node.d
			generations[n] = generation
			n++
		}
	}
	return n, false
}

// waits returns d's generation, and reports whether d is waiting and so may be completed. If d is still
// registering, waits sets d.recheck, which makes Watch call Ready again.
func (p *purgatoryShard) waits(d *Delayed) (generation uint64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d.recheck = d.state == delayedRegistering
	return d.generation, d.state == delayedWaiting
}

// complete completes d, unless another task has already done so. The generation argument guards against
// completing a later operation that reuses d.
func (p *purgatoryShard) complete(d *Delayed, generation uint64, expired bool) {
	p.mu.Lock()
	if d.generation != generation || d.state != delayedWaiting {
		p.mu.Unlock()
		return
	}

	d.state = delayedIdle
	p.waiting--
	p.wheel.Cancel(&d.timer)
	p.mu.Unlock()
	p.finish(d, expired)
}

// finish removes d from its lists and calls Complete. The caller has made sure, through d.state, that no other
// task will complete d.
func (p *purgatoryShard) finish(d *Delayed, expired bool) {
	// Leave the lists first. A Check reads d.op for as long as d is on its list, and Complete may let d be reused.
	for i := range d.nodes {
		d.nodes[i].unlink()
	}

	op := d.op
	d.op = nil
	op.Complete(expired)
}

func (n *watchNode) unlink() {
	w := n.list
	w.mu.Lock()
	last := len(w.nodes) - 1
	moved := w.nodes[last]
	w.nodes[n.at] = moved
	moved.at = n.at
	w.nodes[last] = nil
	w.nodes = w.nodes[:last]
	w.mu.Unlock()
	n.list = nil
}

// Run starts the tasks that expire operations. They run until t's group stops.
func (p *Purgatory) Run(t *task.T) {
	for s := range p.shards.All() {
		t.Go("purgatory", s.run)
	}
}

func (p *purgatoryShard) run(t *task.T) {
	for {
		if d := p.expire(t); d != nil {
			p.finish(d, true)
			continue
		}
		if t.Park(p.nextWake()) == task.Stopping {
			return
		}
	}
}

// expire removes one operation whose deadline has passed and returns it for completion, or returns nil.
func (p *purgatoryShard) expire(t *task.T) *Delayed {
	now := t.Now()
	p.mu.Lock()
	defer p.mu.Unlock()

	p.runner = t
	p.wheel.Advance(int64(now))
	e := p.wheel.Pop()
	if e == nil {
		p.wakeAt = clock.Never
		if at, ok := p.wheel.NextExpiry(); ok {
			p.wakeAt = clock.Instant(at)
		}
		return nil
	}

	// This claims the operation, so that a Check that has already found it ready does not complete it too.
	e.Value.state = delayedIdle
	p.waiting--
	return e.Value
}

func (p *purgatoryShard) nextWake() clock.Instant {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.wakeAt
}
