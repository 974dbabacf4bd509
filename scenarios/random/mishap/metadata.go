package mishap

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/node"
	"seedlog/node/config"
	"seedlog/node/quorum"
	"seedlog/node/quorum/offline"
	"seedlog/scenarios/world"
)

// loseMajority starts four nodes, creates the topic "orders", and kills all nodes. It then gives two of the
// three voters (others) empty disks, or backups from before the topic existed. The third voter and a broker
// (survivors) keep their disks.
func (w *site) loseMajority() (survivors, others []*machine) {
	n := w.cluster(4)
	survivors = []*machine{n[0], n[3]}
	others = n[1:3]
	old := []world.Files{others[0].copyOf("/data"), others[1].copyOf("/data")}
	w.raiseEpoch(n)
	w.create("orders", survivors...)
	for _, m := range n {
		m.Kill() // kill the process instead of causing a power loss, which could lose the folder of an empty replica
	}
	if w.rng.IntN(2) == 0 {
		w.empty(others...)
		return survivors, others
	}
	for i, m := range others {
		m.restore("/data", old[i])
	}
	return survivors, others
}

// raiseEpoch restarts the nodes zero to two times, to raise the quorum epoch by a random amount.
func (w *site) raiseEpoch(nodes []*machine) {
	for range w.rng.IntN(3) {
		w.crash(nodes...)
		w.start(nodes...)
	}
}

func divergedQuorum(w *site) {
	survivors, others := w.loseMajority()
	w.start(others...)
	w.raiseEpoch(others)
	for i := range w.rng.IntN(2) * 20 {
		w.create(fmt.Sprint("other", i), others[0])
	}
	w.boot(survivors...)
	w.Run(nil, 15*time.Second)
	w.keeps("orders", survivors...)
	w.must(!survivors[0].Ready() && !survivors[1].Ready(), "a survivor has joined the other quorum")
	w.must(w.hasCondition("metadata-diverged", others...), "the other quorum does not report the survivors")
	w.create("undisturbed", others...)

	all := slices.Concat(survivors, others)
	for _, m := range all {
		m.Kill()
	}
	err := w.recover(all...)
	w.must(err != nil && strings.Contains(err.Error(), "different metadata"), "a recovery from both sides ends with %v", err)
	err = w.recover(survivors...)
	w.must(err == nil, "recovering the survivors: %v", err)
	w.recovered = true
	for _, m := range all {
		world.SetQuorum(m.settings, false, w.controllers())
	}
	w.empty(others...)
	w.serves("orders", survivors...)
	w.serves("orders", others...)
	w.keeps("orders", survivors...)
}

func outvotedSurvivor(w *site) {
	survivors, others := w.loseMajority()
	if w.rng.IntN(2) == 0 { // start the surviving voter last, so that at first only the surviving broker knows of the committed metadata
		w.boot(survivors[1], others[0])
		w.Run(nil, 5*time.Second)
		w.boot(others[1])
		w.Run(nil, 10*time.Second)
	}
	w.boot(survivors[0])
	w.Run(nil, time.Second)
	w.serves("orders", slices.Concat(survivors, others)...)
	w.keeps("orders", survivors...)
}

func emptiedVoter(w *site) {
	n := w.cluster(3)
	intact := n[0]
	emptied := n[1]
	lagging := n[2]
	old := emptied.copyOf(metadataLog)
	w.crash(lagging)
	w.create("orders", intact, emptied)
	w.crash(intact, emptied)
	restored := false
	switch w.rng.IntN(4) {
	case 0:
		emptied.restore(metadataLog, nil)
	case 1:
		emptied.restore(metadataLog, old)
		restored = true
	default:
		w.empty(emptied)
	}
	for range 2 { // the emptied node's vote must not elect the lagging node, not even after the emptied node restarts
		w.boot(emptied, lagging)
		w.Run(nil, 15*time.Second)
		w.must(!lagging.Ready(), "a leader without the committed metadata was elected")
		if w.err != nil {
			return // no node boots after a failure, and the next steps need a process
		}
		_, exit := emptied.Incarnation().Ended()
		// An old folder is refused if the directory's checkpoint shows that the log start has passed its snapshots.
		w.crash(emptied)
		if restored && errors.Is(exit, quorum.ErrLost) {
			emptied.restore(metadataLog, nil) // the remedy that the error gives
		}
	}
	w.serves("orders", n...)
	w.crash(intact)
	w.create("later", emptied, lagging)
}

func wrongMetadataLog(w *site) {
	w.voters = 1
	m := w.cluster(1)[0]
	old := m.copyOf(metadataLog)
	w.create("orders", m)
	m.Kill()
	current := m.copyOf("/data")

	m.settings["log.dirs"] = "/new,/data"
	w.must(w.format(m) != nil, "a second metadata directory is formatted")
	m.settings["log.dirs"] = "/data,/new"
	w.must(w.format(m) == nil, "a second data directory is not formatted")
	m.settings["log.dirs"] = "/new,/data"
	w.requireExit(m, "set metadata.log.dir=/data")
	m.settings["metadata.log.dir"] = "/data"

	m.restore(metadataLog, nil)
	m.Disk.RemoveFile("/data/metadata-history") // imitate data of an earlier release, which had no such record of the committed metadata
	w.requireExit(m, "has no records")
	m.restore("/data", current)
	w.serves("orders", m)
	w.Run(nil, time.Second)
	m.Kill()

	m.restore("/data", current) // roll back all of /data; only the metadata-history file in /new now shows that the metadata log is stale
	w.requireExit(m, "were committed")
	m.restore(metadataLog, old)
	w.requireExit(m, "quorum recover")
	w.keeps("orders", m)
	err := w.recover(m)
	w.must(err == nil, "recovering: %v", err)
	w.start(m)
}

// recover runs the steps of "seedlog quorum recover" on stopped nodes, without --force.
func (w *site) recover(nodes ...*machine) error {
	spec := offline.RecoverySpec{Entropy: func(b []byte) { b[0] = 1 }}
	if err := w.onEach(nodes, func(t *task.T, d disk.Disk, n offline.StoppedNode) error {
		e, err := offline.ExportNode(t, d, n)
		spec.Exports = append(spec.Exports, e)
		return err
	}); err != nil {
		return err
	}
	plan, err := world.PlanRecovery(spec)
	if err != nil {
		return err
	}
	return w.onEach(nodes, func(t *task.T, d disk.Disk, n offline.StoppedNode) error {
		_, err := offline.ApplyRecovery(t, d, n, plan, offline.ApplyOptions{})
		return err
	})
}

func (w *site) onEach(nodes []*machine, command func(*task.T, disk.Disk, offline.StoppedNode) error) error {
	for _, m := range nodes {
		cfg, _, err := config.Parse(m.settings)
		if err != nil || w.err != nil {
			return errors.Join(err, w.err)
		}
		if err := w.Tool(m.Machine, time.Minute, func(t *task.T, d disk.Disk) error { return command(t, d, node.Stopped(cfg)) }); err != nil {
			return err
		}
	}
	return w.err
}
