// Package wheel is a hierarchical timing wheel: many delayed operations, most of which are cancelled long
// before their time, with insertion and cancellation in constant time.
//
// The lowest level has twenty slots of one tick, which is a millisecond. Later deadlines are stored in higher
// levels, which are created on demand. A slot of a level spans the whole level below. When time reaches such a
// slot, its entries move down:
//
//	level 0   20 slots of 1 ms        reaches 20 ms ahead
//	level 1   20 slots of 20 ms       reaches 400 ms
//	level 2   20 slots of 400 ms      reaches 8 s
//	level 3   20 slots of 8 s         reaches 160 s, and so on
//
// Deadlines are rounded up to a tick and time down, so an entry never expires early, and at the latest by the
// first [Wheel.Advance] that is one tick past its deadline.
//
// The package reads no clock, starts no goroutine and has no callbacks. The caller sleeps until
// [Wheel.NextExpiry], advances the wheel, and collects expired entries with [Wheel.Pop]. A Wheel is not safe
// for concurrent use. Instants are non-negative nanoseconds of a monotonic clock.
//
// The mechanism is Varghese and Lauck's (1987, scheme 6 and 7); Kafka's purgatory uses it.
package wheel

import "math/bits"

const (
	// TickNs is the resolution in nanoseconds.
	TickNs = 1_000_000
	// Slots is the number of slots in each level.
	Slots = 20

	// farthest is the largest distance in ticks at which an entry is inserted, and fits in fourteen levels. A
	// later entry is inserted at that distance, and reinserted when time reaches its slot.
	farthest = 1 << 60
)

// Entry is one delayed operation. It can be embedded in the caller's own struct. The zero Entry is not
// pending. It must not be copied while it is pending.
type Entry[V any] struct {
	// Value is for the caller's use.
	Value V

	tick       int64
	in         *slot[V]
	prev, next *Entry[V]
}

// Pending reports whether the entry is in a wheel, or expired and not popped yet.
func (e *Entry[V]) Pending() bool { return e.in != nil }

// slot is a list of entries in insertion order.
type slot[V any] struct {
	head, tail *Entry[V]
	earliest   int64 // earliest tick of the entries; only a lower bound after a Cancel
	level      *level[V]
	index      int
}

type level[V any] struct {
	tick     int64  // the width of a slot, in ticks of the wheel
	occupied uint32 // bit i is set if slots[i] has an entry
	slots    [Slots]slot[V]
}

// Wheel holds the pending entries. Create one with [New].
type Wheel[V any] struct {
	cur     int64 // the tick that the wheel was advanced to
	n       int
	levels  []*level[V]
	expired slot[V]
}

// New returns an empty wheel whose time starts at the given instant.
func New[V any](now int64) *Wheel[V] {
	return &Wheel[V]{cur: max(now/TickNs, 0)}
}

// ceil is the first tick that is not before the instant.
func ceil(ns int64) int64 {
	if ns <= 0 {
		return 0
	}
	return (ns-1)/TickNs + 1
}

// Len returns the number of pending entries, including those that have expired but have not been popped.
func (w *Wheel[V]) Len() int { return w.n }

// Add schedules e for deadline. If e is already pending in this wheel, it is rescheduled.
func (w *Wheel[V]) Add(e *Entry[V], deadline int64) {
	w.Cancel(e)
	e.tick = ceil(deadline)
	w.n++
	w.insert(e)
}

// Cancel removes e and reports whether it was pending. Callers can use the result to complete an operation
// exactly once.
func (w *Wheel[V]) Cancel(e *Entry[V]) bool {
	if e.in == nil {
		return false
	}
	e.in.remove(e)
	w.n--
	return true
}

// Advance moves the wheel's time forward to the given instant, and expires the entries that are due by then.
// The wheel's time never moves backward.
func (w *Wheel[V]) Advance(now int64) {
	target := now / TickNs
	for {
		s, start := w.first()
		if s == nil || start > target {
			break
		}
		w.cur = max(w.cur, start)
		w.cascade(s)
	}
	w.cur = max(w.cur, target)
}

// Pop removes and returns an expired entry, or returns nil. The entries that one Advance expired are returned
// in tick order, with ties in any order.
func (w *Wheel[V]) Pop() *Entry[V] {
	e := w.expired.head
	if e != nil {
		w.Cancel(e)
	}
	return e
}

// NextExpiry returns the instant at which the next entry expires, or false if none is pending. After a Cancel
// the instant may be too early. Advancing to it then expires nothing, and the next call returns a later
// instant.
func (w *Wheel[V]) NextExpiry() (at int64, ok bool) {
	if w.expired.head != nil {
		return w.cur * TickNs, true
	}
	var earliest int64
	for _, l := range w.levels {
		if s, _ := l.first(w.cur); s != nil && (!ok || s.earliest < earliest) {
			earliest = s.earliest
			ok = true
		}
	}
	if earliest > (1<<63-1)/TickNs {
		return 1<<63 - 1, ok
	}
	return earliest * TickNs, ok
}

// insert adds e to the slot for its deadline, or to the expired list.
func (w *Wheel[V]) insert(e *Entry[V]) {
	if e.tick <= w.cur {
		w.expired.add(e)
		return
	}
	at := min(e.tick, w.cur+farthest)
	for i := 0; ; i++ {
		l := w.level(i)
		if at/l.tick-w.cur/l.tick < Slots {
			index := int(at / l.tick % Slots)
			s := &l.slots[index]
			if s.head == nil {
				l.occupied |= 1 << index
				s.level = l
				s.index = index
				s.earliest = e.tick
			}
			s.earliest = min(s.earliest, e.tick)
			s.add(e)
			return
		}
	}
}

// level returns level i, creating it if necessary.
func (w *Wheel[V]) level(i int) *level[V] {
	if i == len(w.levels) {
		tick := int64(1)
		if i > 0 {
			tick = w.levels[i-1].tick * Slots
		}
		w.levels = append(w.levels, &level[V]{tick: tick})
	}
	return w.levels[i]
}

// first returns the earliest occupied slot and its first tick.
func (w *Wheel[V]) first() (s *slot[V], start int64) {
	for _, l := range w.levels {
		if o, at := l.first(w.cur); o != nil && (s == nil || at < start) {
			s = o
			start = at
		}
	}
	return s, start
}

// first returns the level's earliest occupied slot from tick cur on, and that slot's first tick.
func (l *level[V]) first(cur int64) (*slot[V], int64) {
	if l.occupied == 0 {
		return nil, 0
	}
	turn := cur / l.tick
	from := int(turn % Slots)
	ahead := bits.TrailingZeros32(l.occupied>>from | l.occupied<<(Slots-from)&(1<<Slots-1))
	return &l.slots[(from+ahead)%Slots], (turn + int64(ahead)) * l.tick
}

// cascade moves the entries of s to lower levels or to the expired list.
func (w *Wheel[V]) cascade(s *slot[V]) {
	for s.head != nil {
		e := s.head
		s.remove(e)
		w.insert(e)
	}
}

func (s *slot[V]) add(e *Entry[V]) {
	e.in = s
	e.prev = s.tail
	e.next = nil
	if s.tail == nil {
		s.head = e
	} else {
		s.tail.next = e
	}
	s.tail = e
}

func (s *slot[V]) remove(e *Entry[V]) {
	if e.prev == nil {
		s.head = e.next
	} else {
		e.prev.next = e.next
	}
	if e.next == nil {
		s.tail = e.prev
	} else {
		e.next.prev = e.prev
	}
	e.in = nil
	e.prev = nil
	e.next = nil
	if s.head == nil && s.level != nil {
		s.level.occupied &^= 1 << s.index
	}
}
