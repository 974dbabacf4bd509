package node

import (
	"fmt"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// enforceDirFailureTimeout ends the node if the controller has not acknowledged a failed log directory within
// log.dir.failure.timeout.ms. Only the controller can move the directory's partitions to other leaders.
func (b *broker) enforceDirFailureTimeout(t *task.T) {
	timeout := time.Duration(b.l.cfg.LogDirFailureTimeoutMs) * time.Millisecond
	deadlines := map[*openDir]clock.Instant{}
	for {
		seen, next := b.dirFailed.Generation(), clock.Never
		for _, d := range b.l.dirs {
			if !d.failedSinceStart() || b.acknowledged(d) {
				continue
			}
			if _, known := deadlines[d]; !known {
				deadlines[d] = t.Now().Add(timeout)
			}
			if t.Now() >= deadlines[d] {
				b.end(t, fmt.Errorf("no controller has acknowledged a failed log directory within log.dir.failure.timeout.ms (%v): %w", timeout, d.Err()))
				return
			}
			next = min(next, deadlines[d])
		}
		if b.dirFailed.Wait(t, seen, next) == task.Stopping {
			return
		}
	}
}

// failedSinceStart reports whether a registered log directory is offline. A lost one was never registered.
func (d *openDir) failedSinceStart() bool { return d.data && !d.lost && d.Err() != nil }

func (b *broker) acknowledged(d *openDir) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Contains(b.offlineDirs, d.id)
}
