package coord

import (
	"cmp"
	"fmt"

	"seedlog/clock/task"
	"seedlog/node/group"
	"seedlog/node/internal/share/sharestate"
)

// assertStep checks the core's invariants, but only in simulation. No timer may be between timers.due and its
// handling, because the core would take it for lost.
func (s *shard[K]) assertStep(t *task.T) {
	if !task.Checked(t.Runtime()) {
		return
	}
	armed := func(k K) bool { return s.timers.byKey[k] != nil }
	if err := s.core.check(armed, len(s.waiting)); err != nil {
		task.Violated(t.Runtime(), "assertion", "%s in epoch %d: %v", s.name, s.epoch, err)
	}
}

// check reports it once if the loaded records contradict each other, and then accepts everything. The simulator
// excuses that after a permitted loss; see group.Shard.CheckRecords.
func (g *groupCore) check(armed func(group.TimerKey) bool, unanswered int) error {
	err := g.CheckRecords()
	if !g.checked {
		g.checked = true
		g.loadedDamage = err != nil
		if g.loadedDamage {
			return fmt.Errorf("the loaded records contradict each other: %w", err)
		}
	}
	if g.loadedDamage {
		return nil
	}
	return cmp.Or(err, g.CheckInvariants(armed, unanswered))
}

func (c *txnCore) check(armed func(string) bool, unanswered int) error {
	return c.shard.CheckInvariants(armed, unanswered)
}

func (c *shareCore) check(armed func(sharestate.Job) bool, unanswered int) error {
	if unanswered > 0 {
		return fmt.Errorf("%d requests have no reply", unanswered)
	}
	return c.shard.CheckInvariants(armed)
}
