package oracle

import (
	"maps"
	"slices"
	"strings"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/store"
	"seedlog/scenarios/client"
	"seedlog/sim/simdisk"
)

// Recovery compares a broker's disk before a boot with the recovered logs (I16 in docs/internals/invariants.md). It
// checks recovery points and clean-shutdown markers after a crash (I15). It also records where a power loss
// truncated each log, so that the checks of the clients' history allow for the lost records.
type Recovery struct {
	*Judge
	s *Node
	r *Oracle
	// expected holds the expected result of the current process's recovery, by partition directory.
	expected map[string]store.Recovered
	Pending  bool
	// forgotten is how many entries Disk.Forgotten had at the last boot. That list names the files that lost data
	// in a failed sync.
	forgotten int
	// The total size of the logs in each log directory when the process started.
	before     map[string]int64
	lastLeader leaderRecord
	// topicIDs holds each folder's topic id from before the boot. A folder whose creation was interrupted has
	// none.
	topicIDs map[string]string
	// rebuilding holds the folders that may have lost derived files to a fault, and whose logs have not been
	// loaded since. The values are the base offsets of the segments that lost an index.
	rebuilding map[string][]int64
	// witnesses holds each partition's log as it was just before a fault that may lose records. The loss is
	// recorded only at the next crash, when this copy shows which records were lost.
	witnesses map[string]witness
}

// LostDerivedFiles records that a fault has removed or truncated files that the node can rebuild, such as
// indexes. Until the folder's log is loaded again, the checks before a boot skip the indexes of the segments
// with the given base offsets.
func (g *Recovery) LostDerivedFiles(path string, segments []int64) {
	g.rebuilding[path] = append(g.rebuilding[path], segments...)
}

// RepairedOffline notes that the offline repair tool may have rewritten the indexes of a segment. The tool
// does not update the stored summary by which a node validates those indexes, so the next load is allowed to
// rebuild them.
func (g *Recovery) RepairedOffline(path string, segment int64) {
	g.repaired[Base(path)] = append(g.repaired[Base(path)], segment)
	g.LostDerivedFiles(path, []int64{segment})
}

// Rebuilding reports whether the folder has lost derived files and has not been loaded since.
func (g *Recovery) Rebuilding(path string) bool {
	_, ok := g.rebuilding[path]
	return ok
}

// LostCleanMarker notes that a fault has removed the node's clean-shutdown marker, so the node will register
// as if it had crashed.
func (g *Recovery) LostCleanMarker() {
	if g.r.Monitor != nil {
		g.r.Monitor.markUnclean(g.s)
	}
}

func newRecovery(s *Node) *Recovery {
	r := s.r
	j := &Judge{
		Files: s.Disk, Rec: r.Rec, Interval: r.IndexInterval, Segment: r.SegmentBytes, Expired: r.ProducerExpired,
		archives: r.archives, node: s, repaired: map[string][]int64{},
	}
	return &Recovery{Judge: j, s: s, r: r, rebuilding: map[string][]int64{}, witnesses: map[string]witness{}}
}

// beforeBoot works out what the coming recovery must find.
func (g *Recovery) beforeBoot() {
	g.Rec.Boot(g.s.Addr())
	g.expected = make(map[string]store.Recovered)
	g.Pending = true
	g.forgotten = len(g.s.Disk.Forgotten())
	g.before = make(map[string]int64)
	g.topicIDs = make(map[string]string)
	for _, dir := range g.LogDirs {
		g.before[dir] = g.logBytes(dir)
	}
	g.checkCrashState()
	g.checkLeaderEpochs()
	for _, path := range g.Dirs() {
		g.Rec.Reload(g.s.Addr(), Base(path))
		g.r.Count(checker.Recoveries, 1)
		rec := g.Recovered(path)
		if rec.Corrupt != "" && !g.damaged(path) {
			g.r.Failf(checker.CleanMeansDurable, Base(path), "the log is corrupt %s, but no fault damaged the disk", rec.Corrupt)
		}
		g.topicIDs[path] = g.topicID(path)
		g.expected[path] = rec
		if rec.GapBelowStart {
			g.r.Excuse(checker.Recoveries, checker.RepairedGap)
		}
	}
}

func (g *Recovery) topicID(path string) string {
	metadata, _ := g.Files.ReadFile(path + "/partition.metadata")
	_, id, _ := strings.Cut(string(metadata), "topic_id: ")
	return id
}

// forgetRemoved deletes from g.expected the folders that the starting node was allowed to remove, and has
// removed. Those are folders with neither a topic id nor a record, and folders of a deleted topic. The latter
// count as removed if the topic id at their path has changed, because a new topic may have taken the path.
func (g *Recovery) forgetRemoved() {
	maps.DeleteFunc(g.expected, func(path string, rec store.Recovered) bool {
		was := g.topicIDs[path]
		return (was == "" && rec.LogEndOffset == 0 && !slices.Contains(g.Dirs(), path)) || (!g.live(Base(path)) && g.topicID(path) != was)
	})
}

// damaged reports whether a fault has corrupted any file in the directory at path or its subdirectories.
func (g *Recovery) damaged(path string) bool {
	for _, d := range g.s.Disk.Damages() {
		if strings.HasPrefix(d.Path, path+"/") {
			return true
		}
	}
	return false
}

// forgot reports whether a failed sync has dropped data in a directory since the current process started.
func (g *Recovery) forgot(path string) bool {
	return slices.ContainsFunc(g.s.Disk.Forgotten()[g.forgotten:], func(file string) bool { return Parent(file) == path })
}

// afterLoad checks a directory's recovered logs, before any replica fetches or truncates.
func (g *Recovery) afterLoad(dir string) {
	for _, path := range g.Dirs() {
		rec, ok := g.expected[path]
		if !ok || Parent(path) != dir || (g.forgot(path) && g.r.Excuse(checker.Recoveries, checker.ChangedFiles)) {
			continue
		}
		after := g.ParseLogs(path)
		if rec.Corrupt != "" {
			g.r.Verdict.Merge(rec.CheckUntouched(after))
		} else if g.s.Offline {
			g.r.Excuse(checker.Recoveries, checker.OfflineReplica)
		} else {
			g.r.Verdict.Merge(rec.CheckTail(after))
			g.r.Verdict.Merge(rec.CheckRecovered(after, g.s.Offline))
		}
		delete(g.expected, path)
	}
}

// AfterBoot checks the recovered logs once the broker is ready. It does so only in runs with a single broker.
// It tolerates missing unsynced data if a sync failed during recovery.
func (g *Recovery) AfterBoot() {
	if !g.Pending || g.r.Monitor != nil {
		return
	}
	g.Pending = false
	g.forgetRemoved()
	g.checkAfterRecovery()
	g.checkLeaderEpochs()
	for _, path := range g.Dirs() {
		if rec, ok := g.expected[path]; ok && !(g.forgot(path) && g.r.Excuse(checker.Recoveries, checker.ChangedFiles)) {
			g.r.Verdict.Merge(rec.CheckRecovered(g.ParseLogs(path), g.s.Offline))
		}
	}
}

// crashed is called just after a process has ended, cleanly or not. After a power loss, disk damage or dropped
// writes, it records each log's new end in the history.
func (g *Recovery) crashed(power, stopped bool) {
	if c := g.r.Monitor; c != nil {
		if !stopped || !c.stoppedCleanly(g.s) {
			c.crashed(g.s, power)
		}
		return
	}
	d := g.s.Disk
	if !power && d.Count(simdisk.SyncForgets).Fired == 0 && len(d.Damages()) == 0 {
		return
	}
	g.Rec.PowerLoss()
	at := g.Rec.Stamp()
	ends := make(map[string]int64)
	for _, path := range g.Dirs() {
		recovered := g.Recovered(path)
		// Take the maximum, because a replica that moves between log directories may have two folders.
		ends[Base(path)] = max(ends[Base(path)], recovered.LogEndOffset)
		if recovered.Restarted {
			g.r.noteLoss(Base(path)) // recovery empties a log that ends below its start, which loses its producer state
		}
	}
	h, _, _, _ := g.Rec.Take()
	for i, p := range h.Partitions {
		name := client.PartitionName(p)
		g.Rec.Cut(history.Cut{At: at, Partition: i, Offset: ends[name], Before: g.lostRecords(name, ends[name])})
	}
	clear(g.witnesses)
	for _, name := range g.r.ledger.Logs() {
		// Record the truncation as a permitted data loss, unless the log syncs records before it commits them. Such a log
		// must not lose any committed record.
		if synced := g.Rec.OffsetsSynced && g.Rec.TopicConfigs(topicOf(name))["flush.messages"] == ""; !synced {
			before := len(g.r.LossesOf(name))
			g.r.ledger.Lost(name, ends[name], int64(at), 0)
			if len(g.r.LossesOf(name)) > before {
				g.r.noteLoss(name)
			}
		}
	}
}
