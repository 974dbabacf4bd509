package replica

// A mirror deletes records only after the controller has recorded the deletion, whether it follows its source or has
// a retention of its own. Every later leader then has the same log start, to which a promotion raises the groups' offsets.

import (
	"slices"
	"time"

	"seedlog/clock/task"
	"seedlog/node/mirror"
	"seedlog/storage"
)

// mirrorDeletionMax is how long the controller may take to record deletions. It is short, because other partitions wait.
const mirrorDeletionMax = task.Timeout(2 * time.Second)

// ApplyDeletions records the deletions, and then makes them with one checkpoint for each log directory. The caller
// repeats those that fail.
func ApplyDeletions(t *task.T, c Controller, deletions []*Deletion) {
	RecordDeletions(t, c, deletions, t.Deadline(mirrorDeletionMax))
	deletions = slices.DeleteFunc(deletions, func(d *Deletion) bool { return d.Err != nil })

	storage.RaiseLogStarts(t, len(deletions), func(t *task.T, i int) *storage.StartMove {
		move, _ := deletions[i].Plan(t) // move is nil after an error
		return move
	}, func(t *task.T, i int, stored storage.StoredStart) {
		_ = stored.Apply(t)
		deletions[i].Partition.notifyWaiters()
	})
}

// mirrorDeletion returns a deletion in the current leader epoch, or nil unless this broker leads a mirror. It also
// returns nil during a promotion, which may already have read the log start.
func (p *Partition) mirrorDeletion() *Deletion {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.leader == nil || !p.mirrorState.ReadOnly() || p.mirrorState == mirror.Promoting {
		return nil
	}
	return &Deletion{Partition: p, LeaderEpoch: p.leader.LeaderEpoch()}
}

// expireMirrors applies the retention of the mirrors that this broker leads. Their followers adopt the log start.
func (m *maintenance) expireMirrors(t *task.T) {
	var deletions []*Deletion
	for r := range m.cleanables {
		p := r.(cleanable)
		settings := r.Settings()
		if !settings.Mirror {
			continue
		}
		if d := p.mirrorDeletion(); d != nil {
			d.LogStart = p.log.RetainedFrom(t, settings.RetentionMs, settings.RetentionBytes)
			if d.LogStart > p.log.LogStartOffset() && p.Settings() == settings { // the limits may have been raised meanwhile
				deletions = append(deletions, d)
			}
		}
	}
	ApplyDeletions(t, m.env.controller, deletions)
}

// MayExpire implements tiering.Replica.
func (p tierable) MayExpire(t *task.T, start int64) bool {
	d := p.mirrorDeletion()
	if d == nil {
		return !p.Settings().Mirror
	}

	d.LogStart = start
	RecordDeletions(t, p.env.controller, []*Deletion{d}, t.Deadline(mirrorDeletionMax))
	return d.Err == nil
}
