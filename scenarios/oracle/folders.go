package oracle

import (
	"maps"
	"math"
	"slices"

	"seedlog/checker/cluster"
	"seedlog/scenarios/observers/disklog"
	"seedlog/sim/simdisk"
)

// watched is the monitor's state for one partition folder on a node's disk, including the folder's log as of
// the last scan.
type watched struct {
	disklog.Log
	id    cluster.ID
	named simdisk.Seen // the version of partition.metadata that id was read from
	// current is set while the checks treat this folder as the replica.
	current bool
	// endBeforeDrop is set if a failed sync has made the disk drop unsynced data since the process started. It is
	// the log end before that loss, and otherwise 0.
	endBeforeDrop int64
	// snapshots holds the names of the metadata snapshots already seen.
	snapshots map[string]bool
}

// read updates w from the disk. It tolerates torn batch headers only while the process is not serving yet,
// after a failed sync has dropped data, or after an operator has changed the files.
func (w *watched) read(s *Node, path string) (kept int, changed bool) {
	return w.Update(s.Segments, path, s.r.archives.of(Base(path), w.id), !s.serves || s.dropped())
}

// folder is the result of scanning a partition's folder. A node may have several for one replica: a move
// (KIP-113) or a failed log directory can leave the old one behind.
type folder struct {
	*watched
	// kept is the number of the log's entries that are unchanged since the previous scan.
	kept    int
	changed bool
	// written is set if the log's start or end has changed and the process is serving. moved is set if the process
	// has moved the replica into this folder.
	written, moved bool
}

// scanNode reads what has changed in the partition folders on a node's disk since the last scan.
func (g *Monitor) scanNode(i int, s *Node) {
	seen := g.logs[i]
	listed := map[string]bool{}
	var names []string
	for _, dir := range s.Recovery.LogDirs {
		for _, info := range s.Disk.List(dir) {
			if !info.Dir || !isPartition(info.Name) {
				continue
			}
			path := dir + "/" + info.Name
			if seen[path] == nil {
				seen[path] = &watched{}
			}
			listed[path] = seen[path].identify(s, path)
			if listed[path] {
				names = append(names, info.Name)
			}
		}
	}
	gone := map[string]cluster.ID{}
	for path, w := range seen { //order: into a map
		if !listed[path] && !w.Metadata {
			gone[path] = w.id
			delete(seen, path)
		}
	}
	for _, name := range names {
		g.partition(s, name)
	}
	for _, path := range slices.Sorted(maps.Keys(gone)) {
		if !g.has(s, Base(path), gone[path]) {
			g.Replicas.Gone(s.ID, Base(path), gone[path])
		}
	}
}

// identify updates w.id with the folder's topic id, and reports whether there is one. The id can change,
// because a topic that was deleted and recreated since the last scan has the same path.
func (w *watched) identify(s *Node, path string) bool {
	_, named, _, ok := s.Disk.Appended(path+"/partition.metadata", w.named)
	if ok && named == w.named {
		return true
	}
	id, ok := s.Recovery.TopicID(path)
	if ok {
		*w = watched{id: id, named: named}
	}
	return ok
}

// partition reads all known folders of a partition on a node, and passes the one that holds the replica to the
// checks.
func (g *Monitor) partition(s *Node, name string) {
	var replicas []folder // one for each topic ID, since a deleted topic may have had the same name
	for _, dir := range s.Recovery.LogDirs {
		path := dir + "/" + name
		w := g.logs[s.ID-1][path]
		if w == nil || !w.identify(s, path) {
			continue
		}
		w.DeletableBelow = 0
		if id, _ := g.Replicas.ID(name); id == w.id && g.Replicas.DeletableBelow(name) < math.MaxInt64 { // the topic is not deleted
			w.DeletableBelow = g.Replicas.DeletableBelow(name)
		}
		f := w.scan(s, path)
		switch i := slices.IndexFunc(replicas, func(o folder) bool { return o.id == f.id }); {
		case i < 0:
			replicas = append(replicas, f)
		case f.supersedes(replicas[i]):
			replicas[i].current = false
			replicas[i] = f
		default:
			f.current = false
		}
	}
	for _, f := range replicas {
		if !f.current {
			f.current = true
			f.kept = 0
		}
		if f.changed || f.kept == 0 {
			g.Replicas.See(s.ID, name, f.id, f.Start(), f.Entries, f.kept)
		}
	}
}

func (w *watched) scan(s *Node, path string) folder {
	f := folder{watched: w, moved: s.movedTo[Base(path)] == Parent(path)}
	known := w.HasSegments()
	start := w.Start()
	end := w.End()
	epoch := w.Epoch()
	f.kept, f.changed = w.read(s, path)
	f.written = known && s.serves && (w.Start() != start || w.End() != end || w.Epoch() != epoch)
	if w.End() < end && s.Recovery.forgot(path) {
		w.endBeforeDrop = max(w.endBeforeDrop, end)
	}
	return f
}

// supersedes reports whether folder f, rather than o, holds the replica. A folder wins if the process has
// moved the replica into it, or else has written to it. If neither test decides, the folder with more of the
// log wins, as it would when the node next starts.
func (f folder) supersedes(o folder) bool {
	switch {
	case f.moved != o.moved:
		return f.moved
	case f.written != o.written:
		return f.written
	case f.current != o.current && !f.changed && !o.changed:
		return f.current
	case len(f.Entries) > 0 && len(o.Entries) > 0 && f.Epoch() != o.Epoch():
		return f.Epoch() > o.Epoch()
	}
	return max(f.Start(), f.End()) > max(o.Start(), o.End())
}
