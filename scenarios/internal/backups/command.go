package backups

import (
	"time"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/restore"
	"seedlog/sim"
	"seedlog/sim/sched"
	"seedlog/sim/simstore"
)

// restoreWithin bounds the time of a restore.
const restoreWithin = 5 * time.Minute

// command is an operator's "seedlog storage restore" on one machine.
type command struct {
	machine *sim.Machine
	spec    restore.Spec
	// source is the bucket that a rehearsal reads. If it is nil, the restore takes over the machine's own store.
	source *simstore.Store
	// choose, if set, may change spec according to the result of a dry run.
	choose func(preview *restore.Report)

	report *restore.Report
	// ended is when the command finished, or 0.
	ended time.Duration
}

// start runs the command in the background. It sometimes interrupts the command, and then runs it again.
func (s *Scenario) start(c *command) {
	w := s.r.World
	kill := c.machine.StartTool("restore", func(t *task.T, d disk.Disk) {
		report, err := s.execute(t, d, c)
		if t.Runtime().(*sched.Runtime).Dead() {
			return
		}
		if c.report, c.ended = report, s.now(); err != nil {
			s.r.Failf(checker.BackupComplete, "restore", "fails on %s: %v", c.machine.Name, err)
		}
	}, func() {})
	if s.rng.IntN(4) > 0 {
		return
	}
	s.sometimeWithin(time.Second, func() {
		_, formatted := c.machine.Disk.Size(dataDir + "/meta.properties")
		if _, unfinished := c.machine.Disk.Size(dataDir + "/restore-in-progress"); c.ended == 0 && (unfinished || !formatted) {
			if kill(); s.rng.IntN(2) == 0 {
				c.machine.PowerLoss()
			}
			s.r.NoteFault(c.machine.Name, "the restore is interrupted")
			w.Probe("restore-interrupted")
			s.start(c)
		}
	})
}

func (s *Scenario) execute(t *task.T, d disk.Disk, c *command) (*restore.Report, error) {
	rt, spec := t.Runtime().(*sched.Runtime), &c.spec
	spec.Objects, spec.Disk, spec.Rand = c.machine.Store.Attach(rt), d, rt.Rand("restore")
	spec.Format.Entropy, spec.Format.UnixMilli = rt.Entropy("restore"), t.UnixMilli()
	if c.source != nil {
		spec.Source = readOnly{c.source.Attach(rt), s.r}
	}
	if c.choose != nil {
		preview, err := restore.Preview(t, *spec)
		if err != nil {
			return nil, err
		}
		c.choose(preview)
		c.choose, spec.Verify = nil, false
	}
	return restore.Run(t, *spec)
}

// finish waits until a started command has ended.
func (s *Scenario) finish(c *command) bool {
	return s.r.Require("the restore on "+c.machine.Name+" ends", restoreWithin, func() bool { return c.ended != 0 }) && s.wait(time.Millisecond)
}
