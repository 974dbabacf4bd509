package check

import (
	"math/rand/v2"
	"slices"
	"strings"

	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/sim"
	"seedlog/sim/simdisk"
)

// powerLosses judges what a power loss would leave, at the steps in which a node renames, removes or truncates a file. Those are the steps
// that can expose unsynced data that an earlier step should have synced. Package promise judges the writes and the syncs themselves.
type powerLosses struct {
	rng *rand.Rand
	// seen counts the steps of each kind.
	seen map[diskStep]int
}

// diskStep is a kind of step, such as the removal of a ".log.deleted" file.
type diskStep struct {
	change simdisk.ChangeKind
	file   string // the name without its digits
}

// stepsAlwaysJudged is how many steps of each kind a run judges. Beyond them, the chance falls with each step, because parsing
// a log at each of a thousand equal checkpoints would cost more than the run.
const stepsAlwaysJudged = 4

func (c *powerLosses) Start(r *harness.Run) {
	c.rng = r.Rand("imagined power losses")
	c.seen = map[diskStep]int{}
	r.World.OnDiskChange(func(m *sim.Machine, change simdisk.Change) {
		s := r.ServerOn(m)
		changesNames := change.Kind == simdisk.Renamed || change.Kind == simdisk.Removed
		if s == nil || !s.Up() || !(changesNames || change.Kind == simdisk.Truncated) || !c.judges(change) {
			return
		}
		// The check waits until the disk call has returned, because other observers have yet to see it. For example, they
		// archive what a compaction removes.
		r.World.Sched.At(r.World.Now(), func() {
			if folder := c.folderOf(s, change.Path); folder != "" {
				s.Recovery.ImaginePowerLoss(folder, c.rng)
			}
		})
	})
}

func (c *powerLosses) judges(change simdisk.Change) bool {
	name := oracle.Base(change.Path)
	if i := strings.LastIndexAny(name, "0123456789"); i >= 0 {
		name = name[i+1:]
	}
	step := diskStep{change.Kind, name}
	c.seen[step]++
	return c.rng.IntN(c.seen[step]) < stepsAlwaysJudged
}

// folderOf returns the folder that a change of a path concerns, or "". A log directory's checkpoints concern all of its folders, so it draws one.
func (c *powerLosses) folderOf(s *harness.Server, path string) string {
	parent := oracle.Parent(path)
	if !slices.Contains(s.Recovery.LogDirs, parent) {
		return parent
	}
	folders := slices.DeleteFunc(s.Recovery.Dirs(), func(folder string) bool { return oracle.Parent(folder) != parent })
	switch {
	case slices.Contains(folders, path):
		return path
	case len(folders) == 0:
		return ""
	}
	return folders[c.rng.IntN(len(folders))]
}

func (*powerLosses) Verify(*harness.Run) {}
