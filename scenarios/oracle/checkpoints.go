package oracle

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"seedlog/checker"
	"seedlog/checker/store"
	"seedlog/node/event"
	"seedlog/scenarios/client"
)

// checkCrashState checks I16 of docs/internals/invariants.md after a crash, before recovery changes the files. Each
// checkpoint must be intact, in its old or its new version. Everything below a recovery point must be durable,
// including indexes and snapshots.
func (g *Recovery) checkCrashState() {
	for _, dir := range g.LogDirs {
		for _, name := range []string{"recovery-point-offset-checkpoint", "log-start-offset-checkpoint", "replication-offset-checkpoint"} {
			g.checkIntact(dir+"/"+name, validCheckpoint)
		}
		for _, info := range g.Files.List(dir) {
			if info.Dir && info.Name == MetadataDir && g.s.Intact(checker.DurableFiles, dir+"/"+info.Name) {
				g.checkMetadataCrashState(dir + "/" + info.Name)
			}
		}
	}
	g.CheckHighWatermarks()
	for _, path := range g.Dirs() {
		g.checkFolderCrashState(path)
	}
}

// checkFolderCrashState is checkCrashState for one partition. It returns the expected result of the log's recovery, which is empty
// if a fault has spoiled the folder.
func (g *Recovery) checkFolderCrashState(path string) store.Recovered {
	g.checkIntact(path+"/leader-epoch-checkpoint", validEpochs)
	g.checkIntact(path+"/partition.metadata", func(b string) bool { return strings.HasPrefix(b, "version: 0\ntopic_id: ") })
	if !g.s.Intact(checker.DurableFiles, path) {
		return store.Recovered{}
	}

	p := g.ParseSealed(path)
	point := g.ReadCheckpoint(Parent(path) + "/recovery-point-offset-checkpoint")[Base(path)]
	start := g.ReadCheckpoint(Parent(path) + "/log-start-offset-checkpoint")[Base(path)]
	g.r.Verdict.Merge(p.CheckSealed(point, store.Options{
		IndexIntervalBytes: g.Interval[topicOf(Base(path))], LogStartOffset: start, Unindexed: g.rebuilding[path], Repaired: g.repaired[Base(path)],
	}))
	_, clean := g.Files.ReadFile(Parent(path) + "/.kafka_cleanshutdown")
	return p.Recover(point, start, clean)
}

// CheckHighWatermarks checks that each replica's checkpointed high watermark is within its log (I14). It skips
// directories that were not shut down cleanly, where the watermark may be above the log end.
func (g *Recovery) CheckHighWatermarks() {
	for _, dir := range g.LogDirs {
		if _, clean := g.Files.ReadFile(dir + "/.kafka_cleanshutdown"); !clean {
			continue
		}
		starts := g.ReadCheckpoint(dir + "/log-start-offset-checkpoint")
		marks := g.ReadCheckpoint(dir + "/replication-offset-checkpoint")
		for _, path := range g.Dirs() {
			mark, ok := marks[Base(path)]
			if !ok || Parent(path) != dir || !g.s.Intact(checker.DurableFiles, path) {
				continue
			}
			if start, end := starts[Base(path)], g.Recovered(path).LogEndOffset; mark < start || mark > end {
				g.r.Failf(checker.LogBoundsOrdered, g.s.Where(path), "the log is [%d, %d), but a clean shutdown checkpointed the high watermark %d",
					start, end, mark)
			}
		}
	}
}

func (g *Recovery) checkMetadataCrashState(path string) {
	g.checkIntact(path+"/quorum-state", func(b string) bool { return json.Valid([]byte(b)) })
	g.checkIntact(path+"/leader-epoch-checkpoint", validCheckpoint)
	g.checkSnapshot(path, g.metadataStart(path), g.Files.ReadFile)
	for _, info := range g.Files.List(path) {
		if strings.HasSuffix(info.Name, ".checkpoint") {
			g.checkIntact(path+"/"+info.Name, func(b string) bool { return b != "" && store.ScanFile([]byte(b)) == "" })
		}
	}
}

// checkIntact checks that a file which is replaced atomically has valid content (I16).
func (g *Recovery) checkIntact(path string, sound func(content string) bool) {
	if b, ok := g.Files.ReadFile(path); ok && g.s.Intact(checker.DurableFiles, path) && !sound(string(b)) {
		g.r.Failf(checker.RecoveryKeepsPrefix, path, "a crash left neither the old file nor the new one, but %d bytes: %.60q", len(b), b)
	}
}

// validCheckpoint reports whether b has version 0, a count, and that many lines.
func validCheckpoint(b string) bool {
	lines := strings.Split(b, "\n")
	if len(lines) < 3 || lines[0] != "0" || lines[len(lines)-1] != "" {
		return false
	}
	n, err := strconv.Atoi(lines[1])
	return err == nil && len(lines) == n+3 && !slices.Contains(lines[:n+2], "")
}

// validEpochs is like validCheckpoint, but allows appended leader epochs.
func validEpochs(b string) bool {
	_, verdict := store.Parse("", []store.File{{Name: "leader-epoch-checkpoint", Data: []byte(b)}})
	return verdict.OK()
}

// checkAfterRecovery checks the disk after a node has started (I16, I32). Torn tails must have been removed,
// corrupt logs must be untouched, and the replicas of existing topics must still be there.
func (g *Recovery) checkAfterRecovery() {
	for _, path := range slices.Sorted(maps.Keys(g.expected)) {
		rec := g.expected[path]
		after := g.ParseLogs(path)
		if rec.Corrupt != "" {
			g.r.Verdict.Merge(rec.CheckUntouched(after))
		} else if g.s.Offline { // recovery may not have finished if a log directory went offline
			g.r.Count(checker.Recoveries, 1)
			g.r.Excuse(checker.Recoveries, checker.OfflineReplica)
		} else {
			g.r.Verdict.Merge(rec.CheckTail(after))
		}
		if g.live(Base(path)) && !slices.ContainsFunc(g.Dirs(), func(now string) bool { return Base(now) == Base(path) }) {
			g.r.Failf(checker.FilesMatchTopicID, Base(path), "the directory of a live replica is gone")
		}
	}
}

// checkCorrupt checks that recovery was right to report a log as corrupt (I16). That requires damage below the
// recovery point, or in a log that was shut down cleanly. Recovery must not report a torn tail as corruption.
func (g *Recovery) checkCorrupt(e event.Storage) {
	path := fmt.Sprintf("%s/%s-%d", e.Dir, e.Topic, e.Partition)
	if g.s.Disk.HadFlaws(path) {
		delete(g.expected, path) // injected disk damage explains the report; expect no normal recovery
		g.r.Count(checker.Recoveries, 1)
		g.r.Excuse(checker.Recoveries, checker.ChangedFiles)
		return
	}
	if g.expected[path].Corrupt == "" && g.s.Intact(checker.Recoveries, path) {
		g.Rec.Failf(checker.RecoveryKeepsPrefix, Base(path), "recovery reports corruption from offset %d, but no fault damaged the log: %v", e.From, e.Err)
	}
}

// live reports whether a partition belongs to a topic that is never deleted.
func (g *Recovery) live(name string) bool {
	return slices.ContainsFunc(g.r.topics(), func(t *client.Topic) bool { return t.Name == topicOf(name) })
}

// checkMarkerRemoved checks that a directory with an open log has durably lost its clean-shutdown marker (I15). A crash
// seldom shows the mistake, because the next checkpoint syncs the directory within milliseconds.
func (g *Recovery) checkMarkerRemoved(dir string) {
	if _, marker := g.s.Disk.ReadDurable(dir + "/.kafka_cleanshutdown"); marker {
		g.r.Failf(checker.CleanMeansDurable, g.s.Where(dir), "a log is open, but a power loss could bring the clean-shutdown marker back")
	}
}

// logBytes returns the total size of a directory's logs, including the metadata log.
func (g *Recovery) logBytes(dir string) (sum int64) {
	for _, info := range g.Files.List(dir) {
		if !info.Dir || strings.HasPrefix(info.Name, ForeignPrefix) {
			continue
		}
		for _, f := range g.Files.List(dir + "/" + info.Name) {
			if strings.HasSuffix(f.Name, ".log") {
				sum += f.Size
			}
		}
	}
	return sum
}

// BeforeCrash checks the clean-shutdown marker just before a crash (I15). A running process must have durably
// removed the marker before it changed the directory's logs. A change is detected by comparing the logs' total
// size with that at startup. The comparison cannot wait until after the crash, because a power loss may itself
// change the size by undoing an earlier process's truncation.
func (g *Recovery) BeforeCrash(power bool) {
	if g.s.StopAsked() {
		return
	}
	for _, dir := range g.LogDirs {
		path := dir + "/.kafka_cleanshutdown"
		_, marker := g.Files.ReadFile(path)
		if power && !marker {
			_, marker = g.s.Disk.ReadDurable(path)
		}
		if now := g.logBytes(dir); marker && now != g.before[dir] {
			g.r.Failf(checker.CleanMeansDurable, g.s.Where(dir), "the logs changed from %d to %d bytes while a clean-shutdown marker existed",
				g.before[dir], now)
		}
	}
}
