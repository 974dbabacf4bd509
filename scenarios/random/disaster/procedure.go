package disaster

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/remote"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node"
	"seedlog/node/meta"
	"seedlog/node/quorum"
	"seedlog/node/quorum/offline"
	"seedlog/scenarios/check/reuse"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/scenarios/world"
	"seedlog/storage/checkpoint"
)

var errNoSurvivor = errors.New("all survivors have new disks")

// tool runs an offline recovery command on the stopped machine m, and powers the machine off as soon as the
// command returns. If the time limit passes first, tool powers it off then, and returns world.ErrInterrupted.
func (d *drill) tool(m *machine, limit time.Duration, command func(*task.T, disk.Disk, offline.StoppedNode) error) error {
	defer m.PowerLoss()
	return d.world.Tool(m.Machine, limit, func(t *task.T, fs disk.Disk) error { return command(t, fs, node.Stopped(m.config)) })
}

func (d *drill) makePlan() error {
	// Without Force, the plan is refused if a majority of the voters survives. That can happen here if the voter
	// set changed after the lost nodes were chosen.
	d.gapSize = reuse.DrawSize(d.rng)
	spec := offline.RecoverySpec{Force: true, OffsetGap: d.gapSize, NowMs: d.nodes[0].UnixMilli(), Entropy: func(b []byte) {
		for i := range b {
			b[i] = byte(d.rng.Uint32())
		}
	}}
	for _, m := range d.survived {
		if err := d.tool(m, stepTimeout, func(t *task.T, fs disk.Disk, n offline.StoppedNode) error {
			e, err := offline.ExportNode(t, fs, n)
			spec.Exports = append(spec.Exports, e)
			return err
		}); err != nil {
			return fmt.Errorf("exporting %s: %w", m.Name, err)
		}
	}
	if !slices.ContainsFunc(spec.Exports, func(e *offline.NodeExport) bool { return e.Position.EndOffset > 0 }) {
		return errNoSurvivor
	}
	d.rng.Shuffle(len(spec.Exports), func(i, j int) { spec.Exports[i], spec.Exports[j] = spec.Exports[j], spec.Exports[i] })
	plan, err := world.PlanRecovery(spec)
	if err != nil {
		return err
	}
	d.plan = plan
	return d.checkSource()
}

// apply applies the recovery plan to m. The first few attempts may be interrupted by a power loss, and are
// then repeated. Afterwards apply checks that the recovery has backed up all files of the old metadata log.
func (d *drill) apply(m *machine, force bool) error {
	old := copyOf(m.Disk)
	err := world.ErrInterrupted
	for tries := d.rng.IntN(4); errors.Is(err, world.ErrInterrupted); tries-- {
		limit := stepTimeout
		if tries > 0 {
			limit = harness.LogUniform(d.rng, 200*time.Microsecond, 50*time.Millisecond)
		}
		err = d.tool(m, limit, func(t *task.T, fs disk.Disk, n offline.StoppedNode) error {
			_, err := offline.ApplyRecovery(t, fs, n, d.plan, offline.ApplyOptions{Force: force})
			return err
		})
	}
	if err != nil && !errors.Is(err, offline.ErrRecovered) {
		return fmt.Errorf("applying the plan to %s: %w", m.Name, err)
	}
	dir := m.config.MetadataLogDir
	for _, name := range slices.Sorted(maps.Keys(old)) {
		if path.Dir(name) != dir+"/"+oracle.MetadataDir {
			continue
		}
		if b, ok := m.Disk.ReadFile(dir + "/quorum-backup.1/" + path.Base(name)); !ok || !bytes.Equal(b, old[name]) {
			return fmt.Errorf("the backup on %s lacks %s", m.Name, name)
		}
	}
	return nil
}

// recoverSurvivors applies the plan to the survivors and starts them in random order. It sometimes starts the
// lost nodes too, but never in a run with tiered storage, where they would change the object store.
func (d *drill) recoverSurvivors() error {
	for _, m := range d.survived {
		if err := d.apply(m, false); err != nil {
			return err
		}
	}
	if !d.moved && d.r.Tiers == nil && d.rng.IntN(2) == 0 {
		for _, m := range d.lost {
			m.Boot(m.config)
		}
	}
	for _, i := range d.rng.Perm(len(d.survived)) {
		d.world.Run(nil, harness.LogUniform(d.rng, 10*time.Millisecond, 8*time.Second))
		d.survived[i].Boot(d.survived[i].config)
	}
	return d.awaitReady(d.survived)
}

// refuseOldNodes starts the lost nodes with their old disks, and requires them to exit because the quorum was
// recovered without them. Restarted while the survivors are paused, they must exit again. The step is skipped
// if the lost nodes cannot learn of the recovery, because the addresses have changed or no survivor is a voter
// of the old quorum.
func (d *drill) refuseOldNodes() error {
	told := slices.ContainsFunc(d.survived, func(m *machine) bool { return d.r.Monitor.Quorum.Votes(m.server.ID) })
	if d.moved || !told {
		return nil
	}
	if err := d.awaitSuperseded(); err != nil {
		return err
	}
	for _, m := range d.survived {
		m.Pause()
		defer m.Resume()
	}
	return d.awaitSuperseded()
}

func (d *drill) awaitSuperseded() error {
	for _, m := range d.lost {
		if m.Incarnation() == nil {
			m.Boot(m.config)
		}
	}
	return d.await(func() error {
		for _, m := range d.lost {
			if _, err := m.Incarnation().Ended(); !errors.Is(err, quorum.ErrSuperseded) {
				return fmt.Errorf("%s, of the old quorum, is not refused: %v", m.Name, err)
			}
		}
		for _, m := range d.lost {
			m.Reap()
		}
		return nil
	})
}

// rejoin either applies the recovery plan to each lost node or replaces its disk, and then starts the node.
func (d *drill) rejoin() error {
	for _, m := range d.lost {
		m.PowerLoss()
	}
	for _, m := range d.lost {
		err := d.configure(m, false)
		// If the recovery uses an older copy of the object store, always replace the disk. The node may have uploaded
		// segments after that copy was made and then deleted them locally, so its log would have a gap.
		if d.rng.IntN(3) == 0 || (d.r.Tiers != nil && !d.newerBucket) {
			err = errors.Join(err, m.replaceDisk())
		} else {
			old := copyOf(m.Disk)
			d.expectKept(m, old)
			d.expectDeletions(foldersIn(old))
			err = errors.Join(err, d.apply(m, true))
		}
		if err != nil {
			return err
		}
	}
	for _, m := range d.lost {
		m.Boot(m.config)
	}
	return d.awaitReady(d.nodes)
}

func (m *machine) replaceDisk() error {
	m.Disk.Wipe()
	return m.Format(offline.FormatSpec{
		LogDirs: m.config.LogDirs, MetadataLogDir: m.config.MetadataLogDir, NodeID: m.server.ID, ClusterID: harness.ClusterID, Voters: offline.NoVoters,
	})
}

// replaceVoter sometimes replaces a voter's disk. The node must then become a voter with its new directory ID,
// through controller.quorum.auto.join.enable.
func (d *drill) replaceVoter() error {
	if len(d.lost) == 0 || d.rng.IntN(2) == 0 {
		return nil
	}
	m := d.lost[0]
	m.Kill()
	if err := m.replaceDisk(); err != nil {
		return err
	}
	m.Boot(m.config)
	return d.awaitVoters()
}

// remoteLogDeleted reports whether a partition is tiered in the recovered metadata, but its remote log is
// gone. That happens if the recovery lost the metadata record that deleted it. Such a partition waits for an
// operator, so it need not get in sync.
func (d *drill) remoteLogDeleted(topic *meta.Topic, index int32) bool {
	tiering := d.r.Servers[0].Tiering(d.image(), topic.Name)
	at := remote.Location{Topic: topic.ID, Generation: tiering.Generation, Partition: index}
	return tiering.Enabled && !d.r.Bucket.Live(at) && d.r.Excuse(checker.QuorumRecoveries, checker.DeletedTopic)
}

// awaitSync waits until every ISR is full and every controller has joined the quorum.
func (d *drill) awaitSync() error {
	if err := d.await(func() error {
		for topic := range d.image().Topics() {
			for i, p := range topic.Partitions {
				if p.Leader < 0 || len(p.ISR) < len(p.Replicas) || len(p.AddingReplicas)+len(p.RemovingReplicas) > 0 {
					if p.LeaderRecoveryState != 0 && d.remoteLogDeleted(topic, int32(i)) {
						continue
					}
					return fmt.Errorf("%s-%d is not in sync: %+v", topic.Name, i, *p)
				}
			}
		}
		return nil
	}); err != nil {
		return err
	}
	return d.awaitVoters()
}

// awaitVoters waits until every controller is a voter with its present disk.
func (d *drill) awaitVoters() error {
	var want []checkpoint.MetaProperties
	for _, m := range d.nodes {
		if m.isController() {
			b, _ := m.Disk.ReadFile(m.config.MetadataLogDir + "/meta.properties")
			p, err := checkpoint.ParseMetaProperties(b)
			if err != nil {
				return err
			}
			want = append(want, p)
		}
	}
	return d.do(func(t *task.T, c world.Conn) error {
		return world.Retry(t, func() error { return requireVoters(t, c, d.survived[0].Addr(), want) })
	})
}

func requireVoters(t *task.T, c world.Conn, addr string, want []checkpoint.MetaProperties) error {
	resp, err := c.Call(t, addr, wire.DescribeQuorum(2))
	if err != nil || len(resp.Topics) == 0 {
		return fmt.Errorf("DescribeQuorum fails: %v", err)
	}
	for _, node := range want {
		if !slices.ContainsFunc(resp.Topics[0].Partitions[0].CurrentVoters, func(v kmsg.DescribeQuorumResponseTopicPartitionReplicaState) bool {
			return v.ReplicaID == node.NodeID && v.ReplicaDirectoryID == node.DirectoryID
		}) {
			return fmt.Errorf("controller %d has not joined the quorum", node.NodeID)
		}
	}
	return nil
}
