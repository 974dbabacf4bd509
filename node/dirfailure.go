package node

import (
	"fmt"
	"slices"

	"seedlog/clock"
	"seedlog/clock/task"
)

// enforceDirFailureTimeout stops the node if the controller has not acknowledged a failed log directory within
// log.dir.failure.timeout.ms. Stopping gets the broker fenced, which makes the controller elect other leaders
// for the directory's partitions.
func (b *brokerLifecycle) enforceDirFailureTimeout(t *task.T) {
	timeout := millis(b.env.cfg.LogDirFailureTimeoutMs)
	deadlines := map[*openDir]clock.Instant{}
	for {
		seen := b.dirFailed.Generation()
		next := clock.Never
		for _, d := range b.dirs {
			if !d.failedSinceStart() || b.acknowledged(d) {
				continue
			}
			if _, known := deadlines[d]; !known {
				deadlines[d] = t.Now().Add(timeout)
			}
			if t.Now() >= deadlines[d] {
				b.fail(t, fmt.Errorf("no controller has acknowledged a failed log directory within log.dir.failure.timeout.ms (%v): %w", timeout, d.Err()))
				return
			}
			next = min(next, deadlines[d])
		}
		if b.dirFailed.Wait(t, seen, next) == task.Stopping {
			return
		}
	}
}

// failedSinceStart reports whether d holds partitions and went offline after startup. A directory that was
// already offline at startup (d.lost) does not count, because it was never registered with the controller.
func (d *openDir) failedSinceStart() bool { return d.data && !d.lost && d.Err() != nil }

func (b *brokerLifecycle) acknowledged(d *openDir) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Contains(b.offlineDirs, d.id)
}
