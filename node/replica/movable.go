package replica

import (
	"seedlog/clock/task"
	"seedlog/node/internal/logs/dirmove"
	"seedlog/node/partition"
	"seedlog/storage"
)

// movable adapts a Partition to dirmove.Host, so that it can be moved to another log directory.
type movable struct {
	*Partition
	catalog *catalog
}

func (p movable) AssignDirectory()                      { p.env.reportDir(p.key) }
func (p movable) Delete(t *task.T, future *storage.Log) { p.env.deleteDuplicate(t, future) }

func (p movable) Swapped(from, to *storage.Dir) {
	if !p.isClosed() {
		p.catalog.countInDir(from, -1)
		p.catalog.countInDir(to, 1)
	}
	p.synced()
}

func (p movable) Report(stage dirmove.Stage, to *storage.Dir, offset int64) {
	stages := [...]MoveStage{dirmove.Began: MoveBegan, dirmove.Resumed: MoveResumed, dirmove.Done: MoveDone, dirmove.Cancelled: MoveCancelled}
	p.env.emit(ReplicaMove{Topic: p.topic, Partition: p.key.Partition, To: to.Path(), Stage: stages[stage], Offset: offset})
	if stage == dirmove.Began || stage == dirmove.Resumed {
		p.catalog.noteMove()
	}
}

func (p movable) Diverged(from, to int64, step partition.MoveStep) {
	p.env.emit(CopyDiverged{Topic: p.topic, Partition: p.key.Partition, From: from, To: to, Step: step})
}

func (p movable) Failed(err error) {
	p.env.emit(MoveFailed{Topic: p.topic, Partition: p.key.Partition, Err: err})
}
