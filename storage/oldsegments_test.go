package storage

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/storage/internal/layout"
	"seedlog/storage/record"
)

var unmerged = Config{Compact: true, DeleteRetentionMs: 1000, SegmentBytes: 100}

// mixedFolder returns a machine with two replicas of a log in which a tombstone deletes the key "a". In the
// replica at lossFolder, the files whose names have the given prefix are then overwritten with backups from
// before the deletion.
//
// If `expire` is true, compaction removes the tombstone before the backups are restored. If `clean` is true,
// the log directories are shut down cleanly.
func mixedFolder(t *testing.T, prefix string, expire, clean bool) *machine {
	m, backup := newMachine(t, 1), map[string][]byte{}
	m.boot(func(t *task.T, env Env) {
		for _, dir := range []string{"/data/1", lossDir} {
			l := must(openDir(t, env, dir).Create(t, "a", [16]byte{1}, 0, unmerged))
			sealKeyed(t, l, "a=1", "b=1")
			for _, in := range m.d.List(lossFolder) {
				if strings.HasPrefix(in.Name, prefix) {
					backup[in.Name], _ = m.d.ReadFile(lossFolder + "/" + in.Name)
				}
			}
			if sealKeyed(t, l, "a=", "c=1"); expire {
				compactNow(t, l)
				t.Sleep(t.Now().Add(time.Minute))
				compactNow(t, l)
			}
			if check(errors.Join(l.Flush(t), l.Dir().CheckpointRecoveryPoints(t))); clean {
				check(l.Dir().CloseClean(t, 1))
			}
		}
	})
	for name, content := range backup {
		m.d.WriteFile(lossFolder+"/"+name, content)
	}
	return m
}

// removeDeleted removes the *.deleted files, as Kafka and earlier Seedlog releases do when they start.
func removeDeleted(m *machine, folder string) {
	for _, in := range m.d.List(folder) {
		if strings.HasSuffix(in.Name, ".deleted") {
			m.d.RemoveFile(folder + "/" + in.Name)
		}
	}
}

func loadMixed(t *task.T, env Env, replicated bool) *Log {
	d := openDir(t, env, lossDir)
	if replicated {
		d.SetCatalog(allReplicated{})
	}
	return must(d.Load(t, func(string, [16]byte) Config { return unmerged }, nil))[0]
}

func TestOldSegmentsComeFromAPeer(t *testing.T) {
	for _, c := range []struct {
		prefix string
		expire bool
		want   string
	}{
		{layout.FileName(0, layout.LogSuffix), true, "1:b=1 3:c=1"},
		{layout.FileName(0, ""), true, "1:b=1 3:c=1"},
		{"", true, "1:b=1 3:c=1"},
		{"", false, "0:a=1 1:b=1 2:a= 3:c=1"},
	} {
		for _, clean := range []bool{false, true} {
			m := mixedFolder(t, c.prefix, c.expire, clean)
			m.boot(func(t *task.T, env Env) {
				l, peer := loadMixed(t, env, true), loadReplica(t, env, 1)
				ensure(l.Unloaded(), "%v: the log is served", c)
				check(errors.Join(l.Survey(t), l.RepairCompacted(t, peersOf(peer), 4), l.Reload(t)))
			})
			m.boot(func(t *task.T, env Env) {
				l := loadMixed(t, env, true)
				check(l.Err())
				l.SetHighWatermark(4)
				expect("records", contents(t, l), c.want)
			})
		}
	}
}

// A follower has copied a compacted log, but has not compacted it, and so has no manifest. Its first segment and
// its summaries are then overwritten with backups.
func TestAGapWithoutAManifestIsDoubtedUnlessKafkaHasRun(t *testing.T) {
	for _, kafkaRan := range []bool{false, true} {
		m, backup := newMachine(t, 1), map[string][]byte{}
		m.boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{Compact: true}))
			copyAt := func(offset int64) {
				b := plainBatch()
				record.Stamp(b, offset, 1)
				must(l.AppendFollower(t, b))
			}
			copyAt(0)
			check(l.Flush(t))
			for _, name := range []string{layout.FileName(0, layout.LogSuffix), layout.FileName(0, layout.TimesSuffix), layout.SummariesFile} {
				backup[name], _ = m.d.ReadFile(lossFolder + "/" + name)
			}
			copyAt(1)
			check(l.Roll(t))
			copyAt(2)
			copyAt(9)
			check(l.Dir().CloseClean(t, 1))
		})
		for name, content := range backup {
			m.d.WriteFile(lossFolder+"/"+name, content)
		}
		if kafkaRan {
			removeDeleted(m, lossFolder)
		}
		m.boot(func(t *task.T, env Env) { expect("the log is offline", loadMixed(t, env, true).Unloaded(), !kafkaRan) })
	}
}

func TestAChangedSegmentIsAccepted(t *testing.T) {
	for name, before := range map[string]func(*machine, *task.T, Env){
		"by a sole replica": func(_ *machine, t *task.T, env Env) { check(loadMixed(t, env, false).Err()) },
		"by log repair":     func(_ *machine, t *task.T, env Env) { must(Salvage(t, env, lossFolder, false)) },
		"after a start of Kafka": func(m *machine, _ *task.T, _ Env) {
			removeDeleted(m, lossFolder)
		},
	} {
		m := mixedFolder(t, layout.FileName(0, ""), true, true)
		m.boot(func(t *task.T, env Env) { before(m, t, env) })
		m.boot(func(t *task.T, env Env) {
			l := loadMixed(t, env, true)
			check(l.Err())
			expect(name, contents(t, l), "0:a=1 1:b=1 3:c=1")
		})
	}
}

func TestAnOldEmptySegmentComesFromAPeer(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(t *task.T, env Env) {
		for _, dir := range []string{"/data/1", lossDir} {
			check(writeSegments(t, env, dir, Config{SegmentBytes: 500}).Dir().CloseClean(t, 1))
		}
	})
	for _, suffix := range segmentSuffixes {
		m.d.WriteFile(layout.SegmentName(lossFolder, 0, suffix), nil)
	}
	m.d.WriteFile(lossFolder+"/"+layout.SummariesFile, nil)
	m.boot(func(t *task.T, env Env) {
		d := openDir(t, env, lossDir)
		d.SetCatalog(allReplicated{})
		l, peer := must(d.Load(t, func(string, [16]byte) Config { return Config{} }, nil))[0], loadReplica(t, env, 1)
		check(errors.Join(l.Survey(t), l.Repair(t, peersOf(peer)), l.Reload(t)))
		expect("records", fmt.Sprint(visibleRecords(t, l)), fmt.Sprint(visibleRecords(t, peer)))
	})
}

func TestAnOldFolderLowersNeitherTheStartNorTheEpoch(t *testing.T) {
	m, backup := newMachine(t, 1), map[string][]byte{}
	m.boot(func(t *task.T, env Env) {
		l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
		must(l.Append(t, 0, plainBatch(), Client))
		for _, in := range m.d.List(lossFolder) {
			backup[in.Name], _ = m.d.ReadFile(lossFolder + "/" + in.Name)
		}
		sealKeyed(t, l, "a=1", "b=1")
		must(l.DeleteRecords(t, 3))
		must(l.Append(t, 1, keyedBatch(t.UnixMilli(), idempotent(7, 0, 0), "c=1"), Client))
		check(l.Dir().CloseClean(t, 1))
	})
	backup[layout.SummariesFile] = nil
	for name, content := range backup {
		m.d.WriteFile(lossFolder+"/"+name, content)
	}
	m.boot(func(t *task.T, env Env) {
		l := loadMixed(t, env, true)
		check(l.Err())
		expect("start and epoch", fmt.Sprint(l.LogStartOffset(), l.LatestEpoch()), "3 1")
	})
}

// The repair replaces a segment that is not known to be durable, and the segment after that one is missing.
func TestARepairDoesNotExplainAGapThatItHasNotChecked(t *testing.T) {
	m, oldFirst := newMachine(t, 1), []byte(nil)
	first := layout.SegmentName(lossFolder, 0, layout.LogSuffix)
	m.boot(func(t *task.T, env Env) {
		for _, dir := range []string{"/data/1", lossDir} {
			l := must(openDir(t, env, dir).Create(t, "a", [16]byte{1}, 0, unmerged))
			sealKeyed(t, l, "a=1", "b=1")
			oldFirst, _ = m.d.ReadFile(first)
			sealKeyed(t, l, "c=1", "a=")
			compactNow(t, l)
			if dir != lossDir { // only the peer's tombstone expires, so the repair replaces its segment too
				t.Sleep(t.Now().Add(time.Minute))
				compactNow(t, l)
			}
			check(l.Dir().CheckpointCleanerOffsets(t))
			sealKeyed(t, l, "d=1", "e=1")
		}
	})
	m.d.WriteFile(first, oldFirst)
	for _, suffix := range segmentSuffixes {
		m.d.RemoveFile(layout.SegmentName(lossFolder, 4, suffix))
	}
	m.boot(func(t *task.T, env Env) {
		l, peer := loadMixed(t, env, true), loadReplica(t, env, 1)
		for range 3 {
			if l.Unloaded() {
				check(errors.Join(l.Survey(t), l.RepairCompacted(t, peersOf(peer), 4)))
				_ = l.Reload(t) // fails while there is more to repair
			}
		}
		check(l.Err())
		l.SetHighWatermark(6)
		expect("records", contents(t, l), "1:b=1 2:c=1 4:d=1 5:e=1")
	})
}
