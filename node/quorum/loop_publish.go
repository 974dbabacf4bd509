package quorum

// This file replays and publishes what is committed. Package raft has the overview.

import (
	"seedlog/clock/task"
	"seedlog/node/meta"
)

// replayChunk replays and publishes the next chunk of committed records. The loop handles messages between
// chunks, so that a long log does not keep this node from responding.
func (l *raftLoop) replayChunk(t *task.T) error {
	delta, err := l.replay.replayChunk(t, l.now)
	if err != nil {
		return err
	}
	return l.publish(delta)
}

// publishSnapshot publishes the first image if the loaded snapshot already has all that the leader has committed.
// There is then nothing to replay, and an idle cluster may commit no further record.
func (l *raftLoop) publishSnapshot() error {
	if l.replay.published || !l.core.HasLeadersHighWatermark() {
		return nil
	}
	return l.publish(new(meta.Delta))
}

// publish makes the replayed metadata image visible and queues its delta for the listeners. A newly elected
// leader starts to act as the controller here, once the replay has reached a record of its own epoch.
func (l *raftLoop) publish(delta *meta.Delta) error {
	r := l.replay
	delta, err := r.beforePublish(delta)
	if delta == nil {
		return err
	}

	if !delta.Empty() {
		l.history.files.request(r.next)
	}
	l.publisher.setImage(r.image, r.kraft)

	l.shared.Lock()
	l.term.commitLocked(r.next)
	l.publisher.enqueueLocked(delta)
	if l.leads() && r.next > l.begunAt && !r.behind() {
		l.term.beginLocked(l.begun.Epoch, r.image, l.log)
	}
	l.shared.Unlock()

	l.publisher.queued.Raise()
	l.term.changed.Raise()
	if r.afterPublish(delta) {
		l.offerSnapshot()
	}
	return nil
}

// offerSnapshot passes the replayed image to the snapshotter if a snapshot is due.
func (l *raftLoop) offerSnapshot() {
	if l.snapshotter.dueAt(l.replay) <= l.now {
		l.snapshotter.request(l.replay.captureSnapshot())
	}
}
