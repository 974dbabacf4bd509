package fault

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"time"

	"seedlog/checker/logfile"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/oracle"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
)

const (
	wholeDisk   = ""
	metadataLog = "/data/" + oracle.MetadataDir
)

// mistakes returns the faults that imitate operator errors. A run that has one must call
// [harness.BlackBox.ExpectMistakes], because the checks of the disks would report the changed files as a bug.
func mistakes() (kinds []kind) {
	for _, m := range []*mistake{
		emptyVolume(),
		{name: "old-volume", edit: (*volume).revert, needsCopy: true},
		{name: "old-folder", edit: func(v *volume) { v.replaceFolders(v.old) }, needsCopy: true},
		{name: "lost-topic-ids", edit: (*volume).loseTopicIDs},
		{name: "removed-folder", edit: func(v *volume) { v.replaceFolders(nil) }},
		{name: "removed-segments", edit: (*volume).removeSegments},
		{name: "removed-derived-files", edit: (*volume).removeDerived},
		{name: "removed-snapshots", edit: func(v *volume) { v.removeAll([]string{".producers", ".snapshot"}[:v.rng.IntN(3)]...) }},
		{name: "flipped-last-offset", edit: (*volume).flipLastOffsets},
	} {
		kinds = append(kinds, kind{name: m.name, fault: m})
	}
	return append(kinds, kind{name: "clone", fault: when{anyRun, (*Plan).clone}})
}

func emptyVolume() *mistake {
	return &mistake{name: "empty-volume", edit: func(v *volume) { clear(v.files) }}
}

// mistake stops a node, changes its files and starts it again.
type mistake struct {
	name      string
	edit      func(*volume)
	needsCopy bool
}

func (*mistake) Applies(*harness.Run) bool { return true }

func (m *mistake) Inject(p *Plan, rng *rand.Rand) (fired, effective bool) {
	s, other := p.two(rng)
	if !s.Ready() || !p.Run.CanLoseData(s) {
		return false, false
	}
	v := &volume{r: p.Run, s: s, rng: rng}
	wait := harness.LogUniform(rng, 300*time.Millisecond, 2*time.Second)
	if m.needsCopy && rng.IntN(2) == 0 {
		m.applyAfterTruncation(p, v)
		return false, false
	}
	if m.needsCopy {
		v.old = s.Disk.Backup(wholeDisk)
		wait = 3 * wait
	} else if rng.IntN(2) == 0 {
		p.loseAcknowledgements(rng)
	}
	// Losing this node's data is most dangerous if another replica lacks the data too. So often make another node
	// fall behind first, by isolating or stopping it.
	switch rng.IntN(5) {
	case 0:
		p.isolateServer(other, rng)
	case 1, 2:
		p.After(wait-200*time.Millisecond, other.Stop)
	}
	p.After(wait, func() { m.stopAndApply(p, v) })
	return false, false
}

// applyAfterTruncation makes the node a leader and disconnects its followers, so that it gets unreplicated
// records. It backs up the disk to v.old, kills the node, and applies the mistake after the node has returned
// and truncated a log.
func (m *mistake) applyAfterTruncation(p *Plan, v *volume) {
	s := v.s
	rng := v.rng
	p.promote(s)
	p.After(200*time.Millisecond, func() {
		isolatedFor := harness.LogUniform(rng, 200*time.Millisecond, time.Second)
		for _, o := range p.Run.Servers {
			if o != s {
				p.Run.World.Net.RefuseFor(o.Name, s.Name, isolatedFor)
				p.Run.World.Net.ResetAll(o.Name, s.Name)
			}
		}
		p.After(isolatedFor-time.Millisecond, func() {
			if !s.Ready() || !p.Run.BlackBox.Intact() {
				return
			}
			v.old = s.Disk.Backup(wholeDisk)
			p.Crash(s, false)
			p.on(func(x signal) bool { return x.machine == s.Name && x.name == "log-truncated" }, func(signal) {
				p.After(harness.LogUniform(rng, 100*time.Millisecond, 3*time.Second), func() {
					if rng.IntN(2) == 0 { // stop this node last of all, so that it stays eligible to lead
						p.stopOthers(s)
					}
					p.After(100*time.Millisecond, func() { m.stopAndApply(p, v) })
				})
			})
		})
	})
}

func (p *Plan) stopOthers(s *harness.Server) {
	for _, o := range p.Run.Servers {
		if o != s {
			o.StopWithCluster()
		}
	}
}

func (m *mistake) stopAndApply(p *Plan, v *volume) {
	if p.Run.BlackBox.Intact() && v.rng.IntN(3) > 0 {
		v.s.Stop()
	}
	m.applyWhenStopped(p, v, v.s.Boots)
}

func (m *mistake) applyWhenStopped(p *Plan, v *volume, boots int) {
	switch {
	case !p.Run.BlackBox.Intact() || v.s.Boots != boots:
	case v.s.Stopping():
		p.After(5*time.Millisecond, func() { m.applyWhenStopped(p, v, boots) })
	default:
		m.apply(p, v)
	}
}

func (m *mistake) apply(p *Plan, v *volume) {
	s := v.s
	down := harness.LogUniform(v.rng, 10*time.Millisecond, 3*time.Second)
	s.Crash(false)
	v.files = s.Disk.Backup(wholeDisk)
	m.edit(v)
	p.Run.BlackBox.Damage(s)
	p.Run.BlackBox.ForgottenBefore = p.Run.BlackBox.AbridgedAt
	if slices.Contains(v.changed, ".producers") && !slices.Contains(v.changed, ".snapshot") {
		p.Run.BlackBox.AbridgedAt = p.Run.World.Now()
	}
	p.Run.BlackBox.OldMetadata = m.needsCopy && slices.Contains(v.changed, metadataLog+"/")
	p.Run.CountFault(m.name, true)
	p.Run.NoteFault(s.Name, "%s %s", m.name, v.changed)
	p.Run.BlackBox.EditFiles(s, func() {
		s.Disk.Wipe()
		s.RestoreSpace()
		s.Disk.Restore(v.files)
	})
	s.Formatting = len(v.files) == 0
	s.Replaced = s.Replaced || s.Formatting
	if s.Formatting {
		p.formatAgain(s, down)
	} else {
		p.BootIn(s, down)
	}
	// Sometimes crash other nodes too, so that the changed node may restart first and become a leader.
	outage := v.rng.IntN(3) == 0
	for _, o := range p.Run.Servers {
		if o != s && o.Up() && (outage || v.rng.IntN(8) == 0) {
			p.Crash(o, false)
		}
	}
	p.on(func(x signal) bool { return x.machine == s.Name && x.name == "follower-began" }, func(signal) {
		p.After(harness.LogUniform(v.rng, 100*time.Millisecond, 2*time.Second), func() { p.promote(s) })
	})
}

// volume is the files of a stopped node, and an older copy of them.
type volume struct {
	r          *harness.Run
	s          *harness.Server
	rng        *rand.Rand
	files, old simdisk.Backup
	// changed lists the paths and path prefixes that the mistake has affected.
	changed []string
}

// segments returns the paths of the .log files in a backup, grouped by folder.
func segments(files simdisk.Backup) (folders [][]string) {
	for _, name := range files.Paths() {
		if last := len(folders) - 1; path.Ext(name) != ".log" {
			continue
		} else if last >= 0 && path.Dir(folders[last][0]) == path.Dir(name) {
			folders[last] = append(folders[last], name)
		} else {
			folders = append(folders, []string{name})
		}
	}
	return folders
}

// replaceFolders replaces the folders of random logs with those in the given backup. It sometimes also
// replaces or removes the offset checkpoints, by which the node would detect the change.
func (v *volume) replaceFolders(with simdisk.Backup) {
	for _, folder := range segments(v.files) {
		if v.rng.IntN(3) > 0 {
			v.replace(path.Dir(folder[0])+"/", with)
		}
	}
	// Keep the checkpoints if the metadata folder was replaced. Replacing both would duplicate the fault
	// "old-volume".
	if from := []simdisk.Backup{nil, with}[v.rng.IntN(2)]; v.rng.IntN(2) == 0 && !slices.Contains(v.changed, metadataLog+"/") {
		for _, dir := range v.s.Recovery.LogDirs {
			v.replace(dir+"/recovery-point-offset-checkpoint", from)
			v.replace(dir+"/replication-offset-checkpoint", from)
		}
	}
}

// replace replaces the files whose paths start with prefix by those in the given backup. A nil backup removes
// them.
func (v *volume) replace(prefix string, with simdisk.Backup) {
	if with != nil && strings.HasPrefix(metadataLog+"/", prefix) && !v.othersHaveMetadata() {
		return
	}
	v.changed = append(v.changed, prefix)
	maps.DeleteFunc(v.files, func(name string, _ simdisk.CopiedFile) bool { return strings.HasPrefix(name, prefix) })
	for _, name := range with.Paths() {
		if strings.HasPrefix(name, prefix) {
			v.files[name] = with[name]
		}
	}
}

func (v *volume) revert() { v.replace(wholeDisk+"/", v.old) }

// othersHaveMetadata reports whether the other voters have the same quorum state and metadata log end as this
// node. Only then may a fault revert the node's metadata log to a backup, because Raft is unsafe if a voter
// unknowingly forgets a vote or a record that it has acknowledged.
func (v *volume) othersHaveMetadata() bool {
	state := func(s *harness.Server) string {
		files := s.Disk.Backup(metadataLog)
		end := ""
		for _, name := range slices.Concat(segments(files)...) {
			if batches, _, _ := logfile.Scan(files[name].Content); len(batches) > 0 {
				end = fmt.Sprint(batches[len(batches)-1].Epoch, batches[len(batches)-1].Last)
			}
		}
		_, leader, _ := strings.Cut(string(files[metadataLog+"/quorum-state"].Content), `"leaderId"`)
		leader, _, _ = strings.Cut(leader, `"voted`)
		return end + leader
	}
	own := state(v.s)
	differs := func(o *harness.Server) bool { return o.Voter && state(o) != own }
	return !v.s.Voter || (!strings.Contains(own, ":-1") && !slices.ContainsFunc(v.r.Servers, differs))
}

// removeSegments picks random partitions and removes one segment from each, with or without its indexes. It
// often chooses the oldest segment.
func (v *volume) removeSegments() {
	for _, folder := range segments(v.files) {
		name := folder[v.rng.IntN(len(folder))*v.rng.IntN(2)]
		if path.Dir(name) != metadataLog && v.rng.IntN(2) == 0 {
			v.replace(strings.TrimSuffix(name, []string{"", "log"}[v.rng.IntN(2)]), nil)
		}
	}
}

// removeDerived picks random kinds of file that a node can rebuild, and removes all files of those kinds.
func (v *volume) removeDerived() {
	for _, suffixes := range [][]string{
		{".index", ".timeindex"}, {".txnindex"}, {".producers"}, {".snapshot", ".producers"}, {"segment-summaries"}, {"segment-recovery-point"},
		{"leader-epoch-checkpoint"}, {"recovery-point-offset-checkpoint"}, {"replication-offset-checkpoint"}, {"log-start-offset-checkpoint"},
		{"cleaner-offset-checkpoint"}, {".kafka_cleanshutdown"},
	} {
		if v.rng.IntN(2) == 0 {
			v.removeAll(suffixes...)
		}
	}
}

func (v *volume) removeAll(suffixes ...string) {
	v.changed = append(v.changed, suffixes...)
	for _, suffix := range suffixes {
		maps.DeleteFunc(v.files, func(name string, _ simdisk.CopiedFile) bool {
			return strings.HasSuffix(name, suffix) && path.Dir(name) != metadataLog
		})
	}
}

// loseTopicIDs picks random partitions, and removes or damages their partition.metadata.
func (v *volume) loseTopicIDs() {
	for _, folder := range segments(v.files) {
		name := path.Dir(folder[0]) + "/partition.metadata"
		file, exists := v.files[name]
		if !exists || path.Dir(name) == metadataLog || v.rng.IntN(3) == 0 {
			continue
		}
		v.changed = append(v.changed, name)
		file.Content = oracle.WithoutTopicID(v.rng, file.Content)
		if file.Content == nil {
			delete(v.files, name)
		} else {
			v.files[name] = file
		}
	}
}

// flipLastOffsets sets a random bit in the base offset of each log's last batch, if that batch is not synced.
// The CRC does not cover the base offset.
func (v *volume) flipLastOffsets() {
	for _, folder := range segments(v.files) {
		name := folder[len(folder)-1]
		batches, _, _ := logfile.Scan(v.files[name].Content)
		if _, gaps := v.files[path.Dir(name)+"/offset-gaps-pending"]; !gaps && len(batches) > 0 && batches[len(batches)-1].Pos >= v.s.Disk.DurableEnd(name) {
			last := &batches[len(batches)-1]
			v.files[name].Content[last.Pos+7] |= 1 << v.rng.IntN(4)
			v.changed = append(v.changed, name)
		}
	}
}

// clone runs a copy of a running node on another machine for a while.
func (p *Plan) clone(rng *rand.Rand) (fired, effective bool) {
	s := p.PickServer(rng)
	box := p.Run.BlackBox
	w := p.Run.World
	if !s.Ready() || !p.Run.CanLoseData(s) {
		return false, false
	}
	m := w.AddMachine(fmt.Sprint("clone", len(w.Machines())), simdisk.Config{}, sched.ClockParams{})
	m.Disk.Restore(s.Disk.Backup(wholeDisk))
	p.Run.NoteFault(s.Name, "is copied to %s", m.Name)
	box.Clone(s, m, harness.LogUniform(rng, 500*time.Millisecond, 5*time.Second))
	return true, true
}
