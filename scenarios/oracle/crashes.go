package oracle

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"seedlog/sim/simdisk"
)

// crashed records an unclean shutdown. Recovery.crashed calls it.
func (g *Monitor) crashed(s *Node, power bool) {
	g.Replicas.Crashed(s.ID, g.lost(s, power))
	g.storedStarts(s)
	g.Check()
	for _, w := range g.logs[s.ID-1] { //order: each entry is independent
		w.endBeforeDrop = 0
	}
}

// storedStarts records the log start offsets that a process stored but had not reported when it crashed.
func (g *Monitor) storedStarts(s *Node) {
	for _, dir := range s.Recovery.LogDirs {
		for name, start := range s.Recovery.ReadCheckpoint(dir + "/log-start-offset-checkpoint") { //order: each entry is independent
			w := g.logs[s.ID-1][dir+"/"+name]
			if id, ok := g.Replicas.ID(name); ok && w != nil && w.id == id {
				g.Replicas.Starts(s.ID, name, start)
			}
		}
	}
}

// stoppedCleanly reports whether every log directory has a clean-shutdown marker with the broker's current
// epoch. Such a broker has lost nothing, and stays eligible for leadership.
func (g *Monitor) stoppedCleanly(s *Node) bool {
	b := g.Quorum.State.Broker(s.ID)
	if b == nil || s.Offline || s.DiskLostData() {
		return false
	}
	for _, dir := range s.Recovery.LogDirs {
		text, _ := s.Disk.ReadFile(dir + "/.kafka_cleanshutdown")
		marker := struct{ BrokerEpoch int64 }{-1}
		if json.Unmarshal(text, &marker) != nil || marker.BrokerEpoch != b.Epoch {
			return false
		}
	}
	return true
}

// markUnclean records that a server will register as uncleanly stopped, because it lost a log directory or a
// clean-shutdown marker before it began to serve.
func (g *Monitor) markUnclean(s *Node) {
	g.Replicas.Crashed(s.ID, func(string) bool { return false })
}

// lost returns a function that reports whether a partition lost records when the process ended. Data that an
// earlier failed sync dropped counts too.
func (g *Monitor) lost(s *Node, power bool) func(name string) bool {
	before := make(map[string]*watched)
	another := func(path string) bool { // whether the folder belongs to an earlier topic of that name
		w := g.logs[s.ID-1][path]
		id, ok := g.Replicas.ID(Base(path))
		return w != nil && !w.Metadata && ok && w.id != id
	}
	for _, path := range slices.Sorted(maps.Keys(g.logs[s.ID-1])) { // if two directories have the log, use the longer one
		w := g.logs[s.ID-1][path]
		if another(path) {
			continue
		}
		if o := before[Base(path)]; max(w.End(), w.endBeforeDrop) > 0 && (o == nil || max(o.End(), o.endBeforeDrop) < max(w.End(), w.endBeforeDrop)) {
			before[Base(path)] = w
		}
	}
	forgot := s.Disk.Count(simdisk.SyncForgets).Fired > 0 || len(s.Disk.Damages()) > 0
	return func(name string) bool {
		if !power && !forgot {
			return false
		}
		had := g.Replicas.HighWatermark(name)
		has := int64(0)
		for _, path := range s.Recovery.Dirs() {
			if Base(path) == name && !another(path) {
				has = max(has, s.Recovery.Recovered(path).LogEndOffset)
			}
		}
		if w, ok := before[name]; ok {
			had = max(had, w.endBeforeDrop, w.End())
			has = min(has, w.End()) // records may also be missing below the recovery point, which w.End reflects but Recovered does not
		}
		return has < had
	}
}

// DirectoryRemoved records that a stopped server has lost one of its log directories.
func (g *Monitor) DirectoryRemoved(s *Node, dir string) {
	there := make(map[string]bool)
	for path := range g.logs[s.ID-1] { //order: into a map
		if strings.HasPrefix(path, dir+"/") {
			there[Base(path)] = true
		}
	}
	g.Replicas.Crashed(s.ID, func(name string) bool { return there[name] })
}

// FolderRemoved records that a partition's folder was deleted from a stopped server.
func (g *Monitor) FolderRemoved(s *Node, path string) {
	g.Refresh()
	delete(g.logs[s.ID-1], path)
	s.Replaced = true
	g.Replicas.Erased(s.ID, func(name string) bool { return name == Base(path) })
}

// Wiped records that a server's disk was replaced by an empty one.
func (g *Monitor) Wiped(s *Node) {
	for path, w := range g.logs[s.ID-1] { //order: each is forgotten
		if !w.Metadata {
			g.Replicas.Gone(s.ID, Base(path), w.id)
		}
	}
	s.Replaced = true
	g.logs[s.ID-1] = make(map[string]*watched)
	g.Quorum.Forget(s.ID)
	g.Replicas.Wiped(s.ID)
}
