package cleaner

import (
	"slices"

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
	replicas := slices.Collect(c.env.Replicas)
	moves, errs := make([]*storage.StartMove, len(replicas)), make([]error, len(replicas))
	storage.RaiseLogStarts(t, len(replicas), func(t *task.T, i int) *storage.StartMove {
		if !t.Stopping() {
			moves[i], errs[i] = replicas[i].Log().PlanRetention(t)
		}
		return moves[i]
	}, func(t *task.T, i int, stored storage.StoredStart) {
		if m := moves[i]; stored.Apply(t) == nil {
			replicas[i].LogStartMoved()
			c.env.Emit(RetentionApplied{idOf(replicas[i]), m.From, m.To, m.DeletedBytes})
		}
	})
	for i, err := range errs {
		if err != nil {
			failed = append(failed, RetentionFailed{idOf(replicas[i]), err})
			c.env.Emit(failed[len(failed)-1])
		}
	}
	return failed
}
