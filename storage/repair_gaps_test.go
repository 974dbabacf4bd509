package storage

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"seedlog/clock/task"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
)

// sparseReplica creates a log whose sealed segment has batches only at the given offsets, as after a
// compaction.
func sparseReplica(t *task.T, env Env, dir string, offsets []int64) *Log {
	var batches [][]byte
	for i, offset := range offsets {
		batches = append(batches, numberedBatch(int(offset)))
		record.Stamp(batches[i], offset, 2)
	}
	return sealedReplica(t, env, dir, batches)
}

func sealedReplica(t *task.T, env Env, dir string, batches [][]byte) *Log {
	l := must(openDir(t, env, dir).Create(t, "a", [16]byte{1}, 0, replicaConfig))
	for _, batch := range batches {
		must(l.AppendFetched(t, 2, batch))
	}
	l.SetHighWatermark(l.LogEndOffset())
	check(l.Roll(t))
	check(l.Syncer().Flush(t))
	check(l.Dir().Checkpoints().WriteRecoveryPoints(t))
	return l
}

// A damaged last batch makes a hole that ends where the next segment begins. That offset can be too high for the
// damaged segment.
func TestSegmentBeforeAWideGapIsRepaired(t *testing.T) {
	offsets := []int64{0, 1, 2, 1 << 32, 1<<32 + 1}
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		l, good := sparseReplica(tk, env, "/data/1", offsets), sparseReplica(tk, env, "/data/2", offsets)
		m.rot(l, 2, record.HeaderSize+1, 1)
		ensure(len(findDamage(tk, l)) == 1, "damage %v", l.Integrity().Damage())
		check(l.Integrity().Repair(tk, peersOf(good), 0))
		check(l.Integrity().Survey(tk))
		ensure(!l.Integrity().NeedsRepair() && slices.Equal(storedOffsets(tk, l), offsets), "offsets %v", storedOffsets(tk, l))
	})
}

// In an old compacted log, each segment spans up to 2³¹ offsets.
func TestAMissingSegmentBetweenDistantOnesIsDamage(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		offsets := []int64{0}
		for _, step := range rapid.SliceOfN(rapid.SampledFrom([]int64{1, 1 << 30, 1<<31 - 2, 1 << 32}), 3, 8).Draw(rt, "steps") {
			offsets = append(offsets, offsets[len(offsets)-1]+step)
		}
		m := newMachine(rt, 1)
		var segments []SegmentInfo
		m.boot(func(tk *task.T, env Env) {
			check(sparseReplica(tk, env, "/data/1", offsets).Dir().CloseClean(tk, 1))
			l := sparseReplica(tk, env, lossDir, offsets)
			segments = l.Segments()
			check(l.Dir().CloseClean(tk, 1))
		})
		if len(segments) < 3 {
			rt.Skip("no segment lies between two others")
		}
		i := rapid.IntRange(1, len(segments)-2).Draw(rt, "segment")
		m.removeSegment(segments[i].BaseOffset, segmentSuffixes[:rapid.SampledFrom([]int{1, 5}).Draw(rt, "files")]...)

		salvage := rapid.Bool().Draw(rt, "salvage")
		m.load(replicaConfig, func(_ *task.T, l *Log) { expectOffline(l.Err(), ErrCorrupt) })
		m.boot(func(tk *task.T, env Env) {
			if salvage {
				must(Salvage(tk, env, lossFolder, false))
				offsets = slices.DeleteFunc(offsets, func(o int64) bool { return segments[i].BaseOffset <= o && o < segments[i+1].BaseOffset })
				return
			}
			l := must(openDir(tk, env, lossDir).Load(tk, func(string, [16]byte) Config { return replicaConfig }, nil))[0]
			check(errors.Join(l.Integrity().Survey(tk), l.Integrity().Repair(tk, peersOf(loadReplica(tk, env, 1)), 0), l.Integrity().Reload(tk)))
		})
		m.load(replicaConfig, func(tk *task.T, l *Log) {
			check(l.Err())
			expect("offsets", fmt.Sprint(storedOffsets(tk, l)), fmt.Sprint(offsets))
		})
	})
}

// The test corrupts one batch's base offset in a compacted segment, so that the offsets are out of order.
// Since gaps are legal there, the log cannot always tell whether that batch or its neighbor is wrong. The
// repair must work in either case.
func TestOffsetOutOfOrderBetweenGapsIsRepaired(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		offsets := rapid.SliceOfNDistinct(rapid.Int64Range(0, 15), 3, 10, rapid.ID).Draw(rt, "offsets")
		slices.Sort(offsets)
		n := rapid.IntRange(0, len(offsets)-1).Draw(rt, "batch")
		wrong := rapid.Int64Range(0, 16).Filter(func(o int64) bool {
			return (n > 0 && o <= offsets[n-1]) || (n+1 < len(offsets) && o >= offsets[n+1]) || o > offsets[len(offsets)-1]
		}).Draw(rt, "wrong offset")
		m := newMachine(rt, 1)
		m.boot(func(tk *task.T, env Env) {
			l, good := sparseReplica(tk, env, "/data/1", offsets), sparseReplica(tk, env, "/data/2", offsets)
			m.rot(l, n, 7, byte(wrong^offsets[n]))
			damage := findDamage(tk, l)
			ensure(slices.ContainsFunc(damage, func(d Damage) bool { return d.From <= offsets[n] && offsets[n] < d.To }), "damage %v", damage)
			check(l.Integrity().Repair(tk, peersOf(good), 0))
			check(l.Integrity().Survey(tk))
			ensure(!l.Integrity().NeedsRepair() && slices.Equal(storedOffsets(tk, l), offsets), "after %v: offsets %v", damage, storedOffsets(tk, l))
		})
	})
}

func TestSalvageBesideAGap(t *testing.T) {
	size := len(numberedBatch(0))
	for name, c := range map[string]struct {
		offsets, kept []int64
		damage        func(segment []byte)
	}{
		"only one offset can be wrong":       {[]int64{0, 4, 5, 6, 7}, []int64{0, 4, 6, 7}, func(b []byte) { b[2*size+7] = 4 }},
		"either of two offsets may be wrong": {[]int64{0, 9, 10, 12, 13}, []int64{0, 12, 13}, func(b []byte) { b[2*size+7] = 8 }},
		"an impossible offset follows":       {[]int64{0, 9, 12, 15, 18}, []int64{0, 9, 15, 18}, func(b []byte) { b[2*size+3] ^= 1 }},
		"a copy of a later batch":            {[]int64{0, 1, 2, 3, 4}, []int64{0, 2, 3, 4}, func(b []byte) { copy(b[size:], b[3*size:4*size]) }},
		"two runs claim the same offsets": {
			[]int64{0, 2, 4, 6, 8, 10, 12, 14}, []int64{0, 14}, func(b []byte) { copy(b[size:], b[5*size:7*size]) },
		},
		"zeros follow an intact batch": {[]int64{0, 5, 6, 7, 8}, []int64{0, 5, 7, 8}, func(b []byte) { clear(b[2*size : 3*size]) }},
	} {
		m := newMachine(t, 1)
		m.boot(func(tk *task.T, env Env) {
			l := sparseReplica(tk, env, "/data/1", c.offsets)
			check(l.Dir().CloseClean(tk, 1))
			path := layout.SegmentName(l.Path(), 0, layout.LogSuffix)
			data, _ := m.d.ReadFile(path)
			data = slices.Clone(data)
			c.damage(data)
			m.d.WriteFile(path, data)
			found := must(Salvage(tk, env, l.Path(), false))
			got := storedOffsets(tk, loadReplica(tk, env, 1))
			ensure(slices.Equal(got, c.kept), "%s: offsets %v after %+v", name, got, found)
			for _, offset := range c.offsets {
				reported := slices.ContainsFunc(found, func(s Salvaged) bool { return s.From <= offset && offset < s.To })
				ensure(reported != slices.Contains(got, offset), "%s: the report %+v is wrong about offset %d", name, found, offset)
			}
		})
	}
}

// withForeignBatch returns two replicas with a batch at offsets 5-7. The last argument is the number of large
// batches that follow it. In the first replica, a misdirected write has replaced the batch at 5-7 with zeros
// and with another log's batch at offset 7.
func (m *machine) withForeignBatch(t *task.T, env Env, more int64) (l, good *Log) {
	first, foreign := logtest.Batch(3, 100, 1, nil), numberedBatch(7)
	record.Stamp(first, 5, 2)
	record.Stamp(foreign, 7, 2)
	batches := [][]byte{first}
	for i := range more {
		batches = append(batches, logtest.Batch(1, 50_000, 1, nil))
		record.Stamp(batches[i+1], 8+i, 2)
	}
	l, good = sealedReplica(t, env, "/data/1", batches), sealedReplica(t, env, "/data/2", batches)
	m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), 0, append(make([]byte, len(first)-len(foreign)), foreign...))
	return l, good
}

func TestForeignBatchIsReplacedInALogWithGaps(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		l, good := m.withForeignBatch(tk, env, 0)
		ensure(slices.Equal(findDamage(tk, l), []Damage{{0, 7}}), "damage %v", l.Integrity().Damage())
		check(l.Integrity().Repair(tk, peersOf(good), 0))
		ensure(slices.Equal(readAll(tk, l, ToLogEnd), readAll(tk, good, ToLogEnd)), "the replicas differ")
	})
}

func TestForeignBatchIsReplacedTogetherWithALaterHole(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		l, good := m.withForeignBatch(tk, env, 32)
		m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), l.Size()-75_000, []byte{1})
		ensure(len(findDamage(tk, l)) == 2, "damage %v", l.Integrity().Damage())
		check(l.Integrity().Repair(tk, peersOf(good), 0))
		ensure(findDamage(tk, l) == nil && slices.Equal(readAll(tk, l, ToLogEnd), readAll(tk, good, ToLogEnd)), "damage %v remains", l.Integrity().Damage())
	})
}

func TestTwoWrongOffsetsCloseTogetherAreRepaired(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		offsets := []int64{0, 1, 2, 3, 4, 5}
		l, good := sparseReplica(tk, env, "/data/1", offsets), sparseReplica(tk, env, "/data/2", offsets)
		m.rot(l, 0, 7, 4) // changes the first batch's base offset from 0 to 4
		m.rot(l, 2, 7, 3) // changes the third batch's base offset from 2 to 1
		damage := findDamage(tk, l)
		check(l.Integrity().Repair(tk, peersOf(good), 0))
		ensure(slices.Equal(storedOffsets(tk, l), offsets), "offsets %v after repairing %v", storedOffsets(tk, l), damage)
	})
}

func TestACompactedSegmentThatLostItsEndIsDamage(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		offsets := rapid.SliceOfNDistinct(rapid.Int64Range(0, 40), 6, 20, rapid.ID).Draw(rt, "offsets")
		slices.Sort(offsets)
		// Remove at least four batches. Every third batch has an index entry, so the index then points beyond the end
		// of the file, which reveals the loss.
		kept, salvage := rapid.IntRange(0, len(offsets)-4).Draw(rt, "kept batches"), rapid.Bool().Draw(rt, "salvage")
		m := newMachine(rt, 1)
		m.boot(func(tk *task.T, env Env) {
			l, good := sparseReplica(tk, env, "/data/1", offsets), sparseReplica(tk, env, "/data/2", offsets)
			check(l.Dir().CloseClean(tk, 1))
			path := layout.SegmentName(l.Path(), 0, layout.LogSuffix)
			data, _ := m.d.ReadFile(path)
			m.d.WriteFile(path, slices.Clone(data[:kept*len(numberedBatch(0))]))
			want := offsets
			if salvage {
				found := must(Salvage(tk, env, l.Path(), false))
				ensure(len(found) == 1 && found[0].From <= offsets[kept] && found[0].To == good.LogEndOffset(), "found %+v", found)
				l, want = loadReplica(tk, env, 1), offsets[:kept]
			} else {
				l = loadReplica(tk, env, 1)
				expectOffline(l.Err(), ErrCorrupt)
				check(errors.Join(l.Integrity().Survey(tk), l.Integrity().Repair(tk, peersOf(good), 0), l.Integrity().Reload(tk)))
			}
			ensure(slices.Equal(storedOffsets(tk, l), want), "offsets %v", storedOffsets(tk, l))
		})
	})
}
