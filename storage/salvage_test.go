package storage

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/checkpoint"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
)

// flakyDisk lets *readsLeft reads of .log files succeed, and fails the next ones. Later reads succeed again.
type flakyDisk struct {
	disk.Disk
	readsLeft *int
	failures  int
}

func (d flakyDisk) Open(t *task.T, path string, mode disk.Mode) (disk.File, error) {
	f, err := d.Disk.Open(t, path, mode)
	if err == nil && logtest.IsLog(path) {
		f = flakyFile{f, d.readsLeft, d.failures}
	}
	return f, err
}

type flakyFile struct {
	disk.File
	readsLeft *int
	failures  int
}

func (f flakyFile) ReadAt(t *task.T, p []byte, off int64) (int, error) {
	*f.readsLeft--
	if *f.readsLeft < 0 && *f.readsLeft >= -f.failures {
		return 0, disk.ErrIO
	}
	return f.File.ReadAt(t, p, off)
}

func TestSalvageLosesNoRecordToATransientReadError(t *testing.T) {
	for n, failed := 0, true; failed; n++ {
		m := newMachine(t, 7)
		m.boot(func(tk *task.T, env Env) {
			l := newReplica(tk, env, 1)
			check(l.Dir().CloseClean(tk, 1))
			m.d.FlipBits(layout.SegmentName(l.Path(), 0, layout.LogSuffix), int64(8*len(numberedBatch(0))+7), 2)
			left, flaky := n, env
			flaky.Disk = flakyDisk{env.Disk, &left, 1}
			if _, err := Salvage(tk, flaky, l.Path(), false); err != nil {
				ensure(errors.Is(err, disk.ErrIO), "read %d: %v", n, err)
				must(Salvage(tk, env, l.Path(), false))
			}
			failed = left < 0
			ensure(failed || n > 0, "no read failed")
			got := storedOffsets(tk, loadReplica(tk, env, 1))
			ensure(len(got) == 19 && !slices.Contains(got, 8), "after read %d failed: offsets %v", n, got)
		})
	}
}

func TestSalvageKeepsTheBatchBetweenAGapAndADamagedOffset(t *testing.T) {
	m := newMachine(t, 7)
	m.boot(func(tk *task.T, env Env) {
		l := must(openDir(tk, env, "/data/1").Create(tk, "a", [16]byte{1}, 0, replicaConfig))
		for _, offset := range []int64{0, 5, 6, 7, 8} {
			batch := numberedBatch(int(offset))
			record.Stamp(batch, offset, 2)
			must(l.AppendFetched(tk, 2, batch))
		}
		check(l.Dir().CloseClean(tk, 1))
		m.d.FlipBits(layout.SegmentName(l.Path(), 0, layout.LogSuffix), int64(2*len(numberedBatch(0))), 0x80)
		found := must(Salvage(tk, env, l.Path(), false))
		ensure(len(found) == 1 && found[0].Damage == Damage{6, 7}, "found %+v", found)
		got := storedOffsets(tk, loadReplica(tk, env, 1))
		ensure(slices.Equal(got, []int64{0, 5, 7, 8}), "offsets %v", got)
	})
}

func TestALogThatEndsWithGivenUpOffsetsOpensWithoutItsCheckpoints(t *testing.T) {
	m := newMachine(t, 7)
	m.boot(func(tk *task.T, env Env) {
		uncompacted := Config{IndexIntervalBytes: 200}
		l := must(openDir(tk, env, "/data/1").Create(tk, "a", [16]byte{1}, 0, uncompacted))
		batch := must(record.AppendBatch(nil, record.NewOptions(0), nil, make([]record.Record, 3)...))
		record.Stamp(batch, 0, 2)
		must(l.AppendFetched(tk, 2, batch))
		check(l.Dir().CloseClean(tk, 1))

		// The repair leaves an empty batch at offset 2, which differs from the expected offset 0 in one bit.
		m.d.FlipBits(layout.SegmentName(l.Path(), 0, layout.LogSuffix), int64(len(batch)-1), 1)
		must(Salvage(tk, env, l.Path(), false))
		for _, name := range []string{checkpoint.RecoveryPointFile, "replication-offset-checkpoint", ".kafka_cleanshutdown"} {
			m.d.RemoveFile("/data/1/" + name)
		}

		l = must(openDir(tk, env, "/data/1").Load(tk, func(string, [16]byte) Config { return uncompacted }, nil))[0]
		ensure(l.Err() == nil && l.LogEndOffset() == 3, "the log ends at %d: %v", l.LogEndOffset(), l.Err())
	})
}

func TestSalvageDoesNotReportAGapAsDamage(t *testing.T) {
	for gapAfter := int64(1); gapAfter < 8; gapAfter++ {
		m := newMachine(t, 7)
		m.boot(func(tk *task.T, env Env) {
			l := must(openDir(tk, env, "/data/1").Create(tk, "a", [16]byte{1}, 0, replicaConfig))
			var want []int64
			for offset := range int64(12) {
				if offset == gapAfter+1 {
					continue
				}
				batch := numberedBatch(int(offset))
				record.Stamp(batch, offset, 2)
				must(l.AppendFetched(tk, 2, batch))
				want = append(want, offset)
			}
			check(l.Dir().CloseClean(tk, 1))
			m.d.FlipBits(layout.SegmentName(l.Path(), 0, layout.LogSuffix), 24, 1) // byte 24 is in the batch's lastOffsetDelta
			found := must(Salvage(tk, env, l.Path(), false))
			ensure(len(found) == 1 && found[0].From == 0 && found[0].To == 1, "gap after %d: found %+v", gapAfter, found)
			got := storedOffsets(tk, loadReplica(tk, env, 1))
			ensure(slices.Equal(got, want[1:]), "gap after %d: offsets %v", gapAfter, got)
		})
	}
}

func TestSalvageKeepsNoCopiesBehindOtherDamage(t *testing.T) {
	m := newMachine(t, 7)
	m.boot(func(tk *task.T, env Env) {
		l := must(openDir(tk, env, "/data/1").Create(tk, "a", [16]byte{1}, 0, replicaConfig))
		for _, offset := range []int64{0, 1, 2, 3, 4, 5, 8, 9} {
			batch := numberedBatch(int(offset))
			record.Stamp(batch, offset, 2)
			must(l.AppendFetched(tk, 2, batch))
		}
		check(l.Dir().CloseClean(tk, 1))
		size := len(numberedBatch(0))
		m.editSegment(l.Path(), 0, func(b []byte) []byte {
			clear(b[size : 2*size])
			copy(b[2*size:], b[4*size:7*size]) // leaves 4, 5, 8, 5, 8 and 9, and the middle two would fill the offsets 6 and 7
			return b
		})
		must(Salvage(tk, env, l.Path(), false))
		got := storedOffsets(tk, loadReplica(tk, env, 1))
		ensure(slices.Equal(got, []int64{0, 5, 8, 9}), "offsets %v", got)
	})
}

// The batch before the damaged one has lost its header, so the hole includes the offset that the value states.
func TestSalvageTakesNoPartOfAValueForAnEarlierBatch(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		inner := numberedBatch(99)
		record.Stamp(inner, 1, 0)
		outer := logtest.KeyedBatch(1, nil, "k=envelope:"+string(inner)+":end")
		folder := storeSegments(tk, env, true, [][]byte{numberedBatch(0), numberedBatch(1), outer, numberedBatch(3)})
		m.editSegment(folder, 0, func(b []byte) []byte {
			size := len(numberedBatch(0))
			clear(b[size : size+20])
			b[2*size+30] ^= 1
			return b
		})
		expectSalvage(tk, env, folder, 2, "[0 3]")
	})
}

// The value of batch 2 holds a batch with the offset 1, and then zeros. The headers of the batches 1 and 3 are zeroed.
func TestSalvageTakesNoPaddedValueForAnEarlierBatch(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		inner := numberedBatch(99)
		record.Stamp(inner, 1, 0)
		outer := logtest.KeyedBatch(1, nil, "k="+string(inner)+string(make([]byte, 32)))
		folder := storeSegments(tk, env, true, [][]byte{numberedBatch(0), numberedBatch(1), outer, numberedBatch(3), numberedBatch(4)})
		m.editSegment(folder, 0, func(b []byte) []byte {
			size := len(numberedBatch(0))
			clear(b[size:][:20])
			b[2*size+30] ^= 1
			clear(b[2*size+len(outer):][:20])
			return b
		})
		expectSalvage(tk, env, folder, 3, "[0 4]")
	})
}

// The start of batch 6, whose value holds a batch with the offset 2, overwrites the batches 1 to 3. Batch 6 itself is zeroed.
func TestSalvageTakesNoValueInAMisdirectedStartForABatch(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		inner := numberedBatch(99)
		record.Stamp(inner, 2, 0)
		long := logtest.KeyedBatch(1, nil, "k=envelope:"+string(inner)+strings.Repeat("v", 2000))
		folder := storeSegments(tk, env, true, slices.Concat(threeBatches(), threeBatches(), [][]byte{long, numberedBatch(7)}))
		m.editSegment(folder, 0, func(b []byte) []byte {
			size := len(numberedBatch(0))
			copy(b[size:4*size], b[6*size:])
			clear(b[6*size : len(b)-size])
			return b
		})
		expectSalvage(tk, env, folder, 6, "[0 7]")
	})
}

// crashedLog leaves a log with segments at the offsets 0, 3 and 6, as after a crash with the recovery point 5.
func crashedLog(tk *task.T, m *machine, env Env, cleanerOffset int64) (folder string) {
	l := must(openDir(tk, env, "/data/1").Create(tk, "a", [16]byte{1}, 0, Config{SegmentBytes: int32(3 * len(numberedBatch(0))), IndexIntervalBytes: 200}))
	for offset := range 9 {
		batch := numberedBatch(offset)
		record.Stamp(batch, int64(offset), 2)
		must(l.AppendFetched(tk, 2, batch))
	}
	check(l.Dir().CloseClean(tk, 1))
	m.d.RemoveFile("/data/1/" + checkpoint.CleanShutdownFile)
	m.d.RemoveFile(l.Path() + "/segment-summaries")
	for file, offset := range map[string]int64{checkpoint.RecoveryPointFile: 5, checkpoint.HighWatermarkFile: 5, checkpoint.CleanerOffsetFile: cleanerOffset} {
		m.d.WriteFile("/data/1/"+file, fmt.Appendf(nil, "0\n1\na 0 %d\n", offset))
	}
	return l.Path()
}

func TestSalvageOfAnEarlierSegmentAfterACrashKeepsTheEndOrAsksForAGap(t *testing.T) {
	for cleanerOffset, wantEnd := range map[int64]int64{0: 5, 6: 9} {
		m := newMachine(t, 7)
		m.boot(func(tk *task.T, env Env) {
			folder := crashedLog(tk, m, env, cleanerOffset)
			second := layout.SegmentName(folder, 3, layout.LogSuffix)
			data, _ := m.d.ReadFile(second)
			m.d.WriteFile(second, slices.Clone(data[:len(data)/2]))
			must(Salvage(tk, env, folder, false))

			l := loadReplica(tk, env, 1)
			ensure(l.Err() == nil && l.LogEndOffset() == wantEnd, "cleaner offset %d: the log ends at %d: %v", cleanerOffset, l.LogEndOffset(), l.Err())
			ensure(wantEnd == 9 || l.Shortening().Noted(), "the log has lost its end, and asks for no gap")
		})
	}
}

func TestSalvageKeepsTheEndOfALogThatHasLostTheSegmentsAfterAWideGap(t *testing.T) {
	const floor = 1 << 33
	m := newMachine(t, 7)
	m.boot(func(tk *task.T, env Env) {
		l := newReplica(tk, env, 1)
		batch := numberedBatch(0)
		record.Stamp(batch, floor, 9)
		must(l.AppendFetched(tk, 9, batch))
		check(l.Dir().CloseClean(tk, 1))
		m.d.RemoveFile(layout.SegmentName(l.Path(), floor, layout.LogSuffix))

		found := must(Salvage(tk, env, l.Path(), false))
		ensure(len(found) == 1 && found[0].To == floor+1, "found %+v", found)
		l = loadReplica(tk, env, 1)
		ensure(l.Err() == nil && l.LogEndOffset() == floor+1 && l.Shortening().Noted(), "the log ends at %d: %v", l.LogEndOffset(), l.Err())

		// A follower must fetch from its last record on, and not only from the segment with the repair's empty batch.
		check(l.Shortening().GiveBack(tk))
		expect("the end of a follower", l.LogEndOffset(), int64(20))
	})
}
