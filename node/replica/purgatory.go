package replica

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/wheel"
)

// Operation is a request that waits for a condition, such as a high watermark or bytes to read.
type Operation interface {
	// Ready reports whether the condition holds, or can never hold (leadership lost, directory offline). It is
	// called with the lock of a watch list held. It may lock a partition or a log, and must not wait.
	Ready() bool
	// Complete is called exactly once, with no lock held, and must not wait. expired is set if the deadline passed
	// before the operation was ready.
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

// Purgatory holds operations until they are ready or expire, and completes each exactly once.
//
//	Watch ---> on the lists and the wheel ---> Check(list): Ready ---> Complete(false)
//	                                     \---> deadline           ---> Complete(true)
//
// Callers make a change first and call Check afterwards. Watch adds the operation to its lists first and calls
// Ready afterwards. One of the two therefore sees the other, and no wake-up is lost.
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
	d.register(lists)
	for !op.Ready() {
		if p.beginWait(d, until) {
			return // do not touch d any more: another task may already have completed and reused it
		}
	}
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
	reason := s.Wait(t, seen, until)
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
	e.Value.state = delayedIdle
	p.waiting--
	return e.Value
}

func (p *purgatoryShard) nextWake() clock.Instant {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.wakeAt
}
