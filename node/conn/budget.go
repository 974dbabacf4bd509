package conn

import (
	"cmp"
	"math"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

const (
	// stallTime is how long a frame can make too little progress before it counts as stalled. The connection of a
	// stalled frame may be closed when another frame waits for memory.
	stallTime = 2 * time.Second
	// sweepDelay is how long a frame waits for memory before its task sweeps, which means closing the connections
	// of stalled frames. It is also the interval between sweeps.
	sweepDelay = 500 * time.Millisecond
	// A frame is of ordinary size if its whole buffer is at most 1/ordinaryParts of the Budget's limit. It may get
	// that buffer at once instead of growing it in steps; see admit.
	ordinaryParts = 64
	// refusalsMax bounds the cost of scanning a long queue: a scan stops after this many frames that do not fit.
	// Later frames move up in the queue, or retry by themselves after sweepDelay.
	refusalsMax = 16
	// After stalled frames have been closed, the overflow buffer goes to the newest waiting frame instead of the
	// oldest (see [Budget]). purgeSweeps is the number of sweeps for which this lasts. These sweeps take at least
	// twice stallTime, which is long enough to notice if the frames that got the freed memory stall too.
	purgeSweeps = int(2 * stallTime / (sweepDelay / 2))
)

// Budget limits the total memory of the large request frames of many connections.
//
// A frame's buffer grows as its bytes arrive, and [shares] bounds what each owner (a principal or host; see
// [OwnerOf]) holds. Frames that find no room wait in a queue, the smallest first. So that partly read frames
// cannot deadlock, the longest-waiting one gets the overflow buffer, which fits one whole frame and does not
// count against the limit.
//
// While a frame waits, the connections of stalled frames, whose bytes have stopped arriving, are closed. The
// senders of other old frames in the queue may have stopped too, which shows only once those frames are read
// again. So for a while the overflow buffer goes to the newest frame instead.
//
// A Budget also has separate limits for unread responses and for SASL messages: see [holders].
type Budget struct {
	mu       task.Mutex
	shares   shares
	free     freeList
	overflow int64      // bytes of the overflow buffer; 0 if it is free
	arriving []*arrival // the frames that hold memory and are not complete
	queue    []*claim   // the frames that wait for memory, sorted by compareClaims
	byAge    claim      // the sentinel of a ring of the same claims, oldest first
	sweepAt  clock.Instant
	// purging is set to purgeSweeps when closeStalled finds stalled frames, and counts down with each later search
	// for them. While it is positive, the overflow buffer goes to the newest waiting frame.
	purging int
	waitedN int64

	unread, handshakes holders
}

// buffer is memory from a Budget.
type buffer struct {
	bytes  []byte
	budget *Budget // nil if the bytes count against no Budget
	charge charge
}

// claim is a frame that waits for its next buffer.
type claim struct {
	t       *task.T
	a       *arrival
	since   clock.Instant
	number  int64 // the claim's sequence number, starting at 1
	granted bool

	older, newer *claim
}

// compareClaims puts frames of a smaller size class first, then those with more bytes already read, then older
// claims.
func compareClaims(x, y *claim) int {
	return cmp.Or(cmp.Compare(sizeClass(x.a.size), sizeClass(y.a.size)), cmp.Compare(y.a.read, x.a.read), cmp.Compare(x.number, y.number))
}

// NewBudget returns a budget of limit bytes. One frame at a time may exceed it.
func NewBudget(rt task.Runtime, limit int64) *Budget {
	b := &Budget{shares: newShares(limit), free: freeList{limit: min(limit, retainMax)}}
	b.byAge.older, b.byAge.newer = &b.byAge, &b.byAge
	b.mu.Init(rt, "conn.Budget")
	b.unread.init(rt, "an unread response", unreadMax)
	b.handshakes.init(rt, "an incomplete SASL message", handshakesMax)
	task.Audit(rt, func() { b.audit(rt) })
	if task.Checked(rt) {
		b.openAccounts(rt)
	}
	return b
}

// LimitUnread lowers the memory for unread responses to the given size, and that for incomplete SASL messages in
// proportion. It must be called before the Budget is used.
func (b *Budget) LimitUnread(bytes int64) {
	b.unread.limit = int(min(bytes, unreadMax))
	b.handshakes.limit = b.unread.limit / (unreadMax / handshakesMax)
}

// tryGrow returns the frame's next buffer, or nil if there is no room for it now. On success, the previous
// buffer is no longer charged.
func (b *Budget) tryGrow(a *arrival) []byte {
	b.mu.Lock()
	if !b.admit(a) {
		b.mu.Unlock()
		return nil
	}
	return b.allocateAndUnlock(a)
}

// grow is like tryGrow, but waits for room. It returns nil if t's task group stops.
func (b *Budget) grow(t *task.T, a *arrival) []byte {
	c := &claim{t: t, a: a, since: t.Now()}
	b.mu.Lock()
	if b.admit(a) {
		return b.allocateAndUnlock(a)
	}
	b.waitedN++
	c.number = b.waitedN
	b.enqueue(c)
	for !c.granted {
		b.mu.Unlock()
		reason := t.Poll(t.Now().Add(sweepDelay))
		if reason == task.TimedOut {
			b.closeStalled(t.Now())
		}
		b.mu.Lock()
		if reason == task.Stopping && !c.granted {
			b.dequeue(c)
			b.mu.Unlock()
			return nil
		}
		if !c.granted {
			b.grant(c)
		}
	}
	return b.allocateAndUnlock(a)
}

// allocateAndUnlock unlocks mu, and returns a buffer for the memory that a.charge has just reserved.
func (b *Budget) allocateAndUnlock(a *arrival) []byte {
	n := int(a.charge.bytes)
	buf := b.free.take(n)
	b.grantAndUnlock() // if the frame has moved to the overflow buffer, others may fit now
	if buf == nil {
		buf = make([]byte, n)
	}
	return buf[:min(n, a.size)]
}

// admit charges a frame for its next buffer if there is room; mu is held.
func (b *Budget) admit(a *arrival) bool {
	whole := charge{a.owner, advanced, bufferSize(a.size)}
	if a.trusted {
		if b.exchange(a, whole) {
			return true
		}
		oversized := !b.shares.canEverHold(whole)
		if oversized && b.admitOverflow(a) {
			return true
		}
	}
	if a.read < firstBytes {
		return false
	}
	// A frame that is small relative to the limit may get its whole buffer at once. If it had to grow in steps, it
	// could be blocked for long: partly read frames in the queue may hold all the memory that is allowed for
	// growing buffers, and a frame that waits in the queue is never closed as stalled.
	ordinary := whole.bytes <= b.shares.limit/ordinaryParts
	if ordinary && len(b.queue) > 0 && b.purging == 0 && b.exchange(a, whole) {
		return true // prefer the whole buffer while others are queued: each step of growth would cost a wait and a copy
	}
	return b.exchange(a, a.nextCharge()) || (ordinary && b.exchange(a, whole)) || b.admitOverflow(a)
}

func (b *Budget) exchange(a *arrival, next charge) bool {
	if !b.shares.exchange(a.charge, next) {
		return false
	}
	b.track(a, next)
	return true
}

func (b *Budget) admitOverflow(a *arrival) bool {
	if b.overflow > 0 {
		return false
	}
	b.shares.remove(a.charge)
	b.overflow = bufferSize(a.size)
	b.track(a, charge{a.owner, overflowing, b.overflow})
	return true
}

func (b *Budget) track(a *arrival, next charge) {
	if a.charge.bytes == 0 {
		a.index = len(b.arriving)
		b.arriving = append(b.arriving, a)
	}
	a.charge = next
}

// grant admits a waiting frame if there is room; mu is held.
func (b *Budget) grant(c *claim) bool {
	c.granted = b.admit(c.a)
	if c.granted {
		b.dequeue(c)
	}
	return c.granted
}

func (b *Budget) enqueue(c *claim) {
	at, _ := slices.BinarySearchFunc(b.queue, c, compareClaims)
	b.queue = slices.Insert(b.queue, at, c)
	c.older, c.newer = b.byAge.older, &b.byAge
	c.older.newer, c.newer.older = c, c
}

func (b *Budget) dequeue(c *claim) {
	c.older.newer, c.newer.older = c.newer, c.older
	at, _ := slices.BinarySearchFunc(b.queue, c, compareClaims)
	b.queue = slices.Delete(b.queue, at, at+1)
}

// nextForOverflow chooses the claim that gets the overflow buffer. The queue must not be empty, and mu must be
// held.
func (b *Budget) nextForOverflow() *claim {
	if b.purging == 0 {
		return b.byAge.newer
	}
	return slices.MaxFunc(b.queue, func(x, y *claim) int { return cmp.Compare(x.a.began, y.a.began) })
}

// grantAndUnlock admits and wakes the waiting frames that there is room for.
func (b *Budget) grantAndUnlock() {
	var wake []*task.T
	if len(b.queue) > 0 && b.overflow == 0 {
		if c := b.nextForOverflow(); b.admitOverflow(c.a) {
			c.granted = true
			b.dequeue(c)
			wake = append(wake, c.t)
		}
	}
	for refused := 0; refused < min(len(b.queue), refusalsMax); {
		if c := b.queue[refused]; b.grant(c) {
			wake = append(wake, c.t)
		} else {
			refused++
		}
	}
	b.mu.Unlock()
	for _, t := range wake {
		t.Wake()
	}
}

// finish removes a frame, complete or not, from b.arriving. It returns the frame's buffer, which the caller
// must release.
func (b *Budget) finish(a *arrival, bytes []byte) buffer {
	if a.charge.bytes == 0 {
		return buffer{}
	}
	b.mu.Lock()
	last := len(b.arriving) - 1
	b.arriving[a.index], b.arriving[last].index = b.arriving[last], a.index
	b.arriving[last] = nil
	b.arriving = b.arriving[:last]
	held := a.charge
	if held.kind != overflowing {
		held = b.shares.markEarned(held)
	}
	a.charge = charge{}
	b.grantAndUnlock()
	return buffer{bytes, b, held}
}

// recycle puts buf on the free list. buf must no longer count against the budget.
func (b *Budget) recycle(buf []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.free.put(buf)
}

// release returns the buffer's memory to the budget, and keeps buf.bytes for reuse unless it is nil.
func (buf buffer) release() {
	b := buf.budget
	if b == nil {
		return
	}
	b.mu.Lock()
	if buf.charge.kind == overflowing {
		b.overflow = 0
	} else {
		b.shares.remove(buf.charge)
	}
	// A frame that was granted memory takes its buffer only when its task runs. Under load there are many such
	// frames, so keep enough free buffers for them.
	b.free.setLimit(max(min(b.shares.limit, retainMax), b.shares.used.total))
	b.free.put(buf.bytes)
	b.grantAndUnlock()
}

// stalledConns returns the connections to close once some frame has waited sweepDelay for memory: those of all
// stalled frames, and that of the largest slow frame (see arrival.lags). A frame is spared if its owner holds
// less memory than every waiting owner, since that owner does not cause the shortage. The frame with the
// overflow buffer is not spared in this way. mu must be held.
func (b *Budget) stalledConns(now clock.Instant) (conns []*Conn) {
	leastHeld := b.shares.limit
	smallest := math.MaxInt
	for _, c := range b.queue {
		if now.Sub(c.since) >= sweepDelay {
			leastHeld = min(leastHeld, b.shares.heldBy(c.a.owner))
			smallest = min(smallest, c.a.size)
		}
	}
	if smallest == math.MaxInt {
		return nil
	}
	var lagging *arrival
	for _, a := range b.arriving {
		switch {
		case a.charge.kind != overflowing && b.shares.heldBy(a.owner) < leastHeld:
		case a.alive.stalled(now):
			conns = append(conns, a.conn)
		case a.lags(now, smallest) && (lagging == nil || a.charge.bytes > lagging.charge.bytes):
			lagging = a
		}
	}
	if lagging != nil {
		conns = append(conns, lagging.conn)
	}
	return conns
}

// closeStalled closes the connections that stalledConns returns, unless the task of another waiting frame has
// just done so.
func (b *Budget) closeStalled(now clock.Instant) {
	var stalled []*Conn
	b.mu.Lock()
	if now >= b.sweepAt {
		b.sweepAt = now.Add(sweepDelay / 2)
		b.purging = max(b.purging-1, 0)
		stalled = b.stalledConns(now)
		if len(stalled) > 0 {
			b.purging = purgeSweeps
		}
	}
	b.mu.Unlock()
	for _, c := range stalled {
		c.shut(refuse("a request arrives too slowly while others wait for its memory (queued.max.request.bytes)"))
	}
}

// Used returns the bytes in use, and the number of times that a frame has had to wait for memory.
func (b *Budget) Used() (bytes, waits int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.shares.used.total + b.overflow, b.waitedN
}
