// Package shrink reduces a failing run to few faults, clients and operations.
//
// Any removal changes the timing of everything after it, so a candidate may pass by chance. When no
// candidate fails any more, the search therefore repeats them under other task schedules.
package shrink

import (
	"fmt"
	"slices"
	"time"

	"seedlog/scenarios"
)

// Run is a failing run.
type Run struct {
	// Reduction is nil for the whole seed.
	Reduction *scenarios.Reduction
	Parts     []scenarios.Usage
	// Length is how long the safety phase lasted.
	Length time.Duration
}

// Size measures a run.
type Size struct {
	Faults  int `json:"faults"`
	Clients int `json:"clients"`
	Ops     int `json:"operations"`
}

func (s Size) String() string {
	return fmt.Sprintf("faults=%d clients=%d operations=%d", s.Faults, s.Clients, s.Ops)
}

// weight orders sizes. A fault is as hard to follow as several operations.
func (s Size) weight() int { return 6*s.Faults + 2*s.Clients + s.Ops }

// Size returns the size of the run.
func (r Run) Size() (s Size) {
	for _, p := range r.Parts {
		switch p.Kind {
		case scenarios.FaultPart:
			s.Faults += p.Count
		case scenarios.ClientPart:
			s.Clients++
			s.Ops += p.Ops
		}
	}
	return s
}

// Minimize returns the smallest failing run that it finds. try runs a candidate and reports whether
// it fails in the same way. The search ends early once exhausted reports true.
func Minimize(failing Run, try func(*scenarios.Reduction) (Run, bool), exhausted func() bool) Run {
	s := &search{current: failing, best: failing, run: try, exhausted: exhausted}
	for idle := 0; idle < s.patience() && !exhausted(); idle++ {
		before := s.best.Size().weight()
		s.vary = idle > 0
		for _, kind := range []scenarios.PartKind{scenarios.TimingPart, scenarios.FaultPart, scenarios.ClientPart, scenarios.TopicPart} {
			s.remove(kind)
		}
		s.shorten()
		for _, factor := range []int{8, 6, 4, 3, 2} {
			s.compress(factor)
		}
		for _, p := range s.current.Parts {
			for s.narrow(p.Name) {
			}
		}
		if s.best.Size().weight() < before {
			idle = -1
		}
	}
	return s.best
}

type search struct {
	// current has the fewest parts and the tightest limits. It can still do more than best.
	current, best Run
	run           func(*scenarios.Reduction) (Run, bool)
	exhausted     func() bool
	// vary gives each candidate a new variant.
	vary     bool
	variants int
}

// patience is how many rounds without progress end the search. A large run is worth many more.
func (s *search) patience() int {
	weight := s.best.Size().weight()
	return 2 + weight*weight/200
}

// try runs the current reduction with a change, and keeps the change if the run still fails.
func (s *search) try(change func(*scenarios.Reduction)) bool {
	if s.exhausted() {
		return false
	}
	// The margin lets the same failure happen a little later.
	c := &scenarios.Reduction{Length: s.current.Length + time.Second}
	if old := s.current.Reduction; old != nil {
		c.Length, c.Variant, c.Speedup = min(c.Length, old.Length), old.Variant, old.Speedup
	}
	if s.vary {
		s.variants++
		c.Variant = s.variants
	}
	for _, p := range s.current.Parts {
		c.Parts = append(c.Parts, p.Part)
	}
	change(c)
	r, fails := s.run(c)
	if fails {
		r.Reduction = c
		s.current = r
		if r.Size().weight() <= s.best.Size().weight() {
			s.best = r
		}
	}
	return fails
}

func (s *search) names(kind scenarios.PartKind) (names []string) {
	for _, p := range s.current.Parts {
		if p.Kind == kind {
			names = append(names, p.Name)
		}
	}
	return names
}

// remove tries to drop the parts of a kind in ever smaller chunks, as delta debugging does.
func (s *search) remove(kind scenarios.PartKind) {
	for size := len(s.names(kind)); size > 0; size = min(size-1, (min(size, len(s.names(kind)))+1)/2) {
		for chunk := range slices.Chunk(s.names(kind), size) {
			present := s.names(kind)
			left := slices.DeleteFunc(slices.Clone(present), func(name string) bool { return slices.Contains(chunk, name) })
			if len(left) == len(present) || len(left) == 0 && kind == scenarios.TopicPart {
				continue
			}
			s.try(func(c *scenarios.Reduction) {
				c.Parts = slices.DeleteFunc(c.Parts, func(p scenarios.Part) bool { return slices.Contains(chunk, p.Name) })
			})
		}
	}
}

// shorten tries to end the safety phase earlier.
func (s *search) shorten() {
	for s.current.Length > 500*time.Millisecond && s.try(func(c *scenarios.Reduction) { c.Length = s.current.Length / 2 }) {
	}
}

// maxSpeedup ends compression: at this value nearly every disk call fails.
const maxSpeedup = 1000

// compress tries faults that come sooner with clients that do less. It removes the operations that
// only pass the time until a fault.
func (s *search) compress(factor int) {
	if s.current.Size().Ops < 2*factor {
		return
	}
	s.try(func(c *scenarios.Reduction) {
		c.Speedup = min(max(1, c.Speedup)*int64(factor), maxSpeedup)
		for i, p := range s.current.Parts {
			c.Parts[i].From /= time.Duration(factor)
			switch p.Kind {
			case scenarios.ClientPart:
				c.Parts[i].Limit = max(1, (p.Count+factor-1)/factor)
			case scenarios.FaultPart:
				c.Parts[i].Limit = p.Count
			}
		}
	})
}

// narrow tries to keep only the start or only the end of what a part does, and reports success.
func (s *search) narrow(name string) bool {
	i := slices.IndexFunc(s.current.Parts, func(p scenarios.Usage) bool { return p.Name == name })
	if i < 0 {
		return false
	}
	p := s.current.Parts[i]
	n := p.Count
	if p.Limit > 0 {
		n = min(n, p.Limit)
	}
	for _, limit := range slices.Compact([]int{max(1, n/8), n / 2, n * 3 / 4}) {
		if limit < 1 || limit >= n {
			continue
		}
		later := p.From + max(0, p.Last-p.From)*time.Duration(n-limit)/time.Duration(n)
		for _, from := range slices.Compact([]time.Duration{p.From, later}) {
			if s.try(func(c *scenarios.Reduction) { c.Parts[i].From, c.Parts[i].Limit = from, limit }) {
				return true
			}
		}
	}
	return false
}
