package oracle

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"seedlog/sim/simdisk"
)

// crashed tells the checks of an unclean end, after the history's guard has seen it.
func (g *Monitor) crashed(s *Node, power bool) {
	g.Replicas.Crashed(s.ID, g.lost(s, power))
	g.storedStarts(s)
	g.Check()
	for _, w := range g.logs[s.ID-1] { //order: each by itself
		w.had = 0
	}
}

// storedStarts tells the checks of log start offsets that a process stored but did not live to report.
func (g *Monitor) storedStarts(s *Node) {
	for _, dir := range s.Recovery.LogDirs {
		for name, start := range s.Recovery.ReadCheckpoint(dir + "/log-start-offset-checkpoint") { //order: each by itself
			w := g.logs[s.ID-1][dir+"/"+name]
			if id, ok := g.Replicas.ID(name); ok && w != nil && w.id == id {
				g.Replicas.Starts(s.ID, name, start)
			}
		}
	}
}

// cleanly reports whether a process that has stopped did so cleanly, as a start and the controller will
// take it: each directory says so, in the broker's epoch. It has lost nothing then, and stays eligible.
func (g *Monitor) cleanly(s *Node) bool {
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

// begins notes that a server has lost a directory before it serves: it registers as one that did not
// stop cleanly, whatever the others say.
func (g *Monitor) begins(s *Node) {
	g.Replicas.Crashed(s.ID, func(string) bool { return false })
}

// lost says of the server's logs whether the end of its process took some. What a failed sync
// forgot under the process counts: the disk may have dropped it long before.
func (g *Monitor) lost(s *Node, power bool) func(name string) bool {
	before := make(map[string]*watched)
	another := func(path string) bool { // it is of a topic that had the name before
		w := g.logs[s.ID-1][path]
		id, ok := g.Replicas.ID(Base(path))
		return w != nil && !w.Metadata && ok && w.id != id
	}
	for _, path := range slices.Sorted(maps.Keys(g.logs[s.ID-1])) { // of two directories with the log, who reaches farthest
		w := g.logs[s.ID-1][path]
		if another(path) {
			continue
		}
		if o := before[Base(path)]; max(w.End(), w.had) > 0 && (o == nil || max(o.End(), o.had) < max(w.End(), w.had)) {
			before[Base(path)] = w
		}
	}
	forgot := s.Disk.Count(simdisk.SyncForgets).Fired > 0 || len(s.Disk.Damages()) > 0
	return func(name string) bool {
		if !power && !forgot {
			return false
		}
		had, has := g.Replicas.HighWatermark(name), int64(0)
		for _, path := range s.Recovery.Dirs() {
			if Base(path) == name && !another(path) {
				has = max(has, s.Recovery.Recovered(path).LogEndOffset)
			}
		}
		if w, ok := before[name]; ok {
			had = max(had, w.had, w.End())
			has = min(has, w.End()) // a recovery does not look for holes below its point
		}
		return has < had
	}
}

// DirectoryRemoved tells the checks that a server, which is down, comes back without one of its
// directories.
func (g *Monitor) DirectoryRemoved(s *Node, dir string) {
	there := make(map[string]bool)
	for path := range g.logs[s.ID-1] { //order: into a map
		if strings.HasPrefix(path, dir+"/") {
			there[Base(path)] = true
		}
	}
	g.Replicas.Crashed(s.ID, func(name string) bool { return there[name] })
}

// FolderRemoved tells the checks that a partition's folder is deleted from a server that is down.
func (g *Monitor) FolderRemoved(s *Node, path string) {
	g.Refresh()
	delete(g.logs[s.ID-1], path)
	s.Replaced = true
	g.Replicas.Erased(s.ID, func(name string) bool { return name == Base(path) })
}

// Wiped tells the checks that a server has an empty disk now.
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
