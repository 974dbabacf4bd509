package replica

import (
	"fmt"
	"maps"
	"slices"

	"seedlog/node/config"
	"seedlog/storage"
)

// preferredDirsMax bounds the number of preferred directories that clients can make the broker remember.
const preferredDirsMax = 10_000

// dirChooser chooses the log directories of new replicas. catalog.mu guards it.
type dirChooser struct {
	counts    map[*storage.Dir]int           // partitions per directory, including those being created
	preferred map[partitionName]*storage.Dir // the directories that clients requested, through MoveTo, for replicas that do not exist yet
}

func newDirChooser() dirChooser {
	return dirChooser{counts: map[*storage.Dir]int{}, preferred: map[partitionName]*storage.Dir{}}
}

// prefer sets a replica's preferred directory. It returns false if too many are set already.
func (c *dirChooser) prefer(n partitionName, d *storage.Dir) bool {
	if _, known := c.preferred[n]; !known && len(c.preferred) >= preferredDirsMax {
		return false
	}
	c.preferred[n] = d
	return true
}

// plan gives the new replicas in work the directories that they would get one after the other, so that a topic's
// partitions spread over the disks. The tasks that create the logs call choose in any order.
func (c *dirChooser) plan(dirs []Dir, cfg *config.Config, self int32, work []assignment) {
	trial := dirChooser{counts: maps.Clone(c.counts), preferred: map[partitionName]*storage.Dir{}}
	for i, a := range work {
		if at := slices.Index(a.state().Replicas, self); a.fresh && at >= 0 {
			trial.preferred[a.name()] = c.preferred[a.name()]
			work[i].planned, _ = trial.choose(dirs, cfg, a, at) // the log's creation reports that no directory is online
		}
	}
}

// choose returns the directory for a new log: the preferred one, or else the one that the metadata assigns, or
// else the planned one, or else the one with the fewest partitions. It adds the log to c.counts at once, because logs
// are created concurrently. The last argument is this broker's index in the partition's replicas.
func (c *dirChooser) choose(dirs []Dir, cfg *config.Config, a assignment, at int) (*storage.Dir, error) {
	var best *storage.Dir
	fewest := 0
	var failure error
	assigned := a.state().Directories
	isAssigned := func(d Dir) bool { return at < len(assigned) && assigned[at] == d.ID }
	preferred := c.preferred[a.name()] // overrides the metadata, as in Kafka
	delete(c.preferred, a.name())
	if preferred != nil && cfg.Cordoned(preferred.Path()) {
		preferred = nil
	}
	for _, d := range dirs {
		if err := d.Dir.Err(); err != nil {
			failure = err
			continue
		}
		if d.Dir == preferred || (preferred == nil && isAssigned(d)) {
			best = d.Dir
			break
		}
		n := c.counts[d.Dir]
		if d.Dir == a.planned {
			n = -1
		}
		if d.Dir.Full() {
			n += 1 << 29
		}
		if cfg.Cordoned(d.Dir.Path()) {
			n += 1 << 30 // use a cordoned directory as a last resort, because the replica is already assigned to this broker
		}
		if best == nil || n < fewest {
			best = d.Dir
			fewest = n
		}
	}
	if best == nil {
		return nil, fmt.Errorf("no log directory is online: %w", failure)
	}
	c.counts[best]++
	return best, nil
}
