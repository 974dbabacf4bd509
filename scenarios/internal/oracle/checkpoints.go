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

// claims judges what a crash left behind, before the next start mends it: every checkpoint
// is the old one or the new one, whole, and what lies below a recovery point is durable with
// all that is derived from it (I16).
func (g *Recovery) claims() {
	for _, dir := range g.LogDirs {
		for _, name := range []string{"recovery-point-offset-checkpoint", "log-start-offset-checkpoint", "replication-offset-checkpoint"} {
			g.whole(dir+"/"+name, wholeList)
		}
		for _, info := range g.Files.List(dir) {
			if info.Dir && info.Name == MetadataDir && g.s.Intact(checker.DurableFiles, dir+"/"+info.Name) {
				g.claimsOfMetadata(dir + "/" + info.Name)
			}
		}
	}
	g.CheckHighWatermarks()
	for _, path := range g.Dirs() {
		g.whole(path+"/leader-epoch-checkpoint", wholeList)
		g.whole(path+"/partition.metadata", func(b string) bool { return strings.HasPrefix(b, "version: 0\ntopic_id: ") })
		if !g.s.Intact(checker.DurableFiles, path) {
			continue
		}
		p := g.ParseSealed(path)
		point := g.ReadCheckpoint(Parent(path) + "/recovery-point-offset-checkpoint")[Base(path)]
		start := g.ReadCheckpoint(Parent(path) + "/log-start-offset-checkpoint")[Base(path)]
		g.r.Verdict.Merge(p.CheckSealed(point, store.Options{
			IndexIntervalBytes: g.Interval[topicOf(Base(path))], LogStartOffset: start, Unindexed: g.rebuilding[path], Repaired: g.repaired[Base(path)],
		}))
	}
}

// CheckHighWatermarks is I14 for every replica of a directory that was stopped cleanly, whoever led:
// its high watermark lies within its own log. After a crash it may lie above what is left.
func (g *Recovery) CheckHighWatermarks() {
	for _, dir := range g.LogDirs {
		if _, clean := g.Files.ReadFile(dir + "/.kafka_cleanshutdown"); !clean {
			continue
		}
		starts, marks := g.ReadCheckpoint(dir+"/log-start-offset-checkpoint"), g.ReadCheckpoint(dir+"/replication-offset-checkpoint")
		for _, path := range g.Dirs() {
			mark, ok := marks[Base(path)]
			if !ok || Parent(path) != dir || !g.s.Intact(checker.DurableFiles, path) {
				continue
			}
			if start, end := starts[Base(path)], g.Recovered(path).LogEndOffset; mark < start || mark > end {
				g.r.Failf(checker.LogBoundsOrdered, g.s.Where(path), "the log is [%d, %d), but a clean shutdown checkpointed the high watermark %d", start, end, mark)
			}
		}
	}
}

func (g *Recovery) claimsOfMetadata(path string) {
	g.whole(path+"/quorum-state", func(b string) bool { return json.Valid([]byte(b)) })
	g.whole(path+"/leader-epoch-checkpoint", wholeList)
	g.snapshotThere(path, g.metadataStart(path), g.Files.ReadFile)
	for _, info := range g.Files.List(path) {
		if strings.HasSuffix(info.Name, ".checkpoint") {
			g.whole(path+"/"+info.Name, func(b string) bool { return b != "" && store.ScanFile([]byte(b)) == "" })
		}
	}
}

// whole is I16 for a file that is only ever replaced.
func (g *Recovery) whole(path string, sound func(content string) bool) {
	if b, ok := g.Files.ReadFile(path); ok && g.s.Intact(checker.DurableFiles, path) && !sound(string(b)) {
		g.r.Failf(checker.RecoveryKeepsPrefix, path, "a crash left neither the old file nor the new one, but %d bytes: %.60q", len(b), b)
	}
}

// wholeList reports whether a checkpoint is version 0, a count, and as many lines.
func wholeList(b string) bool {
	lines := strings.Split(b, "\n")
	if len(lines) < 3 || lines[0] != "0" || lines[len(lines)-1] != "" {
		return false
	}
	n, err := strconv.Atoi(lines[1])
	return err == nil && len(lines) == n+3 && !slices.Contains(lines[:n+2], "")
}

// kept is I16 and I32 for what a start made of the directories: the torn tail is gone, what
// is corrupt is whole, and live replicas are where they were.
func (g *Recovery) kept() {
	for _, path := range slices.Sorted(maps.Keys(g.expected)) {
		rec, after := g.expected[path], g.ParseLogs(path)
		if rec.Corrupt != "" {
			g.r.Verdict.Merge(rec.CheckUntouched(after))
		} else if !g.s.Offline { // a directory that failed meanwhile was perhaps not recovered
			g.r.Verdict.Merge(rec.CheckTail(after))
		}
		if g.live(Base(path)) && !slices.ContainsFunc(g.Dirs(), func(now string) bool { return Base(now) == Base(path) }) {
			g.r.Failf(checker.FilesMatchTopicID, Base(path), "the directory of a live replica is gone")
		}
	}
}

// corrupt is I16 for what a recovery calls damaged: it must be, below the recovery point or
// under a clean marker, and not merely torn.
func (g *Recovery) corrupt(e event.Storage) {
	path := fmt.Sprintf("%s/%s-%d", e.Dir, e.Topic, e.Partition)
	if g.s.Disk.HadFlaws(path) {
		delete(g.expected, path) // it is recovered after its repair
		return
	}
	if g.expected[path].Corrupt == "" && g.s.Intact(checker.Recoveries, path) {
		g.Rec.Failf(checker.RecoveryKeepsPrefix, Base(path), "recovery reports corruption from offset %d, but no fault damaged the log: %v", e.From, e.Err)
	}
}

// live reports whether a directory is that of a topic which nobody deletes.
func (g *Recovery) live(name string) bool {
	return slices.ContainsFunc(g.r.topics(), func(t *client.Topic) bool { return t.Name == topicOf(name) })
}

// sizes is the bytes of all logs of a directory, the metadata's too.
func (g *Recovery) sizes(dir string) (sum int64) {
	for _, info := range g.Files.List(dir) {
		if !info.Dir {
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

// BeforeCrash is called right before a crash. It is I15 for the clean-shutdown marker: a process
// that was not asked to stop and has written to a directory's logs has removed the marker
// before, and durably: what a power loss would bring back counts. The sizes are those that
// the process saw: a power loss may also undo how an earlier one cut a log.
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
		if now := g.sizes(dir); marker && now != g.before[dir] {
			g.r.Failf(checker.CleanMeansDurable, g.s.Where(dir), "the logs changed from %d to %d bytes while a clean-shutdown marker existed", g.before[dir], now)
		}
	}
}
