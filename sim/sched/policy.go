package sched

import (
	"math/bits"

	"seedlog/sim/trace"
)

// pick returns the index in s.runnable of the task to run next. The low 32 bits of the random number r make a
// uniform choice, which the Priorities and Starve policies may override.
// See doc.go for the overview.
func (s *Scheduler) pick(r uint64) int {
	n := len(s.runnable)
	i := int((r & 0xffffffff) * uint64(n) >> 32)
	if n > 1 {
		switch s.cfg.Policy {
		case Priorities:
			// One pick in 64 stays random, or a busy task could keep those of lower priority from ever running.
			if r>>58 != 0 {
				i = s.highest()
			}
		case Starve:
			if s.runnable[i].id == s.victim && r>>56 != 0 {
				i = (i + 1) % n
			}
		}
	}

	if p := s.runnable[i]; s.cfg.Policy != Random && p.streams.disturbances.oneIn(s.cfg.ChangeEvery) {
		s.changePoint(p, r)
	}
	return i
}

func (s *Scheduler) highest() int {
	best := 0
	for i, p := range s.runnable {
		if q := s.runnable[best]; p.priority > q.priority || (p.priority == q.priority && p.id < q.id) {
			best = i
		}
	}
	return best
}

// changePoint disadvantages task p from now on. Under the Priorities policy, p gets the lowest priority. Under
// the Starve policy, p becomes the task that is starved.
func (s *Scheduler) changePoint(p *proc, r uint64) {
	switch s.cfg.Policy {
	case Priorities:
		s.lowest--
		p.priority = s.lowest
	case Starve:
		s.victim = p.id
	}
	s.log.Add(trace.Policy, uint64(s.cfg.Policy), p.id, r)
}

// ready makes p runnable. With a probability of one in cfg.HoldEvery, it delays p first (see hold).
func (s *Scheduler) ready(p *proc, why reason) {
	// A task has only one event. A deadline that stayed in the heap would resume the task during a later wait.
	s.heap.remove(&p.ev)
	p.reason = why

	if p.streams.holds.oneIn(s.cfg.HoldEvery) {
		s.hold(p)
		return
	}
	s.enqueue(p)
}

// hold delays p by a random time of at least five microseconds. A delay four times as long is half as likely,
// so one delay in several hundred lasts seconds.
func (s *Scheduler) hold(p *proc) {
	r := p.streams.holds.Uint64()
	scale := int64(5_000) << (2 * min(bits.TrailingZeros32(uint32(r)), 10))
	ns := min(scale+int64(r>>40)*(3*scale>>24), s.cfg.HoldMaxNs)
	p.state = held
	s.log.Add(trace.Hold, p.id, uint64(ns), 0)
	s.heap.push(s.now+instant(ns), &p.ev)
}

// enqueue makes p runnable. If its process is paused, p runs only after Resume.
func (s *Scheduler) enqueue(p *proc) {
	p.state = runnable
	if p.rt.paused {
		p.rt.frozen = append(p.rt.frozen, p)
		return
	}
	s.runnable = append(s.runnable, p)
}

// exploreNow reports whether the running task is to yield at this point.
func (s *Scheduler) exploreNow() bool {
	// A task never yields while it holds a mutex. No other task can therefore find it held, and Lock never has to wait.
	return s.cur != nil && len(s.cur.locks) == 0 && s.cur.streams.disturbances.oneIn(s.cfg.YieldEvery)
}
