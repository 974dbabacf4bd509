package storage

import (
	"seedlog/clock/task"
	"seedlog/storage/epoch"
)

// partOwner adapts a Log to the interfaces that its parts use: tierOwner, exportOwner, deferredOwner and
// backgroundOwner.
type partOwner struct{ l *Log }

func (o partOwner) err() error                        { return o.l.Err() }
func (o partOwner) failed(t *task.T, err error) error { return o.l.failed(t, err) }
func (o partOwner) flush(t *task.T) error             { return o.l.Flush(t) }
func (o partOwner) syncTo(t *task.T, to int64) error  { return o.l.SyncTo(t, to) }
func (o partOwner) enter(t *task.T)                   { o.l.enter(t) }
func (o partOwner) leave(t *task.T)                   { o.l.gate.Leave(t) }
func (o partOwner) producerCount() int                { return o.l.ProducerCount() }
func (o partOwner) takePoint(t *task.T) *pendingPoint { return o.l.writer.takePoint(t) }
func (o partOwner) scheduler() *syncScheduler         { return &o.l.Dir().syncs }
func (o partOwner) housekeeper() housekeeper          { return o.l.Dir() }
func (o partOwner) checkpointStart(t *task.T) error   { return o.l.Dir().CheckpointLogStarts(t) }

func (o partOwner) allEpochs() []epoch.Entry {
	o.l.mu.Lock()
	defer o.l.mu.Unlock()
	return o.l.epochs.Entries()
}

func (o partOwner) writeIndexes(t *task.T) {
	l := o.l
	l.enter(t)
	defer l.gate.Leave(t)
	if l.Err() != nil {
		return
	}
	if err := l.active().WriteIndexes(t, true); err != nil {
		_ = l.failed(t, err)
	}
}
