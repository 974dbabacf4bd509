package oracle

import (
	"encoding/base64"
	"errors"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/checker/history"
	"seedlog/disk"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/scenarios/observers/disklog"
	"seedlog/sim"
	"seedlog/sim/simdisk"
)

// Node is what the checks know about one machine and the process on it.
type Node struct {
	*sim.Machine
	r        *Oracle
	ID       int32
	Recovery *Recovery
	Config   *config.Config
	// Segments caches the parsed segment files of the disk. All checks share it.
	Segments *disklog.Reader
	// forgets is the number of failed syncs that had dropped data on this disk by the time the process started.
	forgets int64
	// recoveredFrom maps a partition's folder to the number of leading entries of Disk.Forgotten that no longer
	// affect it. Disk.Forgotten lists the failed syncs that dropped data. Such a sync stops mattering once a
	// process that started after it has recovered the partition's log.
	recoveredFrom map[string]int
	// born is the event number at which the process started. A request sent before that may have been answered by
	// an earlier process.
	born history.Stamp
	// deletedAt holds the event number at which each partition's replica was last deleted. A request sent before
	// that may have been served by the deleted replica.
	deletedAt map[string]history.Stamp
	// Offline is set if the process lost a directory and must be restarted.
	Offline bool
	// Outdated is set if the process has found metadata that its build does not support, and so must exit.
	Outdated bool
	// TimesFull counts how often a directory became full.
	TimesFull int
	// Replaced is set once the disk was replaced by an empty one, or has lost a replica's folder.
	Replaced bool
	// Gone is set if the machine will never start again.
	Gone bool
	// serves is set once the process has recovered its logs.
	serves bool
	// bootedAt is the offset up to which the metadata log was committed when the process started.
	bootedAt int64
	// images holds the metadata that the process acts on: normally one image, but both the old and the new one
	// while it applies a change.
	images []*meta.Image
	// movedTo holds the log directories to which the process has moved replicas, by partition.
	movedTo map[string]string
	// resigned holds the terms that the process's group coordinator has stopped serving.
	resigned map[shardTerm]bool
	onRename []func(to string)
}

// shardTerm is one leader epoch of a partition of __consumer_offsets.
type shardTerm struct{ partition, epoch int32 }

func (r *Oracle) newNode(m *sim.Machine) *Node {
	s := &Node{Machine: m, r: r, ID: int32(len(r.nodes) + 1), movedTo: make(map[string]string), recoveredFrom: make(map[string]int)}
	s.deletedAt = map[string]history.Stamp{}
	s.Segments = disklog.NewReader(m.Disk)
	s.resigned = map[shardTerm]bool{}
	r.nodes = append(r.nodes, s)
	s.Recovery = newRecovery(s)
	return s
}

// AddNode starts to watch a machine. Node ids count from 1.
func (r *Oracle) AddNode(m *sim.Machine) *Node {
	s := r.newNode(m)
	s.Disk.OnRename(func(to string) {
		for _, fn := range s.onRename {
			fn(to)
		}
	})
	s.Disk.OnReuse(func(path, what string) {
		if strings.HasSuffix(path, ".log") {
			r.Rec.Failf(checker.NoAckAfterDiskFailure, s.Where(path), "is %s again by the process that saw it fail", what)
		}
	})
	s.Disk.OnForget(func() {
		s.Recovery.witnessLogs()
		if c := r.Monitor; c != nil {
			// A failed sync is about to drop data. Let the Monitor record that data first, because a response in flight
			// may still acknowledge it.
			c.scanNode(int(s.ID-1), s)
		}
	})
	return s
}

// OnRename adds a function that is called right after each rename on the node's disk. It must not wait.
func (s *Node) OnRename(fn func(to string)) { s.onRename = append(s.onRename, fn) }

// BeforeBoot records what the process that is about to start must recover.
func (s *Node) BeforeBoot(cfg *config.Config) {
	s.Config = cfg
	s.Recovery.LogDirs = cfg.LogDirs
	s.serves = false
	s.images = nil
	s.Outdated = false
	s.Offline = false
	s.born = s.r.Rec.Stamp()
	s.forgets = s.Disk.Count(simdisk.SyncForgets).Fired
	if c := s.r.Monitor; c != nil {
		c.Refresh()
		s.bootedAt = c.Quorum.Committed()
	}
	clear(s.movedTo)
	clear(s.resigned)
	s.Recovery.beforeBoot()
}

// Where formats path for a failure message. It adds the machine's name if the run has several nodes.
func (s *Node) Where(path string) string {
	if len(s.r.nodes) == 1 {
		return path
	}
	return s.Name + ":" + path
}

// Crash ends the process, by a power loss if power is set and by a kill otherwise. It scans the disks just
// before and after, so that the checks know what the crash destroyed.
func (s *Node) Crash(power bool) {
	s.observeCrash(power, func() {
		switch {
		case power:
			s.PowerLoss()
		case s.Up() || s.Incarnation() == nil:
			s.Kill()
		default:
			s.Reap()
		}
	})
}

func (s *Node) observeCrash(power bool, end func()) {
	if c := s.r.Monitor; c != nil {
		c.Refresh()
	}
	s.Recovery.BeforeCrash(power)
	if power || s.DiskLostData() {
		s.Recovery.witnessLogs()
	}
	s.serves = false
	stopped := false
	if inc := s.Incarnation(); inc != nil {
		ended, err := inc.Ended()
		stopped = ended && err == nil
	}
	end()
	s.Recovery.crashed(power, stopped)
}

// dropped reports whether a failed sync has dropped data since the current process started. The process takes
// the log directory offline after such a sync.
func (s *Node) dropped() bool { return s.Disk.Count(simdisk.SyncForgets).Fired > s.forgets }

// diskFailed reports whether err means that the disk is full, is read-only or had an I/O error.
func diskFailed(err error) bool {
	return errors.Is(err, disk.ErrNoSpace) || errors.Is(err, disk.ErrReadOnly) || errors.Is(err, disk.ErrIO)
}

// DirectoryID reads the current ID of one of the machine's log directories from its meta.properties.
func (s *Node) DirectoryID(dir string) (id cluster.ID, ok bool) {
	b, _ := s.Disk.ReadFile(dir + "/meta.properties")
	for line := range strings.Lines(string(b)) {
		if text, found := strings.CutPrefix(strings.TrimSpace(line), "directory.id="); found {
			n, err := base64.RawURLEncoding.Decode(id[:], []byte(text))
			return id, err == nil && n == len(id)
		}
	}
	return id, false
}

// DiskLostData reports whether a failed sync has dropped data, or a fault has corrupted any.
func (s *Node) DiskLostData() bool {
	return s.Disk.Count(simdisk.SyncForgets).Fired > 0 || len(s.Disk.Damages()) > 0
}

// Spoiled reports whether a failed sync dropped writes to the file or folder at path, or a fault changed its
// bytes. A partition's folder is recognized even if it was renamed or moved after the damage.
func (s *Node) Spoiled(path string) bool { return s.spoiledSince(path, 0) }

// spoiledSince is like Spoiled, but ignores the given number of earliest failed syncs.
func (s *Node) spoiledSince(path string, syncs int) bool {
	of := func(file string) bool {
		folder := Base(Parent(file))
		return strings.HasPrefix(file, path+"/") || file == path || folder == Base(path) || strings.HasPrefix(folder, Base(path)+".")
	}
	return slices.ContainsFunc(s.Disk.Forgotten()[syncs:], of) || slices.ContainsFunc(s.Disk.Damages(), func(d simdisk.Damage) bool { return of(d.Path) })
}

// Intact reports whether the file or folder at path is free of injected damage (see [Node.Spoiled]), so that
// check c can be applied to it. Dropped writes no longer count as damage once a later process has recovered
// the partition's log. Intact also records in the run's statistics whether c was applied or skipped.
func (s *Node) Intact(c checker.Check, path string) bool {
	s.r.Count(c, 1)
	return !(s.spoiledSince(path, min(s.recoveredFrom[path], len(s.Disk.Forgotten()))) && s.r.Excuse(c, checker.ChangedFiles))
}
