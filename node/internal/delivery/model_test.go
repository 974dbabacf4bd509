package delivery

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"seedlog/clock"
)

// cell is the state of one offset.
type cell struct {
	state    State
	count    int16
	width    int64
	holder   Holder
	deadline clock.Instant
	storage  storage
}

// model is a window and a share coordinator with one cell per offset.
type model struct {
	rules      Rules
	start, end int64
	cells      []cell
}

func (m *model) set(o int64, state State) {
	c := &m.cells[o]
	c.state, c.holder, c.deadline, c.storage = state, 0, 0, changed
	m.end = max(m.end, o+1)
	m.advance()
}

func (m *model) advance() {
	for m.start < m.end && m.cells[m.start].state.finished() {
		m.start++
	}
}

func (m *model) giveUp(o int64) {
	if m.rules.DeadLetters {
		m.set(o, Archiving)
	} else {
		m.set(o, Archived)
	}
}

func (m *model) release(o int64) {
	if m.cells[o].count >= m.rules.DeliveryLimit {
		m.giveUp(o)
	} else {
		m.set(o, Available)
	}
}

func (m *model) skip(from, to int64) {
	for o := max(from, m.start); o < to; o++ {
		if m.cells[o].state == Available {
			m.set(o, Archived)
		}
	}
}

func (m *model) acquirable(o int64) bool {
	return o >= m.start && m.cells[o].state == Available && m.cells[o].storage == stored
}

// acquire returns the acquired offsets.
func (m *model) acquire(r Request, from, storedStart int64, batches []Batch) (got []int64) {
	threshold, suspects := max(2, (m.rules.DeliveryLimit+1)/2), int16(0)
	for _, b := range batches {
		m.skip(from, b.First)
		first := max(from, b.First)
		if from = b.Last + 1; b.Hidden {
			m.skip(first, from)
			continue
		}
		if int64(len(got)) >= r.MaxRecords {
			return got
		}
		for o, entered := first, false; o <= b.Last; o++ {
			if o >= m.end && (r.Exact || !entered) && o >= storedStart+m.rules.MaxLocks {
				return got
			}
			entered = entered || o >= m.end
			c := &m.cells[o]
			if !m.acquirable(o) {
				continue
			}
			if c.count >= m.rules.DeliveryLimit {
				m.giveUp(o)
				continue
			}
			if c.count >= threshold && len(got) == 0 {
				suspects, r.Exact = c.count, true
				r.MaxRecords = min(r.MaxRecords, max(1, c.width>>(c.count-threshold+1)))
				if c.count == m.rules.DeliveryLimit-1 {
					r.MaxRecords = 1
				}
			}
			if (c.count >= threshold || suspects > 0) && c.count != suspects || r.Exact && int64(len(got)) == r.MaxRecords {
				return got
			}
			c.state, c.count, c.holder, c.deadline = Acquired, c.count+1, r.Holder, r.Deadline
			got, m.end = append(got, o), max(m.end, o+1)
		}
	}
	return got
}

func (m *model) acknowledge(h Holder, a Ack, deadline clock.Instant) bool {
	kind := func(o int64) int8 { return a.Types[min(int(o-a.First), len(a.Types)-1)] }
	first := max(a.First, m.start)
	for o := first; o <= a.Last; o++ {
		c := m.cells[o]
		if (c.state != Acquired || c.holder != h || kind(o) == Renew && !m.rules.Renewal) && (c.state != Archived || kind(o) != Gap) {
			return false
		}
	}
	for o := first; o <= a.Last; o++ {
		switch kind(o) {
		case Gap:
			if m.cells[o].state == Acquired {
				m.set(o, Archived)
			}
		case Accept:
			m.set(o, Acknowledged)
		case Release:
			m.release(o)
		case Reject:
			m.giveUp(o)
		case Renew:
			m.cells[o].deadline = deadline
		}
	}
	return true
}

// store applies a write as the share coordinator does.
func (m *model) store(u Update) {
	m.start = max(m.start, u.Start)
	for _, r := range u.Ranges {
		for o := r.First; o <= r.Last; o++ {
			c := &m.cells[o]
			c.state, c.count, m.end = max(c.state, r.State), max(c.count, r.Count), max(m.end, o+1)
		}
	}
}

func (m *model) ranges() (ranges []Range) {
	for o := m.start; o < m.end; o++ {
		c := m.cells[o]
		if n := len(ranges) - 1; n >= 0 && ranges[n].Last == o-1 && ranges[n].State == c.state && ranges[n].Count == c.count {
			ranges[n].Last = o
		} else if c.state != Available || c.count > 0 {
			ranges = append(ranges, Range{o, o, c.state, c.count})
		}
	}
	return ranges
}

const modelOffsets = 120

// machine drives a window and its model.
type machine struct {
	w           *Window
	m           model
	coordinator model
	log         []Batch
	now         clock.Instant
	write       *Update // in flight
	accepted    map[int64]WriteID
	confirmed   map[int64]bool
}

func drawRules(t *rapid.T) Rules {
	return Rules{
		DeliveryLimit: rapid.Int16Range(2, 7).Draw(t, "limit"), MaxLocks: rapid.Int64Range(1, 40).Draw(t, "locks"),
		Renewal: rapid.Bool().Draw(t, "renewal"), DeadLetters: rapid.Bool().Draw(t, "dead letters"),
	}
}

func newMachine(t *rapid.T) *machine {
	start, rules := rapid.Int64Range(0, 5).Draw(t, "start"), drawRules(t)
	x := &machine{w: Load(rules, start, nil), accepted: map[int64]WriteID{}, confirmed: map[int64]bool{}}
	x.m = model{rules, start, start, make([]cell, modelOffsets)}
	x.coordinator = model{rules, start, start, make([]cell, modelOffsets)}
	for o := int64(0); o < modelOffsets-20; {
		b := Batch{o, o + rapid.Int64Range(0, 9).Draw(t, "size"), rapid.IntRange(0, 7).Draw(t, "hidden") == 7}
		x.log, o = append(x.log, b), b.Last+1
	}
	return x
}

func drawHolder(t *rapid.T) Holder { return Holder(rapid.IntRange(1, 3).Draw(t, "holder")) }

func (x *machine) acquire(t *rapid.T) {
	from, ok := x.w.Next()
	if !ok {
		return
	}
	r := Request{drawHolder(t), x.now + 10, rapid.Int64Range(1, 20).Draw(t, "max"), rapid.Bool().Draw(t, "exact"), rapid.Int64Range(1, 20).Draw(t, "batch")}
	batches := slices.DeleteFunc(slices.Clone(x.log), func(b Batch) bool { return b.Last < from })
	batches = batches[:min(len(batches), rapid.IntRange(1, 8).Draw(t, "batches"))]
	want := x.m.acquire(r, from, x.coordinator.start, batches)
	var got []int64
	for _, a := range x.w.Acquire(r, from, batches, nil) {
		for o := a.First; o <= a.Last; o++ {
			if got = append(got, o); x.confirmed[o] || a.Count != x.m.cells[o].count {
				t.Fatalf("offset %d delivered with count %d: confirmed %t, model %+v", o, a.Count, x.confirmed[o], x.m.cells[o])
			}
			if a.Count == 1 {
				x.m.cells[o].width = a.size()
			}
		}
	}
	if !slices.Equal(got, want) {
		t.Fatalf("acquired %v, want %v", got, want)
	}
}

func (x *machine) acknowledge(t *rapid.T) {
	a := Ack{First: rapid.Int64Range(max(x.m.start-2, 0), x.m.end).Draw(t, "first")}
	h := x.m.cells[a.First].holder
	if h == 0 || rapid.IntRange(0, 9).Draw(t, "stranger") == 9 {
		h = drawHolder(t)
	}
	a.Last = a.First
	for most := rapid.Int64Range(0, 20).Draw(t, "length"); a.Last-a.First < most && (most == 1 || x.m.cells[a.Last+1].holder == h); {
		a.Last++
	}
	n := rapid.SampledFrom([]int{1, int(a.Last - a.First + 1)}).Draw(t, "types")
	a.Types = rapid.SliceOfN(rapid.SampledFrom([]int8{Release, Release, Accept, Reject, Renew, Gap}), n, n).Draw(t, "type")
	id, _, err := x.w.Acknowledge(h, []Ack{a}, x.now+10)
	if ok := x.m.acknowledge(h, a, x.now+10); ok != (err == nil) {
		t.Fatalf("%+v: %v, but the model says %t", a, err, ok)
	}
	for o := a.First; o <= a.Last && err == nil; o++ {
		if kind := a.Types[min(int(o-a.First), n-1)]; kind == Accept || kind == Reject {
			x.accepted[o] = id
		}
	}
}

func (x *machine) releaseIf(match func(cell) bool) {
	for o, c := range x.m.cells {
		if c.state == Acquired && match(c) {
			x.m.release(int64(o))
		}
	}
}

func (x *machine) expire(t *rapid.T) {
	x.now += clock.Instant(rapid.IntRange(1, 8).Draw(t, "time"))
	x.w.Expire(x.now)
	x.releaseIf(func(c cell) bool { return c.deadline <= x.now })
}

func (x *machine) closeSession(t *rapid.T) {
	h := drawHolder(t)
	x.w.ReleaseAll(h)
	x.releaseIf(func(c cell) bool { return c.holder == h })
}

func (x *machine) compact(t *rapid.T) {
	i := rapid.IntRange(0, len(x.log)).Draw(t, "batch")
	x.log = slices.Delete(x.log, i, min(i+1, len(x.log)))
}

func (x *machine) deleteRecords(t *rapid.T) {
	logStart := rapid.Int64Range(0, min(x.m.end+3, modelOffsets-20)).Draw(t, "log start")
	if next, _ := x.w.Next(); next < logStart {
		x.m.skip(0, logStart)
	}
	x.w.SkipDeleted(logStart)
}

func (x *machine) restorage(from, to storage) {
	for o := range x.m.cells {
		if c := &x.m.cells[o]; c.storage == from {
			c.storage = to
		}
	}
}

// step begins a write, or completes the one in flight.
func (x *machine) step(t *rapid.T) {
	if x.write != nil {
		x.coordinator.store(*x.write)
		x.w.EndWrite()
		x.restorage(writing, stored)
		x.write = nil
	} else if x.w.Unwritten() {
		u := x.w.BeginWrite(nil)
		x.restorage(changed, writing)
		x.write = &u
		finished := slices.DeleteFunc(slices.Clone(x.m.cells[x.m.start:]), func(c cell) bool { return !c.state.finished() })
		if int(u.Finished) != len(finished) {
			t.Fatalf("%d finished offsets, want %d", u.Finished, len(finished))
		}
	}
}

func (x *machine) flush(t *rapid.T) {
	for x.write != nil || x.w.Unwritten() {
		x.step(t)
	}
	if x.coordinator.start != x.m.start {
		t.Fatalf("stored start offset %d, want %d", x.coordinator.start, x.m.start)
	}
	for o := x.m.start; o < x.m.end; o++ {
		c := x.m.cells[o]
		if c.state == Acquired {
			c.state, c.count = Available, c.count-1
		}
		if s := x.coordinator.cells[o]; s.state != c.state || s.count != c.count {
			t.Fatalf("offset %d is stored as %+v, want %+v", o, s, c)
		}
	}
}

// reload follows an uncertain write or a change of leader.
func (x *machine) reload(t *rapid.T) {
	if x.write != nil && rapid.Bool().Draw(t, "stored") {
		x.coordinator.store(*x.write)
	}
	ranges, old, oldCells := x.coordinator.ranges(), x.w, x.m.cells
	x.w, x.write, x.accepted = Load(x.m.rules, x.coordinator.start, ranges), nil, map[int64]WriteID{}
	x.m.start, x.m.end, x.m.cells = x.coordinator.start, x.coordinator.start, make([]cell, modelOffsets)
	for _, r := range ranges {
		for o := r.First; o <= r.Last; o++ {
			x.m.cells[o], x.m.end = cell{state: r.State, count: r.Count, width: r.size()}, o+1
		}
	}
	if rapid.Bool().Draw(t, "same leader") {
		x.w.KeepLocks(old)
		for o, c := range oldCells {
			if c.state == Acquired {
				x.m.cells[o], x.m.end = c, max(x.m.end, int64(o)+1)
			}
		}
	}
}

func (x *machine) writeDeadLetters(t *rapid.T) {
	most := rapid.Int64Range(1, 10).Draw(t, "most")
	due := x.w.DueDeadLetters(most)
	x.w.Archive(due, modelOffsets)
	for o := x.m.start; o < x.m.end && most > 0; o++ {
		if c := x.m.cells[o]; c.state == Archiving && c.storage == stored {
			x.m.set(o, Archived)
			most--
		}
	}
}

func (x *machine) check(t *rapid.T) {
	for o, id := range x.accepted {
		x.confirmed[o] = x.confirmed[o] || x.w.Stored(id)
	}
	if x.w.start != x.m.start || x.w.end != x.m.end {
		t.Fatalf("window [%d, %d), want [%d, %d)", x.w.start, x.w.end, x.m.start, x.m.end)
	}
	o := x.w.start
	for i, s := range x.w.spans {
		if s.First != o || s.Last < o || i > 0 && s.continues(&x.w.spans[i-1]) {
			t.Fatalf("span %d of %+v", i, x.w.spans)
		}
		for ; o <= s.Last; o++ {
			if c := x.m.cells[o]; c != (cell{s.State, s.Count, c.width, s.holder, s.deadline, s.storage}) {
				t.Fatalf("offset %d is %+v, want %+v", o, s, c)
			}
		}
	}
	next := x.m.start
	for next < x.m.end && !x.m.acquirable(next) {
		next++
	}
	if got, ok := x.w.Next(); got != next || ok != (next < x.m.end || next < x.coordinator.start+x.m.rules.MaxLocks) {
		t.Fatalf("next offset %d, %t; want %d", got, ok, next)
	}
}

func TestWindowMatchesPerOffsetModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		x := newMachine(t)
		settings := func(t *rapid.T) { x.m.rules = drawRules(t); x.w.Rules = x.m.rules }
		actions := []func(*rapid.T){
			x.acquire, x.acquire, x.acquire, x.acquire, x.acknowledge, x.acknowledge, x.acknowledge, x.flush, x.flush, x.step, x.step,
			x.expire, x.closeSession, x.writeDeadLetters, x.reload, x.compact, x.deleteRecords, settings,
		}
		for range 150 {
			actions[rapid.Uint32().Draw(t, "action")%uint32(len(actions))](t)
			x.check(t)
		}
	})
}
