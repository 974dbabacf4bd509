package storage

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"seedlog/clock/task"
	"seedlog/storage/internal/layout"
	"seedlog/storage/record"
)

// sparseReplica has a sealed segment with batches at the offsets, as compaction leaves it.
func sparseReplica(t *task.T, env Env, dir string, offsets []int64) *Log {
	l := must(openDir(t, env, dir).Create(t, "a", [16]byte{1}, 0, replicaConfig))
	for _, offset := range offsets {
		batch := numberedBatch(int(offset))
		record.Stamp(batch, offset, 2)
		must(l.AppendFetched(t, 2, batch))
	}
	l.SetHighWatermark(l.LogEndOffset())
	check(l.Roll(t))
	check(l.Flush(t))
	check(l.Dir().CheckpointRecoveryPoints(t))
	return l
}

// Beside a gap, either of two batches that are out of order may be the damaged one.
func TestOffsetOutOfOrderBetweenGapsIsRepaired(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		offsets := rapid.SliceOfNDistinct(rapid.Int64Range(0, 15), 3, 10, rapid.ID).Draw(rt, "offsets")
		slices.Sort(offsets)
		n := rapid.IntRange(0, len(offsets)-1).Draw(rt, "batch")
		wrong := rapid.Int64Range(0, 16).Filter(func(o int64) bool {
			return n > 0 && o <= offsets[n-1] || n+1 < len(offsets) && o >= offsets[n+1] || o > offsets[len(offsets)-1]
		}).Draw(rt, "wrong offset")
		m := newMachine(rt, 1)
		m.boot(func(tk *task.T, env Env) {
			l, good := sparseReplica(tk, env, "/data/1", offsets), sparseReplica(tk, env, "/data/2", offsets)
			m.rot(l, n, 7, byte(wrong^offsets[n]))
			damage := findDamage(tk, l)
			ensure(slices.ContainsFunc(damage, func(d Damage) bool { return d.From <= offsets[n] && offsets[n] < d.To }), "damage %v", damage)
			check(l.Repair(tk, peersOf(good)))
			check(l.Survey(tk))
			ensure(!l.NeedsRepair() && slices.Equal(storedOffsets(tk, l), offsets), "after %v: offsets %v", damage, storedOffsets(tk, l))
		})
	})
}

func TestSalvageRestoresALoweredOffsetAfterABatchThatFollowsAGap(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		offsets := []int64{0, 4, 5, 6, 7}
		l := sparseReplica(tk, env, "/data/1", offsets)
		check(l.Dir().CloseClean(tk, 1))
		m.d.FlipBits(layout.SegmentName(l.Path(), 0, layout.LogSuffix), int64(2*len(numberedBatch(0))+7), 1) // 5 becomes 4
		found := must(Salvage(tk, env, l.Path(), false))
		got := storedOffsets(tk, loadReplica(tk, env, 1))
		ensure(slices.Equal(got, offsets), "offsets %v after %+v", got, found)
	})
}

func TestForeignBatchIsReplacedInALogWithGaps(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		large, foreign := batchOf(3, 100, 1, func(*record.Options) {}), numberedBatch(7)
		record.Stamp(large, 5, 2)
		record.Stamp(foreign, 7, 2)
		var logs []*Log
		for _, dir := range []string{"/data/1", "/data/2"} {
			l := sparseReplica(tk, env, dir, nil)
			must(l.AppendFetched(tk, 2, large))
			l.SetHighWatermark(8)
			check(l.Roll(tk))
			check(l.Flush(tk))
			logs = append(logs, l)
		}
		l, good := logs[0], logs[1]
		m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), 0, append(make([]byte, len(large)-len(foreign)), foreign...))
		ensure(slices.Equal(findDamage(tk, l), []Damage{{0, 7}}), "damage %v", l.Damage())
		check(l.Repair(tk, peersOf(good)))
		ensure(slices.Equal(readAll(tk, l, ToLogEnd), readAll(tk, good, ToLogEnd)), "the replicas differ")
	})
}
