package storage

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"seedlog/clock/task"
	"seedlog/storage/checkpoint"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
)

// writeSegments writes six segments of five offsets each, and an empty active segment. Each of the first five
// segments ends with a transaction of two batches, whose abort marker is the first record of the next segment.
func writeSegments(t *task.T, env Env, dir string, cfg Config) *Log {
	l := must(openDir(t, env, dir).Create(t, "a", [16]byte{1}, 0, cfg))
	for i := range int32(30) {
		switch {
		case i%5 == 0 && i > 0:
			must(l.Append(t, 0, record.AppendEndTxnBatch(nil, 7, 0, record.EndTxnMarker{Type: record.Abort}, 1), Coordinator))
		case i%5 >= 3 && i < 25:
			must(l.Append(t, 0, logtest.KeyedBatch(1, func(o *record.Options) {
				o.ProducerID = 7
				o.ProducerEpoch = 0
				o.BaseSequence = i/5*2 + i%5 - 3
				o.Transactional = true
			}, "k=aborted"), Client))
		default:
			must(l.Append(t, 0, logtest.KeyedBatch(1, nil, fmt.Sprintf("%d=v", i)), Client))
		}
		if i%5 == 4 {
			check(l.Roll(t))
		}
	}
	l.SetHighWatermark(30)
	check(l.syncer.until(t, func() bool { return len(l.syncer.sealedDirty) == 0 }))
	return l
}

func (m *machine) removeSegment(base int64, suffixes ...string) {
	for _, suffix := range suffixes {
		m.d.RemoveFile(layout.SegmentName(lossFolder, base, suffix))
	}
}

var segmentSuffixes = []string{layout.LogSuffix, layout.OffsetsSuffix, layout.TimesSuffix, layout.TxnsSuffix, layout.SnapshotSuffix}

func TestAMissingSegmentIsDamage(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m, cfg := newMachine(t, 1), Config{SegmentBytes: 500, Compact: rapid.Bool().Draw(t, "compact")}
		stop := rapid.SampledFrom([]string{"clean", "checkpointed", "killed"}).Draw(t, "stop")
		var want []keyed
		m.boot(func(t *task.T, env Env) {
			check(writeSegments(t, env, "/data/1", cfg).Dir().CloseClean(t, 1))
			l := writeSegments(t, env, lossDir, cfg)
			if cfg.Compact {
				compactNow(t, l)
				check(l.Dir().Checkpoints().WriteCleanerOffsets(t))
			}
			want = visibleRecords(t, l)
			switch stop {
			case "clean":
				check(l.Dir().CloseClean(t, 1))
			case "checkpointed":
				check(l.Dir().Checkpoints().WriteRecoveryPoints(t))
			}
		})
		from := 5 * rapid.Int64Range(0, 5).Draw(t, "first")
		to, files := min(from+5*rapid.Int64Range(1, 3).Draw(t, "segments"), 30), rapid.SampledFrom([]int{1, 5}).Draw(t, "files")
		for base := from; base < to; base += 5 {
			m.removeSegment(base, segmentSuffixes[:files]...)
		}
		if stop != "killed" && (files == 1 || !cfg.Compact) && rapid.Bool().Draw(t, "no summaries") {
			m.d.RemoveFile(lossFolder + "/" + layout.SummariesFile)
		}
		segments, salvage := logtest.SegmentBytes(m.d, lossFolder), rapid.Bool().Draw(t, "salvage")
		for range 2 {
			m.load(cfg, func(t *task.T, l *Log) {
				expectOffline(l.Err(), ErrCorrupt)
				check(l.Integrity().Survey(t))
				damage := l.Integrity().Damage()
				expect("damage", Damage{damage[0].From, damage[len(damage)-1].To}, Damage{from, to})
				expectErr("repair without a peer", l.Integrity().Repair(t, nil, 0), ErrNoCopy)
			})
			expect("the segments are unchanged", maps.Equal(logtest.SegmentBytes(m.d, lossFolder), segments), true)
		}
		m.boot(func(t *task.T, env Env) {
			if salvage {
				expect("given up from", must(Salvage(t, env, lossFolder, false))[0].From, from)
				want = slices.DeleteFunc(want, func(r keyed) bool { return from <= r.offset && r.offset < to })
				return
			}
			l, peer := must(openDir(t, env, lossDir).Load(t, func(string, [16]byte) Config { return cfg }, nil))[0], loadReplica(t, env, 1)
			check(errors.Join(l.Integrity().Survey(t), l.Integrity().Repair(t, peersOf(peer), 0), l.Integrity().Reload(t)))
			ensure(cfg.Compact || bytes.Equal(readAll(t, l, ToLogEnd), readAll(t, peer, ToLogEnd)), "the replicas differ")
		})
		m.load(cfg, func(t *task.T, l *Log) {
			check(l.Err())
			expect("log end", l.SetHighWatermark(1<<62), int64(30))
			if !salvage || files == 1 { // skip if the .txnindex was removed too: Salvage then cannot know that a lost marker was an abort
				expect("records", fmt.Sprint(visibleRecords(t, l)), fmt.Sprint(want))
			}
		})
	})
}

func TestADivergedFollowerDropsAMissingSegmentWithTheRest(t *testing.T) {
	m := newMachine(t, 1)
	cfg := writePlain(m, true)
	m.removeSegment(10, layout.LogSuffix)
	m.load(cfg, func(t *task.T, l *Log) {
		check(errors.Join(l.Integrity().Survey(t), l.Integrity().DropDamaged(t, 12), l.Integrity().Reload(t)))
		expect("log end", l.LogEndOffset(), int64(10))
	})
}

// An empty log starts again after a gap that is too wide for its segment. Its leader epochs begin before the gap.
func TestAWideGapAtTheLogStartIsNoMissingSegment(t *testing.T) {
	const far = 1 << 32
	m := newMachine(t, 1)
	m.boot(func(t *task.T, env Env) {
		l := sparseReplica(t, env, "/data/1", []int64{0, 1})
		must(l.Cleanup().DeleteRecords(t, 2))
		b := numberedBatch(0)
		record.Stamp(b, far, 2)
		must(l.AppendFollower(t, b))
		check(l.Syncer().Flush(t))
		earliest, _ := l.epochs.cache.Earliest() // after a move to another directory, only the epochs may show the log start
		expect("the start of the first epoch", earliest.Start, int64(far-1))
	})
	m.boot(func(t *task.T, env Env) {
		l := loadReplica(t, env, 1)
		check(l.Err())
		expectThat(l.LogStartOffset() == far && l.LogEndOffset() == far+1, l)
	})
}

// keepBatches rewrites a segment that writePlain created, keeping only the batches with the given indexes, as
// Kafka's cleaner would.
func (m *machine) keepBatches(base int64, batches ...int) {
	path, size := layout.SegmentName(lossFolder, base, layout.LogSuffix), len(plainBatch())
	all, _ := m.d.ReadFile(path)
	var kept []byte
	for _, i := range batches {
		kept = append(kept, all[i*size:][:size]...)
	}
	m.d.WriteFile(path, kept)
	m.removeSegment(base, layout.OffsetsSuffix, layout.TimesSuffix)
}

func TestKafkasGapsAreNotTruncatedWithoutTheCleanerOffsets(t *testing.T) {
	for _, point := range []int64{-1, 0, 7, 12, 31} {
		for _, thinned := range []bool{true, false} {
			m := newMachine(t, 1)
			cfg := writePlain(m, false)
			m.keepBatches(5, 0, 1)
			m.removeSegment(10, segmentSuffixes...)
			if thinned {
				m.keepBatches(15, 1, 4)
			}
			m.d.RemoveFile(lossFolder + "/" + layout.SummariesFile)
			m.d.RemoveFile(lossDir + "/" + checkpoint.RecoveryPointFile)
			if point >= 0 {
				m.d.WriteFile(lossDir+"/"+checkpoint.RecoveryPointFile, fmt.Appendf(nil, "0\n1\na 0 %d\n", point))
			}
			segments := logtest.SegmentBytes(m.d, lossFolder)
			for range 2 {
				m.load(cfg, func(t *task.T, l *Log) {
					if !thinned { // no segment has a gap between its batches to prove compaction, so the missing offsets count as damage
						expectOffline(l.Err(), ErrCorrupt)
						return
					}
					check(l.Err())
					expect("records", countRecords(readAll(t, l, ToLogEnd)), 21)
				})
				expect("the segments are unchanged", maps.Equal(logtest.SegmentBytes(m.d, lossFolder), segments), true)
				m.d.WriteFile(lossFolder+"/"+layout.SummariesFile, nil)
			}
		}
	}
}

func TestKafkaMayCompactALogThatHasSummaries(t *testing.T) {
	m := newMachine(t, 1)
	cfg := writePlain(m, true)
	m.removeSegment(10, segmentSuffixes...)
	m.keepBatches(15, 4)
	cfg.Compact = true
	m.load(cfg, func(_ *task.T, l *Log) { check(l.Err()) })
}

// The segments that are left have their old sizes, so they match the summaries.
func TestKafkaMayRemoveOnlyWholeSegments(t *testing.T) {
	m := newMachine(t, 1)
	cfg := writePlain(m, true)
	m.removeSegment(10, segmentSuffixes...)
	m.d.WriteFile(lossDir+"/"+checkpoint.CleanerOffsetFile, checkpoint.EncodeOffsets([]checkpoint.Offset{{Topic: "a", Offset: 20}}))
	cfg.Compact = true
	for range 2 { // the first start claims the folder
		m.load(cfg, func(_ *task.T, l *Log) { check(l.Err()) })
	}
}
