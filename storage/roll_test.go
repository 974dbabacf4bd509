package storage

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"seedlog/clock/task"
	"seedlog/sim/simdisk"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/logtest"
	"seedlog/storage/record"
)

// A follower copies batches whose offsets do not fit one segment. A power loss may cut the log, but must leave no hole
// and keep what was synced.
func TestAFollowerCopiesWideOffsetGaps(t *testing.T) {
	batchAt := func(offset int64) []byte {
		return logtest.KeyedBatch(1, func(o *record.Options) { o.BaseOffset, o.LeaderEpoch = offset, 0 }, "a=1", "b=1", "c=1", "d=1", "e=1")
	}
	for _, far := range []int64{math.MaxInt32, math.MaxInt32 + 1, 1 << 33} {
		for variant := range 160 {
			t.Run(fmt.Sprint(far, "/", variant), func(t *testing.T) {
				m, cfg := newMachine(t, uint64(variant)), Config{Compact: true, SegmentBytes: 1 << 20}
				near := variant&1 != 0
				rolled := variant&2 != 0
				synced := variant&4 != 0
				var want []byte
				m.boot(func(t *task.T, env Env) {
					l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, cfg))
					if near {
						must(l.AppendFollower(t, logtest.KeyedBatch(1, func(o *record.Options) { o.LeaderEpoch = 0 }, "a=0")))
					}
					if rolled {
						check(l.Roll(t))
					}
					must(l.AppendFollower(t, slices.Concat(batchAt(far), batchAt(3*far))))
					ensure(l.Offsets().HighWatermark >= l.LogStartOffset(), "the offsets are out of order: %+v", l.Offsets())
					want = readAll(t, l, ToLogEnd)
					if synced {
						check(l.Flush(t))
					}
				})
				m.d.PowerLoss()
				m.load(cfg, func(t *task.T, l *Log) {
					got := readAll(t, l, ToLogEnd)
					ensure(bytes.HasPrefix(want, got) && (!synced || len(got) == len(want)), "recovered %d of %d bytes", len(got), len(want))
				})
			})
		}
	}
}

// Recovery accepts a wide gap, so it would not notice that a power loss has brought back only the segment behind one.
func TestAnInterruptedTruncationLeavesNoHoleBeforeAWideGap(t *testing.T) {
	for seed := range uint64(100) {
		m, cfg := newMachine(t, seed), Config{Compact: true, SegmentBytes: 1 << 20}
		var want []byte
		m.boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, cfg))
			for _, offset := range []int64{0, 1, 2, 3, 1 << 33} {
				if offset == 2 || offset == 3 {
					check(l.Roll(t))
				}
				must(l.AppendFollower(t, logtest.KeyedBatch(1, func(o *record.Options) { o.BaseOffset, o.LeaderEpoch = offset, 0 }, "a=1")))
			}
			check(l.Flush(t))
			want = readAll(t, l, ToLogEnd)
			lastToGo := layout.SegmentName(lossFolder, 2, layout.TimesSuffix)
			m.d.Arm(&simdisk.Injection{Fault: simdisk.NameError, Match: func(path string) bool { return strings.HasPrefix(path, lastToGo) }})
			truncate := l.TruncateTo
			if seed%2 == 0 {
				truncate = l.TruncateFullyAt
			}
			ensure(truncate(t, 1) != nil, "the truncation was not interrupted")
		})
		m.d.PowerLoss()
		m.load(cfg, func(t *task.T, l *Log) {
			ensure(bytes.HasPrefix(want, readAll(t, l, ToLogEnd)), "seed %d: the log has a hole, and ends at %d", seed, l.LogEndOffset())
		})
	}
}

// The name of an empty segment behind a wide gap is all that holds the log end.
func TestAnEmptySegmentStaysUntilItsReplacementIsDurable(t *testing.T) {
	const far = int64(1 << 33)
	for seed := range uint64(100) {
		m, cfg := newMachine(t, seed), Config{Compact: true, SegmentBytes: 1 << 20}
		m.boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, cfg))
			follow := func(offset int64) error {
				_, err := l.AppendFollower(t, logtest.KeyedBatch(1, func(o *record.Options) { o.BaseOffset, o.LeaderEpoch = offset, 0 }, "a=1"))
				return err
			}
			check(follow(0))
			check(follow(far))
			check(l.TruncateTo(t, far))
			check(l.Flush(t))
			check(l.Dir().CheckpointRecoveryPoints(t))
			index := layout.SegmentName(lossFolder, 0, layout.OffsetsSuffix)
			m.d.Arm(&simdisk.Injection{Fault: simdisk.SyncError, Match: func(path string) bool { return path == index }})
			ensure(follow(2*far) != nil, "the append was not interrupted")
		})
		m.d.PowerLoss()
		m.load(cfg, func(t *task.T, l *Log) {
			check(l.Err())
			ensure(l.LogEndOffset() >= far, "seed %d: the log ends at %d", seed, l.LogEndOffset())
		})
	}
}
