package storage

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"pgregory.net/rapid"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/sim/simdisk"
	"seedlog/storage/internal/layout"
)

// begun makes a log with flush.messages=1 and one record: the first of a segment is never staged.
func begun(t *task.T, d *Dir, partition int) *Log {
	l := must(d.Create(t, "t", [16]byte{1}, int32(partition), Config{FlushMessages: 1}))
	must(l.Stage(t, 0, plainBatch()))
	return l
}

func expectEnds(l *Log, synced, end, next int64) {
	if got, want := [...]int64{l.SyncedEnd(), l.LogEndOffset(), l.NextOffset()}, [...]int64{synced, end, next}; got != want {
		panic(fmt.Sprintf("%s: synced end, log end and next offset are %v, want %v", l.Name(), got, want))
	}
}

func TestWhatIsStagedIsReadByNobodyUntilASyncWritesIt(t *testing.T) {
	newMachine(t, 1).boot(func(t *task.T, env Env) {
		l := begun(t, openDir(t, env, "/data/logs"), 0)
		for range 64 {
			must(l.Stage(t, 0, plainBatch()))
		}
		expectEnds(l, 0, 1, 65)
		if l.SetHighWatermark(65) != 1 || len(readAll(t, l, ToLogEnd)) != len(plainBatch()) {
			panic("what is staged can be seen")
		}
		check(l.SyncTo(t, 2))
		expectEnds(l, 65, 65, 65)
	})
}

// Whatever is done between the appends, a log that stages gives the answers, and ends with the
// files, of one that writes each batch.
func TestStagingChangesNoAnswerAndNoFile(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		seed, steps := rapid.Uint64().Draw(rt, "seed"), rapid.IntRange(1, 200).Draw(rt, "steps")
		if diff := cmp.Diff(lifeOfALog(rt, seed, steps, false), lifeOfALog(rt, seed, steps, true)); diff != "" {
			rt.Fatalf("-written +staged:\n%s", diff)
		}
	})
}

// lifeOfALog returns each answer of a log to drawn steps, and then its files.
func lifeOfALog(tb testTB, seed uint64, steps int, stage bool) (told []string) {
	r := rand.New(rand.NewPCG(seed, 2))
	cfg := Config{
		FlushMessages: 1, SegmentBytes: int32(1200 + r.IntN(8000)), SegmentMs: int64(1 + r.IntN(50_000)),
		IndexIntervalBytes: int32(1 + r.IntN(600)), SegmentIndexBytes: int32(64 + r.IntN(200)), ProducerExpirationMs: 1 << 50,
	}
	newMachine(tb, seed).boot(func(t *task.T, env Env) {
		d := openDir(t, env, "/data/logs")
		l := must(d.Create(t, "t", [16]byte{1}, 0, cfg))
		tell := func(answer ...any) { told = append(told, fmt.Sprint(answer, l.NextOffset())) }
		epoch, ts := int32(0), int64(1_700_000_000_000)
		for range steps {
			switch r.IntN(60) {
			case 0:
				tell(l.Roll(t))
			case 1:
				tell(l.Flush(t), l.SyncedEnd())
			case 2:
				epoch++
			case 3:
				epoch++
				tell(l.AssignEpochStart(t, epoch))
			case 4:
				l.Fence(t, epoch)
				tell(l.LogEndOffset())
			case 5:
				tell(l.TruncateTo(t, max(l.NextOffset()-r.Int64N(4), 0)))
			case 6:
				tell(l.Append(t, epoch, batchOf(1, 10, ts, nil), Coordinator))
			default:
				ts += int64(r.IntN(2000) - 300)
				seq := int32(0)
				if known := l.Producers(); len(known) > 0 {
					seq = max(known[0].LastSeq()+[]int32{1, 1, 1, 1, 1, 2, 0, -2}[r.IntN(8)], 0) // gaps and repeats, too
				}
				info, err := l.append(t, epoch, batchOf(1, r.IntN(600), ts, idempotent(7, 0, seq)), Client, stage)
				tell(info.BaseOffset, info.Duplicate, err)
			}
		}
		check(d.CloseClean(t, 1))
		for _, in := range must(env.Disk.ReadDir(t, l.Path())) {
			if !strings.HasSuffix(in.Name, layout.DeletedSuffix) && !strings.HasSuffix(in.Name, layout.ProducersSuffix) { // that has the times of the appends
				b := make([]byte, in.Size)
				must(must(env.Disk.Open(t, l.Path()+"/"+in.Name, disk.Read)).ReadAt(t, b, 0))
				tell(in.Name, b)
			}
		}
	})
	return told
}

func TestWhatIsStagedMovesWithItsLog(t *testing.T) {
	newMachine(t, 1).boot(func(t *task.T, env Env) {
		l := begun(t, openDir(t, env, "/data/a"), 0)
		must(l.Stage(t, 0, plainBatch()))
		check(moveTo(t, l, openDir(t, env, "/data/b"), nil))
		expectEnds(l, 2, 2, 2)
	})
}

// Without flush.messages=1 a repeat is acknowledged at once, which must not be while a kill would lose it.
func TestARepeatOfAStagedBatchWaitsThoughTheSettingChanged(t *testing.T) {
	newMachine(t, 1).boot(func(t *task.T, env Env) {
		l := begun(t, openDir(t, env, "/data/logs"), 0)
		b := batchOf(1, 100, 1_700_000_000_000, idempotent(7, 0, 0))
		must(l.Stage(t, 0, bytes.Clone(b)))
		l.SetConfig(Config{})
		if info := must(l.Stage(t, 0, b)); !info.Duplicate || !info.MustSync {
			panic(fmt.Sprintf("the repeat: %+v", info))
		}
		must(l.Stage(t, 0, plainBatch()))
		expectEnds(l, 0, 3, 3)
	})
}

// I34: the write that fails is not the append's own.
func TestAFailedWriteOfStagedBatchesFailsTheirSync(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(t *task.T, env Env) {
		l := begun(t, openDir(t, env, "/data/logs"), 0)
		m.d.Arm(&simdisk.Injection{Fault: simdisk.WriteError, Match: isLog})
		must(l.Stage(t, 0, plainBatch()))
		expectOffline(l.SyncTo(t, 2), disk.ErrIO)
		_, err := l.Stage(t, 0, plainBatch())
		expectOffline(err, disk.ErrIO)
		expectEnds(l, 0, 1, 1)
	})
}

func TestStagingTakesBoundedMemory(t *testing.T) {
	newMachine(t, 1).boot(func(t *task.T, env Env) {
		d := openDir(t, env, "/data/logs")
		var l *Log
		for i := range stagesPerDir {
			l = begun(t, d, i)
			must(l.Stage(t, 0, plainBatch()))
			expectEnds(l, 0, 1, 2)
		}
		late := begun(t, d, stagesPerDir)
		must(late.Stage(t, 0, plainBatch()))
		expectEnds(late, 0, 2, 2)

		check(d.Delete(t, l)) // gives its stage back
		must(late.Stage(t, 0, plainBatch()))
		expectEnds(late, 0, 2, 3)
		for range 3 * stageBytes / len(plainBatch()) {
			must(late.Stage(t, 0, plainBatch()))
			if held := int(late.NextOffset()-late.LogEndOffset()) * len(plainBatch()); held > stageBytes {
				panic(fmt.Sprintf("%d bytes are staged", held))
			}
		}
	})
}
