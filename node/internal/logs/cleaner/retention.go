package cleaner

import (
	"seedlog/clock/task"
	"seedlog/node/internal/failure/stuck"
	"seedlog/storage"
)

// runRetention applies retention to the logs periodically. Each interval is measured from the start of a
// check, so that the time a check takes does not delay the next one.
func (c *Cleaner) runRetention(t *task.T) {
	cfg := c.env.Config()
	next := t.Now().Add(millis(min(cfg.RetentionInitialDelayMs, cfg.RetentionCheckMs)))
	var failed []RetentionFailed
	for t.Sleep(next) && !t.Stopping() {
		next = t.Now().Add(millis(cfg.RetentionCheckMs))
		before := failed
		failed = c.checkRetention(t)
		c.trackRetention(before, failed)
	}
}

// trackRetention compares the failures of the previous retention check with those of the current one. A log
// that failed both is reported to Env.Failures.
func (c *Cleaner) trackRetention(before, now []RetentionFailed) {
	errs := map[LogID]error{}
	for _, e := range now {
		errs[e.LogID] = e.Err
	}
	for _, e := range before {
		e.Err = errs[e.LogID]
		stuck.Set(c.env.Failures, e, e.Err != nil)
	}
}

func (c *Cleaner) checkRetention(t *task.T) (failed []RetentionFailed) {
	var moves []*storage.StartMove
	var replicas []Replica
	for r := range c.env.Replicas {
		if t.Stopping() {
			break
		}
		m, err := r.Log().PlanRetention(t)
		if err != nil {
			failed = append(failed, RetentionFailed{idOf(r), err})
			c.env.Emit(failed[len(failed)-1])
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
	return failed
}
