package replica

import (
	"errors"
	"maps"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/storage"
)

// The reconciler creates a log in the background if the first attempt failed for a temporary reason, or if the
// replica is in the backlog. The backlog holds the new replicas of a metadata change that added too many to
// create at once.

// createRetryInterval is how often the reconciler retries creating a log after a temporary failure (see
// isDeferred).
const createRetryInterval = time.Second

// isDeferred reports whether a log's creation failed for a reason that may be temporary: the disk is full, or
// another folder has the log's name.
func isDeferred(err error) bool {
	return errors.Is(err, storage.ErrFull) || errors.Is(err, storage.ErrExists)
}

// createDeferred periodically retries creating the logs whose creation failed for a temporary reason, until
// t's group stops.
func (r *reconciler) createDeferred(t *task.T) {
	for t.Sleep(t.Now().Add(createRetryInterval)) {
		keys := slices.SortedFunc(maps.Keys(r.catalog.failures()), Key.Compare)
		for batch := range slices.Chunk(keys, r.backlog.batchSize()) {
			r.retryCreate(t, batch)
		}
	}
}

func (r *reconciler) retryCreate(t *task.T, keys []Key) {
	r.gate.Enter(t)
	defer r.gate.Leave(t)
	keys = slices.DeleteFunc(keys, func(k Key) bool { return !isDeferred(r.catalog.failure(k)) || t.Stopping() })
	image := r.env.image.Load()
	task.Overlap(t, "assign", len(keys), func(t *task.T, i int) {
		r.assign(t, image, assignment{topic: image.TopicByID(keys[i].Topic), index: keys[i].Partition, fresh: true})
	})
	for _, k := range keys {
		if _, err := r.catalog.lookup(k); err == nil {
			r.env.reportDir(k)
			if r.created != nil {
				r.created(t, k)
			}
		}
	}
}

// createBacklog creates the logs of the backlog until t's group stops.
func (r *reconciler) createBacklog(t *task.T) {
	for !t.Stopping() {
		if seen := r.backlog.changed.Generation(); !r.createBatch(t) {
			r.backlog.changed.Wait(t, seen, clock.Never)
		}
	}
}

// finishBacklog creates the remaining logs before shutdown. Otherwise the broker would treat them as lost when
// it restarts.
func (r *reconciler) finishBacklog(t *task.T) {
	r.backlog.close()
	for r.createBatch(t) {
	}
}

// createBatch creates the next batch of logs. It returns false if the backlog is empty.
func (r *reconciler) createBatch(t *task.T) bool {
	if r.backlog.empty() {
		return false
	}
	r.gate.Enter(t)
	defer r.gate.Leave(t)
	image := r.env.image.Load()
	work, n := r.backlog.takeBatch(image)
	if n == 0 {
		return false
	}
	r.assignAll(t, image, work)
	for _, a := range work {
		k := a.key()
		assigned, known := a.state().Dir(r.env.self)
		if dir, ok := r.moves.dirToReport(k); ok && known && dir != assigned {
			r.env.reportDir(k)
		}
	}
	r.backlog.finishBatch(n)
	return true
}
