package replica

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/internal/logs/dirmove"
	"seedlog/node/partition"
	"seedlog/storage"
)

func (m *Manager) newMover() *dirmove.Manager {
	rate := new(throttle)
	rate.init(m.rt)
	env := dirmove.Env{
		Self: m.self, Group: m.group, Config: m.config, Image: m.image.Load, Copied: rate.add,
		Throttled: func(now clock.Instant) bool { return rate.exceeded(m.config().AlterLogDirsThrottledRate, now) },
	}
	for _, d := range m.dirs {
		env.Dirs = append(env.Dirs, dirmove.Dir(d))
	}
	return dirmove.New(m.rt, env)
}

// wake makes the moves in progress check the metadata and the directories again.
func (m *Manager) wakeMovers() {
	if m.moves.Load() > 0 {
		m.mover.Wake()
	}
}

// movable implements dirmove.Host.
type movable struct{ *Partition }

func (p movable) TellPlace()                            { p.env.reportDir(p.key) }
func (p movable) Delete(t *task.T, future *storage.Log) { p.env.deleteDuplicate(t, future) }

func (p movable) Swapped(from, to *storage.Dir) {
	if !p.isClosed() {
		p.env.moveHost(from, -1)
		p.env.moveHost(to, 1)
	}
	p.synced()
}

func (p movable) Report(stage dirmove.Stage, to *storage.Dir, offset int64) {
	stages := [...]MoveStage{dirmove.Began: MoveBegan, dirmove.Resumed: MoveResumed, dirmove.Done: MoveDone, dirmove.Cancelled: MoveCancelled}
	p.env.emit(ReplicaMove{Topic: p.topic, Partition: p.key.Partition, To: to.Path(), Stage: stages[stage], Offset: offset})
	if stage == dirmove.Began || stage == dirmove.Resumed {
		p.env.moves.Add(1)
	}
}

func (p movable) Diverged(from, to int64, step partition.MoveStep) {
	p.env.emit(CopyDiverged{Topic: p.topic, Partition: p.key.Partition, From: from, To: to, Step: step})
}

func (p movable) Failed(err error) {
	p.env.emit(MoveFailed{Topic: p.topic, Partition: p.key.Partition, Err: err})
}
