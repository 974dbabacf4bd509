package cleaner

import (
	"seedlog/clock/task"
	"seedlog/storage"
)

// runRetention checks at a fixed rate, so that the time a check takes does not delay the next one.
func (c *Cleaner) runRetention(t *task.T) {
	cfg := c.env.Config()
	next := t.Now().Add(millis(min(cfg.RetentionInitialDelayMs, cfg.RetentionCheckMs)))
	for t.Sleep(next) && !t.Stopping() {
		next = t.Now().Add(millis(cfg.RetentionCheckMs))
		c.checkRetention(t)
	}
}

func (c *Cleaner) checkRetention(t *task.T) {
	var moves []*storage.StartMove
	var replicas []Replica
	for r := range c.env.Replicas {
		if t.Stopping() {
			break
		}
		m, err := r.Log().PlanRetention(t)
		if err != nil {
			c.env.Emit(RetentionFailed{idOf(r), err})
		}
		if m != nil {
			moves, replicas = append(moves, m), append(replicas, r)
		}
	}
	storage.MoveLogStarts(t, moves)
	for i, m := range moves {
		if m.Done {
			replicas[i].LogStartMoved()
			c.env.Emit(RetentionApplied{idOf(replicas[i]), m.From, m.To, m.DeletedBytes})
		}
	}
}
