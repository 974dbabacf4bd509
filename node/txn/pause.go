package txn

import (
	"cmp"
	"slices"

	"seedlog/clock"
)

// Pause stops transactions from entering or leaving the state PrepareCommit, so that a backup can read the
// offsets of all partitions while the set of committed transactions stays the same. The affected commands wait
// until [Resume], or at most Ms milliseconds. Everything else continues, including the writing of markers.
//
// The reply is a []Markers with the transactions that are in PrepareCommit.
type Pause struct {
	// Token identifies the pause, and must not be 0.
	Token uint64
	Ms    int64
}

// Resume ends the [Pause] with the same token. The reply is a bool, which is false if that pause had ended
// before.
type Resume struct{ Token uint64 }

// pauseTimer is the key of the timer that ends a pause. It cannot collide with the other timers' keys, which
// are transactional ids and never empty.
const pauseTimer = ""

// pause is the state of a Pause command. Its token is 0 if there is none.
type pause struct {
	token   uint64
	waiters []waiter
}

// postpones reports whether commits are paused. If so, it queues the command until the pause ends.
func (p *pause) postpones(k Ticket, c Command) bool {
	if p.token != 0 {
		p.waiters = append(p.waiters, waiter{ticket: k, command: c})
	}
	return p.token != 0
}

func (c Pause) apply(s *Shard, k Ticket) {
	// A pause that replaces another keeps the earlier deadline, so that commits cannot wait indefinitely.
	if s.pause.token == 0 {
		s.fx.Timers = append(s.fx.Timers, Timer{pauseTimer, s.after(c.Ms)})
	}
	s.pause.token = c.Token
	var list []Markers
	for _, e := range s.committing { //order: sorted below
		list = append(list, e.markers())
	}
	slices.SortFunc(list, func(a, b Markers) int { return cmp.Compare(a.ID, b.ID) })
	s.reply(k, list)
}

func (c Resume) apply(s *Shard, k Ticket) {
	held := s.pause.token == c.Token
	s.reply(k, held)
	if held {
		s.endPause()
	}
}

func (s *Shard) endPause() {
	s.ready = append(s.ready, s.pause.waiters...)
	s.pause = pause{}
	s.fx.Timers = append(s.fx.Timers, Timer{pauseTimer, clock.Never})
}
