package replica

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/wheel"
)

// Operation is what a client's request waits for: the high watermark, bytes to read.
type Operation interface {
	// Ready reports whether there is nothing left to wait for, be it that the condition
	// holds or that it never can (leadership lost, directory offline). It is called with the
	// lock of a watch list held: it may lock a partition or a log, and must not wait.
	Ready() bool
	// Complete is called exactly once, with no lock held; it must not wait. expired tells
	// that the time ran out before Ready held.
	Complete(expired bool)
}

// Delayed is an operation's place in a Purgatory. It may be reused there once the operation is
// complete. The zero value is ready for use.
type Delayed struct {
	timer wheel.Entry[*Delayed]
	op    Operation
	shard *purgatoryShard // set at its first use, for good: a late Check may still look at it
	state delayedState    // under the shard's mu
	life  uint64          // counts uses; under the shard's mu
	poked bool            // a Check came while registering; under the shard's mu
	nodes []watchNode
}

type delayedState uint8

const (
	delayedIdle        delayedState = iota
	delayedRegistering              // on some lists; nobody may complete it yet
	delayedWaiting
)

// watchNode is a Delayed on one list.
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

// Init sets an embedded list up.
func (w *Watchers) Init(rt task.Runtime) { w.mu.Init(rt, "replica.Watchers") }

// Purgatory holds operations until their condition holds or their time is up, and completes
// each exactly once.
//
//	Watch ---> on the lists and the wheel ---> Check(list): Ready ---> Complete(false)
//	                                     \---> deadline           ---> Complete(true)
//
// A change (an append, a new high watermark, a lost leadership) is made first and Check
// called after it. Watch puts the operation on the lists first and asks Ready after that.
// So whichever comes second sees the other.
//
// Lock order: Watchers, then a shard; and Watchers, then whatever Ready locks.
type Purgatory struct {
	shards   *task.Shards[purgatoryShard]
	assigned task.Int64 // counts the Delayed that were given a shard
}

// purgatoryShard has the states and deadlines of some operations, and a task that expires them.
type purgatoryShard struct {
	mu      task.Mutex
	wheel   *wheel.Wheel[*Delayed]
	runner  *task.T
	sleeps  clock.Instant // until when the runner sleeps
	waiting int
	parked  task.Int64
}

// NewPurgatory returns an empty one. Its Run must be started.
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

// Watch lets op wait on the lists until the deadline. It may complete before Watch returns.
func (p *Purgatory) Watch(d *Delayed, op Operation, until clock.Instant, lists ...*Watchers) {
	if d.shard == nil {
		d.shard = p.shards.Of(uint32(p.assigned.Add(1)))
	}
	d.shard.watch(d, op, until, lists)
}

func (p *purgatoryShard) watch(d *Delayed, op Operation, until clock.Instant, lists []*Watchers) {
	p.mu.Lock()
	d.op, d.state, d.poked = op, delayedRegistering, false
	d.life++
	p.waiting++
	p.mu.Unlock()
	d.register(lists)
	for !op.Ready() {
		if p.settle(d, until) {
			return // from here on d may be complete and in use again
		}
	}
	p.mu.Lock()
	d.state = delayedIdle
	p.waiting--
	p.mu.Unlock()
	p.finish(d, false)
}

// register puts d on the lists. One that is named again, as often as a client likes, has it once: each
// change would look at it as often.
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

// settle lets d wait, unless a Check has passed it by since it was put on its lists.
func (p *purgatoryShard) settle(d *Delayed, until clock.Instant) bool {
	p.mu.Lock()
	if d.poked {
		d.poked = false
		p.mu.Unlock()
		return false
	}
	d.state = delayedWaiting
	var wake *task.T
	if until != clock.Never {
		d.timer.Value = d
		p.wheel.Add(&d.timer, int64(until))
		if until < p.sleeps {
			wake = p.runner
		}
	}
	p.mu.Unlock()
	if wake != nil {
		wake.Wake()
	}
	return true
}

// Park waits for a signal that a [Subscriber] raises, and counts as a waiting operation meanwhile.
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
		var lives [8]uint64
		n, more := p.collect(w, ready[:], lives[:])
		for i := range n {
			ready[i].shard.complete(ready[i], lives[i], false)
		}
		if !more {
			return
		}
	}
}

// collect fills in ready operations of the list and tells whether there may be more.
func (p *Purgatory) collect(w *Watchers, ready []*Delayed, lives []uint64) (n int, more bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, node := range w.nodes {
		if n == len(ready) {
			return n, true
		}
		life, ok := node.d.shard.waits(node.d)
		if ok && node.d.op.Ready() {
			ready[n], lives[n] = node.d, life
			n++
		}
	}
	return n, false
}

// waits tells whether d can be completed. One that is just being registered is told to look
// again.
func (p *purgatoryShard) waits(d *Delayed) (life uint64, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	d.poked = d.state == delayedRegistering
	return d.life, d.state == delayedWaiting
}

// complete takes d out and completes it, unless somebody else did.
func (p *purgatoryShard) complete(d *Delayed, life uint64, expired bool) {
	p.mu.Lock()
	if d.life != life || d.state != delayedWaiting {
		p.mu.Unlock()
		return
	}
	d.state = delayedIdle
	p.waiting--
	p.wheel.Cancel(&d.timer)
	p.mu.Unlock()
	p.finish(d, expired)
}

// finish takes d off its lists and runs the operation's end. The caller has claimed d.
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

// Run starts the tasks in t's group that expire operations until it stops.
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
		if t.Park(p.sleeping()) == task.Stopping {
			return
		}
	}
}

// expire claims one operation whose time is up.
func (p *purgatoryShard) expire(t *task.T) *Delayed {
	now := t.Now()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.runner = t
	p.wheel.Advance(int64(now))
	e := p.wheel.Pop()
	if e == nil {
		p.sleeps = clock.Never
		if at, ok := p.wheel.NextExpiry(); ok {
			p.sleeps = clock.Instant(at)
		}
		return nil
	}
	e.Value.state = delayedIdle
	p.waiting--
	return e.Value
}

func (p *purgatoryShard) sleeping() clock.Instant {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sleeps
}
