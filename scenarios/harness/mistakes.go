package harness

// This file is the operator of a run with mistakes, such as a node that starts with an old copy of its files. The rule for such a
// run is that a node either loses nothing, or refuses to go on and names the remedy. The operator applies that remedy, and
// the whole contract must then hold. "When an operator must act" in docs/durability.md lists the refusals.

import (
	"slices"
	"strings"
	"time"

	"seedlog/clock"
	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/scenarios/oracle"
	"seedlog/sim"
	"seedlog/storage/checkpoint"
)

// mistakes is the part of a [BlackBox] that only a run with mistakes uses.
type mistakes struct {
	// expected is set by [BlackBox.ExpectMistakes].
	expected bool
	// AbridgedAt is when a node last lost its .producers files and kept Kafka's snapshots, which have one batch of each
	// producer. ForgottenBefore gets that time at the next loss, which may take the last copy of the other batches.
	AbridgedAt, ForgottenBefore clock.Instant
	// OldMetadata is set if the damaged node's metadata folder, but not its whole disk, was replaced by an old copy.
	OldMetadata bool
	// refused is the folder that the damaged node has refused to use and that an operator must move away, or "".
	refused string
	// unidentified is the partition whose topic ID an operator must restore on the damaged node, or "".
	unidentified string
	// cloned is set while a copy of the damaged node runs.
	cloned bool
	// clones has the machines of all copies so far.
	clones []string
	emptyVoters
}

// ExpectMistakes must be called before the faults of a run that may edit a node's files or clone a node. Such a run is judged
// only by what its applications see, because the files no longer show what a node has done.
func (b *BlackBox) ExpectMistakes() {
	b.expected = true
	b.Inspector.Finish()
}

// noteRefusal has the damaged node restarted if it reports that a partition waits for an operator. That must not happen while
// another replica can lead the partition.
func (b *BlackBox) noteRefusal(s *Server, e event.Event) {
	if !b.expected || s != b.damaged {
		return
	}

	switch e.Name() {
	case "repair-failed":
		if p := b.r.Cluster.Partition(PartitionOf(e)); p != nil && (p.Leader < 0 || slices.Equal(p.ISR, []int32{s.ID})) {
			b.r.World.Probe("operator-moved-refused-folder")
			b.refused = p.Name()
			s.Offline = true
		}
	case "node-stuck":
		for _, c := range s.Incarnation().Node.Stuck() {
			name := strings.TrimPrefix(c.Subject, "partition ")
			if p := b.r.Cluster.Partition(name); p != nil && p.Leader < 0 && b.withoutLog[name] && strings.Contains(c.Cause, "log repair --topic-id") {
				b.r.World.Probe("operator-restored-topic-id")
				b.unidentified = name
				s.Offline = true
			}
		}
	}
}

// hasRefused reports whether the process of s, which is about to end, has asked for a change of its files.
func (b *BlackBox) hasRefused(s *Server) bool {
	inc := s.Incarnation()
	if inc == nil {
		return false
	}
	if _, err := inc.Ended(); b.OldMetadata && err != nil && strings.Contains(err.Error(), "move "+oracle.MetadataDir+" out of") {
		b.refused = oracle.MetadataDir
	}
	return b.refused != "" || b.unidentified != ""
}

// followError does to a stopped node what its error has asked for: it restores a topic ID, or moves a folder away.
func (b *BlackBox) followError(s *Server) {
	for _, dir := range s.Recovery.LogDirs {
		if b.refused != "" {
			s.Disk.RemoveFolder(dir + "/" + b.refused)
		}
		if name := b.unidentified; name != "" && len(s.Disk.List(dir+"/"+name)) > 0 {
			id := b.Image.Topic(b.r.Cluster.Partition(name).Topic).ID
			s.Disk.WriteFile(dir+"/"+name+"/"+checkpoint.PartitionMetadataFile, checkpoint.EncodePartitionMetadata(id))
		}
	}
	b.refused = ""
	b.unidentified = ""
}

// Clone runs a second node with the settings of s on machine m, for at most d. If s is only a broker, the
// clone may take the place of s. If s is a voter, the clone must never vote, because Raft is unsafe with two
// voters of one identity. A clone first tries to contact s, and would start to vote if that timed out. So the
// clone of a voter is killed before that timeout.
func (b *BlackBox) Clone(s *Server, m *sim.Machine, d time.Duration) {
	settings := s.allSettings()
	settings["listeners"] = strings.ReplaceAll(settings["listeners"], s.Name, m.Name)
	cfg, _, err := config.Parse(settings)
	if err != nil {
		panic(err) // unreachable: s has already started with these settings
	}
	m.Boot(cfg)
	b.clones = append(b.clones, m.Name)
	b.damaged = s
	b.damagedAt = 0
	w := b.r.World
	original := s.Incarnation()
	if s.Voter {
		d = min(d, 1900*time.Millisecond) // just below controller.quorum.request.timeout.ms
	}
	until := w.Now().Add(d)
	var watch func()
	watch = func() {
		b.cloned = m.Up() && w.Now() < until && (!s.Voter || (s.Incarnation() == original && s.Up() && !s.Stopping()))
		if b.cloned {
			w.Sched.At(w.Now().Add(time.Millisecond), watch)
		} else {
			m.Kill()
		}
	}
	watch()
}

// IsNode reports whether a machine runs a node of this cluster, or a copy that [BlackBox.Clone] has made of one.
func (b *BlackBox) IsNode(machine string) bool {
	return b.r.ServerNamed(machine) != nil || slices.Contains(b.clones, machine)
}
