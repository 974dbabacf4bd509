package simnet

import (
	"cmp"
	"math/rand/v2"
	"time"

	"seedlog/clock"
	"seedlog/sim/sched"
	"seedlog/sim/trace"
)

// link is the network path from one machine to another, in that direction only.
type link struct {
	n        *Net
	from, to string
	id       uint64
	free     clock.Instant // when the link finishes transmitting the data sent so far
	block    block
	since    clock.Instant // when the current partition or clog began
	hit      bool          // the current partition or clog has delayed some traffic
	held     []*pipe       // the pipes that wait for the block to end, oldest first

	refusesUntil clock.Instant // new connections are refused until then
	bytesPerSec  int64         // replaces Config.BytesPerSec unless it is 0
	distance     time.Duration // added to the latency

	key               uint64 // a hash of the two machines' names, so that each link draws its own random values
	latency, loss     *rand.Rand
	tail, lost, reset *rand.Rand
	split, rebind     countdown
}

type block uint8

const (
	flowing     block = iota
	clogged           // data is held back, and later arrives in a burst
	partitioned       // data is lost, and arrives when the sender retransmits
)

func (n *Net) link(from, to string) *link {
	l := n.links[[2]string{from, to}]
	if l == nil {
		name := "net/" + from + ">" + to
		l = &link{
			n: n, from: from, to: to, id: uint64(len(n.linkList) + 1),
			key: sched.Stream(0, name).Uint64(), latency: n.s.Noise(name + "/latency"), loss: n.s.Noise(name + "/pieces"),
			tail: n.s.Timed(name + "/tail"), lost: n.s.Timed(name + "/loss"), reset: n.s.Timed(name + "/reset"),
		}
		n.links[[2]string{from, to}] = l
		n.linkList = append(n.linkList, l)
	}
	return l
}

// Limit sets the bandwidth from one machine to another until [Net.HealAll]. Zero selects that of the Config.
func (n *Net) Limit(from, to string, bytesPerSec int64) { n.link(from, to).bytesPerSec = bytesPerSec }

// Delay adds to the latency from one machine to another until [Net.HealAll].
func (n *Net) Delay(from, to string, d time.Duration) { n.link(from, to).distance = d }

// Permit registers fn, which can veto each randomly drawn Tail, Loss or Reset fault by returning false. A veto
// does not change any other random draw.
func (n *Net) Permit(fn func(f Fault, from, to string) bool) { n.permit = fn }

// strikes decides whether the fault f hits the data that is being sent, with probability 1/every. If so, it
// returns a random stream from which to draw the fault's size. Otherwise it returns nil.
func (l *link) strikes(f Fault, every int, r *rand.Rand) *rand.Rand {
	if every <= 0 {
		return nil
	}
	v := r.Uint64()
	if v%uint64(every) != 0 || (l.n.permit != nil && !l.n.permit(f, l.from, l.to)) {
		return nil
	}
	return rand.New(rand.NewPCG(v, l.key))
}

// delay returns a random latency for one message, in nanoseconds.
func (l *link) delay() int64 {
	c := &l.n.cfg
	d := c.LatencyMinNs
	if span := c.LatencyMaxNs - c.LatencyMinNs; span > 0 {
		d += int64(l.latency.Uint64() % uint64(span))
	}
	if size := l.strikes(Tail, c.TailEvery, l.tail); size != nil {
		d += logUniform(size, int64(time.Millisecond), max(c.TailMaxNs, int64(2*time.Millisecond)))
		l.n.count(Tail, true)
	}
	return d
}

// arrival returns the time at which the given number of bytes arrive if they are sent now. It accounts for
// bandwidth, a random latency, and retransmission after a random loss.
func (l *link) arrival(size int) clock.Instant {
	at := l.n.s.Now()
	if bps := cmp.Or(l.bytesPerSec, l.n.cfg.BytesPerSec); bps > 0 {
		l.free = max(l.free, at) + clock.Instant(int64(size)*int64(time.Second)/bps)
		at = l.free
	}
	at += clock.Instant(l.delay()) + clock.Instant(l.distance)
	if size := l.strikes(Loss, l.n.cfg.LossEvery, l.lost); size != nil {
		at += clock.Instant(int64(200*time.Millisecond) << size.IntN(6))
		l.n.count(Loss, true)
	}
	return at
}

// stop clogs or partitions the link, as b says, until unblock is called.
func (l *link) stop(b block) {
	if l.block == flowing {
		l.since = l.n.s.Now()
		l.hit = false
	}
	l.block = b
	l.n.log.Add(trace.NetFault, l.id, uint64(b), 0)
}

// blocked reports whether the link is partitioned or clogged. If so, it counts the fault as effective.
func (l *link) blocked() bool {
	if l.block == flowing {
		return false
	}
	if !l.hit {
		l.hit = true
		f := Clog
		if l.block == partitioned {
			f = Partition
		}
		l.n.counts[f].Effective++
	}
	return true
}

// unblock ends a clog or a partition. After a clog, the held data arrives at once. After a partition, each sender
// retransmits within its back-off, which grows with the length of the partition.
func (l *link) unblock() {
	if l.block == flowing {
		return
	}
	backoff := int64(l.n.s.Now() - l.since)
	backoff = min(max(backoff, 1), int64(time.Minute))
	was := l.block
	l.block = flowing
	l.n.log.Add(trace.NetFault, l.id, uint64(flowing), uint64(backoff))
	held := l.held
	l.held = nil
	for _, p := range held {
		p.waiting = false
		wait := l.delay()
		if was == partitioned {
			wait += int64(l.loss.Uint64() % uint64(backoff))
		}
		p.resends = l.n.after(wait)
		p.schedule(p.resends)
	}
}
