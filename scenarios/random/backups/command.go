package backups

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node/backup/restore"
	"seedlog/sim"
	"seedlog/sim/sched"
	"seedlog/sim/simstore"
)

// restoreWithin bounds the time of a restore.
const restoreWithin = 10 * time.Minute

// ownerKey is the object that names the cluster which may use a store.
const ownerKey = "owner"

// command is an operator's "seedlog storage restore" on one machine.
type command struct {
	machine *sim.Machine
	spec    restore.Spec
	// source is the bucket that a rehearsal reads. If it is nil, the restore takes over the machine's own store.
	source *simstore.Store
	// choose, if set, may change spec according to the result of a dry run.
	choose func(preview *restore.Report)

	// compare means that nothing changes the source, so a dry run must report the same figures as the restore.
	compare bool

	outage *outage
	// dryRun is the report that compare asks for.
	dryRun, report *restore.Report
	// ended is when the command finished, or 0.
	ended time.Duration
}

// start runs the command in the background. It sometimes interrupts the command, and then runs it again.
func (s *Scenario) start(c *command) {
	c.outage = s.drawOutage(c)
	s.attempt(c)
}

func (s *Scenario) attempt(c *command) {
	w := s.r.World
	kill := c.machine.StartTool("restore", func(t *task.T, d disk.Disk) {
		report, err := s.execute(t, d, c)
		if err != nil && !t.Runtime().(*sched.Runtime).Dead() && c.outage.excuses(err) {
			report, err = s.execute(t, d, c)
		}
		if t.Runtime().(*sched.Runtime).Dead() {
			return
		}
		c.report = report
		c.ended = s.now()
		if err != nil {
			s.r.Failf(checker.BackupComplete, "restore", "fails on %s: %v", c.machine.Name, err)
		} else {
			s.checkReport(c)
		}
	}, func() {})
	if s.rng.IntN(4) > 0 {
		return
	}
	s.sometimeWithin(s.draw(200*time.Millisecond, 5*time.Second), func() {
		_, formatted := c.machine.Disk.Size(dataDir + "/meta.properties")
		if _, unfinished := c.machine.Disk.Size(dataDir + "/restore-in-progress"); c.ended == 0 && (unfinished || !formatted) {
			kill()
			if s.rng.IntN(2) == 0 {
				c.machine.PowerLoss()
			}
			s.r.NoteFault(c.machine.Name, "the restore is interrupted")
			w.Probe("restore-interrupted")
			s.attempt(c)
		}
	})
}

func (s *Scenario) execute(t *task.T, d disk.Disk, c *command) (*restore.Report, error) {
	rt := t.Runtime().(*sched.Runtime)
	spec := &c.spec
	spec.Objects = c.outage.wrap(c.machine.Store.Attach(rt))
	spec.Disk = d
	spec.Rand = rt.Rand("restore")
	spec.Format.Entropy = rt.Entropy("restore")
	spec.Format.UnixMilli = t.UnixMilli()
	if c.source != nil {
		spec.Source = readOnly{c.outage.wrap(c.source.Attach(rt)), s.r}
	}
	if c.choose != nil {
		c.outage.beginCommand()
		preview, err := restore.Preview(t, *spec)
		if err != nil {
			return nil, err
		}
		c.choose(preview)
		c.choose = nil
		spec.Verify = false
	}
	if c.compare && c.dryRun == nil {
		verify := *spec
		verify.Verify = true
		verify.DryRun = true
		verify.Objects = readOnly{spec.Objects, s.r}
		c.outage.beginCommand()
		var err error
		if c.dryRun, err = restore.Run(t, verify); err != nil {
			return nil, err
		}
	}
	c.outage.beginCommand()
	owner, _ := c.machine.Store.Object(ownerKey)
	report, err := restore.Run(t, *spec)
	if !errors.Is(err, restore.ErrIncomplete) {
		return report, err
	}

	if now, _ := c.machine.Store.Object(ownerKey); c.source == nil && !bytes.Equal(now, owner) {
		s.r.Failf(checker.BackupComplete, c.machine.Name, "takes the store over, and then refuses: %v", err)
	}
	// The operator accepts the losses. The checks of the restored records then show whether they were justified.
	s.r.World.Probe("restore-refused")
	spec.Strict = false
	c.outage.beginCommand()
	return restore.Run(t, *spec)
}

// checkReport compares the report of a finished restore with that of its dry run.
func (s *Scenario) checkReport(c *command) {
	got, want := c.report, c.dryRun
	if c.spec.Strict && len(got.Losses()) > 0 {
		s.r.Failf(checker.BackupComplete, c.machine.Name, "succeeds with the losses %q, which nobody has accepted", got.Losses())
	}
	if want == nil {
		return
	}

	compare := func(what string, previewed, restored any) {
		if a, b := fmt.Sprintf("%+v", previewed), fmt.Sprintf("%+v", restored); a != b {
			s.r.Failf(checker.BackupComplete, c.machine.Name, "the dry run reports the %s %s, but the restore %s", what, a, b)
		}
	}
	compare("number of partitions", len(want.Partitions), len(got.Partitions))
	for i := range min(len(want.Partitions), len(got.Partitions)) {
		if !c.restoredAsPreviewed(got.Partitions[i], want.Partitions[i]) {
			compare("partition", want.Partitions[i], got.Partitions[i])
		}
	}
	compare("lost offsets", want.Lost, got.Lost)
	compare("undecided transactions", want.Undecided, got.Undecided)
	compare("skipped offsets", want.Skipped, got.Skipped)
	compare("number of gaps", len(want.Gaps), len(got.Gaps))
	for i := range min(len(want.Gaps), len(got.Gaps)) {
		if !gapAsPreviewed(got.Gaps[i], want.Gaps[i]) {
			compare("gap", want.Gaps[i], got.Gaps[i])
		}
	}
	compare("rewound offsets", want.Rewound, got.Rewound)
	compare("recoverable records", want.Recoverable, got.Recoverable)
	compare("number of groups", want.Groups, got.Groups)
	compare("number of offsets", want.Offsets, got.Offsets)
	compare("cut", want.CutMs, got.CutMs)
}

// restoredAsPreviewed compares a restored partition with its line in the dry run. A dry run counts whole tiered
// segments. A restore from another source copies them in parts, and omits the parts below the log start offset.
func (c *command) restoredAsPreviewed(got, want restore.Partition) bool {
	if c.source != nil && got.Tiered && 0 < got.Start && got.Start < got.End && 0 < got.Bytes && got.Bytes < want.Bytes {
		want.Bytes = got.Bytes
		want.NewestMs = min(want.NewestMs, got.NewestMs)
	}
	return got == want
}

// gapAsPreviewed compares a partition's gap with that in the dry run. The estimate grows with the time since the last backup, so the
// manual says that the restore's gap may end later.
func gapAsPreviewed(got, want restore.Lost) bool {
	want.End = max(want.End, got.End)
	return got == want
}

// finish waits until a started command has ended. The random faults of its stores end after half of the time, because
// no limit holds while they last: a restore can need thousands of requests, and each lost one costs a timeout.
func (s *Scenario) finish(c *command) bool {
	ended := func() bool { return c.ended != 0 }
	if !s.r.World.Run(func() bool { return ended() || s.r.Aborted() }, restoreWithin/2) {
		c.machine.Store.CalmDown()
		if c.source != nil {
			c.source.CalmDown()
		}
	}
	return s.r.Require("the restore on "+c.machine.Name+" ends", restoreWithin/2, ended) && s.wait(time.Millisecond)
}
