package backups

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"seedlog/checker"
	"seedlog/checker/backup"
	"seedlog/node/backup/restore"
	"seedlog/node/config"
	"seedlog/node/quorum/offline"
	"seedlog/scenarios/harness"
	"seedlog/sim"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/sim/simstore"
)

const dataDir = "/data"

// trial is a restore to a spare machine, which leaves the cluster and its bucket alone.
type trial struct {
	cmd *command
	result
}

// newSpare adds a machine with an empty store, and returns the command that rehearses a restore there.
func (s *Scenario) newSpare() *command {
	w := s.r.World
	m := w.AddMachine(fmt.Sprint("spare", len(w.Machines())), simdisk.Config{}, sched.ClockParams{})
	m.Store = simstore.New(w.Sched)
	cfg := spareConfig(m, config.BackupRecords, fmt.Sprint(s.rng.IntN(2) == 0))
	spec := restore.Spec{Config: cfg, Brokers: []int32{1}, Format: offline.FormatSpec{
		LogDirs: []string{dataDir}, MetadataLogDir: dataDir, NodeID: 1, ClusterID: m.Name, Voters: offline.NoVoters,
	}}
	return &command{machine: m, source: w.Store, spec: spec}
}

// spareConfig returns the settings of a spare machine, with more as pairs of a name and a value.
func spareConfig(m *sim.Machine, more ...string) *config.Config {
	settings := map[string]string{
		"node.id": "1", "log.dirs": dataDir, "process.roles": "broker,controller", "controller.listener.names": "CONTROLLER",
		"listeners": fmt.Sprintf("PLAINTEXT://%s,CONTROLLER://%s:9093", m.Addr(), m.Name), "controller.quorum.voters": "1@" + m.Name + ":9093",
		"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1", "log.index.size.max.bytes": "1024",
		"remote.log.storage.system.enable": "true", "remote.log.manager.task.interval.ms": "300",
	}
	for pair := range slices.Chunk(more, 2) {
		settings[pair[0]] = pair[1]
	}
	cfg, _, err := config.Parse(settings)
	if err != nil {
		panic(err) // the settings are constants
	}
	return cfg
}

// startTrial starts a random kind of restore. It either rehearses from the live bucket, or uses a copy of the
// bucket, which may be damaged.
func (s *Scenario) startTrial() {
	w := s.r.World
	c := s.newSpare()
	x := &trial{c, s.newResult(c.machine.Name)}
	c.spec.OffsetGap = x.gap
	if s.rng.IntN(3) > 0 {
		c.source = copyBucket(simstore.New(w.Sched), w.Store)
		if s.rng.IntN(4) == 0 {
			x.damaged = true
			x.name = fmt.Sprint(x.name, " damaged=", damageBucket(c.source, s.rng, true))
			w.Probe("restore-damaged")
		}
	}
	setRestoreFaults(c.source, c.machine.Name, s.rng)
	if c.source != w.Store && s.rng.IntN(2) == 0 {
		c.machine.Store, c.source = c.source, nil
	}
	c.spec.Verify = s.rng.IntN(4) == 0
	c.spec.Strict = s.rng.IntN(4) > 0
	c.compare = c.source != w.Store && s.rng.IntN(2) == 0
	c.choose = func(preview *restore.Report) {
		s.checkDryRun(x, preview)
		c.spec.From = preview.From
		if c.source != nil {
			s.chooseOptions(x, preview)
		}
		s.chooseGapTopics(&x.result, x.certainTopics(preview, c.source == w.Store))
		c.spec.OffsetGapTopics = x.gapTopics
	}
	s.r.NoteFault(c.machine.Name, "a restore begins")
	s.trials = append(s.trials, x)
	s.start(c)
}

// checkDryRun checks that a dry run, which may verify all objects, finds no damage in an intact backup.
func (s *Scenario) checkDryRun(x *trial, preview *restore.Report) {
	// A slow dry run on the live bucket may miss objects that the cluster has deleted meanwhile. The cluster is
	// only sure to keep replaced packs for two intervals, and deleted tiered segments for s.keep. Verify must
	// recognize such packs.
	took := s.now() - x.Read.From
	overtaken := x.cmd.source == s.r.World.Store && took > s.keep && (s.tiered || (took > s.interval && !x.cmd.spec.Verify))
	switch {
	case len(preview.Unreadable) == 0:
	case x.damaged, overtaken, s.struck && s.disaster.needsSweep:
		s.r.Count(checker.RestoredRecords, 1)
		s.r.Excuse(checker.RestoredRecords, checker.DamagedBackup)
	case s.expiryFor(&x.result, preview).explainsObjects(preview.Unreadable):
		s.r.Count(checker.RestoredRecords, 1)
		s.r.Excuse(checker.RestoredRecords, checker.DamagedBackup)
	default:
		s.r.Failf(checker.BackupComplete, x.name, "a dry run cannot read %v, although nobody else has changed the bucket", preview.Unreadable)
	}
}

// chooseOptions draws the options that only a rehearsal has.
func (s *Scenario) chooseOptions(x *trial, preview *restore.Report) {
	spec := &x.cmd.spec
	spec.Deleted = s.rng.IntN(2) == 0
	if spec.Deleted {
		// The disaster may have destroyed packs with deleted records, which no broker can upload again.
		x.damaged = x.damaged || (s.struck && s.disaster.needsSweep)
		s.r.World.Probe("restore-deleted")
	}
	if s.rng.IntN(4) == 0 {
		live := x.cmd.source == s.r.World.Store
		for _, p := range preview.Partitions {
			drawn := p.Partition == 0 && !strings.HasPrefix(p.Topic, "restored-") && (!live || s.keep == long) && s.rng.IntN(2) == 0
			// The cluster may delete the topic before the restore reads the bucket. Only the catalog keeps a deleted topic.
			if drawn && (!live || slices.Contains(preview.BackedUp, p.Topic)) {
				spec.Topics = append(spec.Topics, p.Topic)
			}
		}
	}
	if len(preview.Times) > 0 && !s.struck && x.cmd.source != s.r.World.Store && s.rng.IntN(3) == 0 && spec.Topics == nil {
		spec.AtMs = preview.Times[s.rng.IntN(len(preview.Times))]
		x.Calm = (backup.Period{})
		x.Complete = 0
		if !s.tiered {
			x.Read.To = s.timeOf(spec.AtMs)
		}
		x.expiring = (spec.Deleted || s.tiered) && s.keep < long // an earlier catalog lists deleted records that have expired since
		s.r.World.Probe("restore-earlier")
	}
	x.Topics = spec.Topics
	x.Deleted = spec.Deleted
	x.name += fmt.Sprintf(" rehearsal topics=%v deleted=%v at=%d", spec.Topics, spec.Deleted, spec.AtMs)
}

// certainTopics returns topics that the restore is sure to have. A dry run cannot tell them if the restore reads the live
// bucket, or an earlier state of the backup.
func (x *trial) certainTopics(preview *restore.Report, live bool) (topics []string) {
	spec := &x.cmd.spec
	if live || spec.AtMs != 0 {
		return nil
	}
	for _, p := range preview.Partitions {
		if p.Partition == 0 && !strings.HasPrefix(p.Topic, "restored-") && (spec.Topics == nil || slices.Contains(spec.Topics, p.Topic)) {
			topics = append(topics, p.Topic)
		}
	}
	return topics
}

// awaitTrials waits for the rehearsals that read the live bucket.
func (s *Scenario) awaitTrials() bool {
	return !slices.ContainsFunc(s.trials, func(x *trial) bool { return x.cmd.source == s.r.World.Store && !s.finish(x.cmd) })
}

func (s *Scenario) checkTrials() {
	for _, x := range s.trials {
		x.Contents = s.inspect(x.cmd, func() {
			x.report = x.cmd.report
			s.checkReaders(&x.result, x.cmd.machine)
		})
		if !s.ok() {
			return
		}
		if x.cmd.source == s.r.World.Store {
			// The cluster keeps replaced objects only for a while, so a slow rehearsal may find some of them gone.
			x.Read.To = x.cmd.ended
			x.expiring = s.keep < long && (x.Deleted || s.tiered)
			x.damaged = x.damaged || x.Read.To-x.Read.From > max(s.keep, s.interval)
		}
		s.judge(&x.result)
		s.checkCleanup(x)
	}
}

// inspect waits for the restore to a spare machine, starts the node and reads its contents. It runs any further
// steps before it stops the node.
func (s *Scenario) inspect(c *command, then ...func()) (contents backup.Contents) {
	m := c.machine
	if !s.ok() || !s.finish(c) {
		return contents
	}
	harness.NotePhase(s.r, "the restore on "+m.Name+" is started and read")
	m.PowerLoss() // a finished restore must be durable
	m.Store.CalmDown()
	process := m.Boot(c.spec.Config)
	defer m.Kill()
	if !s.r.World.Run(m.Ready, time.Minute) {
		_, err := process.Ended()
		s.r.Failf(checker.BackupComplete, m.Name, "the restored node does not start: %v", err)
		return contents
	}
	contents = s.read(m)
	if _, enabled := process.Node.Backup(); c.source != nil && (enabled || len(m.Store.Keys(packPrefix)) > 0) {
		s.r.Failf(checker.BackupComplete, m.Name, "the rehearsal makes a backup of its own")
	}
	for _, step := range then {
		step()
	}
	return contents
}
