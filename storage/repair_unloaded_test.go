package storage

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"seedlog/clock/task"
	"seedlog/storage/checkpoint"
	"seedlog/storage/files"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
)

// crashAboveThePoint returns the folder of a crashed replica with the recovery point 19, and an intact peer. Both have a first
// segment with the offsets 0 to 24. If rolled is set, a second one has 25 to 29. The first is zeroed from offset 15 on.
func (m *machine) crashAboveThePoint(t *task.T, env Env, rolled bool) (peer *Log) {
	l, peer := newReplica(t, env, 1), newReplica(t, env, 2)
	points := l.Dir().path + "/" + checkpoint.RecoveryPointFile
	old, _ := m.d.ReadFile(points)
	for _, replica := range []*Log{l, peer} {
		for i := 20; i < 25 || (rolled && i < 30); i++ {
			if i == 25 {
				check(replica.Roll(t))
			}
			must(replica.Append(t, 3, logtest.Batch(1, files.ChunkBytes/2, 1, nil), Client)) // so that a repair needs several writes
		}
		check(replica.Syncer().Flush(t))
	}
	check(l.Dir().Close(t))
	m.d.WriteFile(points, old)
	m.editSegment(l.Path(), 0, func(data []byte) []byte {
		clear(data[15*len(numberedBatch(0)):])
		return data
	})
	return peer
}

func loadSoleReplica(t *task.T, env Env) *Log {
	d := openDir(t, env, "/data/1")
	d.SetCatalog(allSole{})
	return must(d.Load(t, func(string, [16]byte) Config { return replicaConfig }, nil))[0]
}

// The first attempt meets an outage from its n-th fetch on.
func TestARepairContinuesToTheNextSegment(t *testing.T) {
	for n, interrupted := 0, true; interrupted; n++ {
		m := newMachine(t, 1)
		m.boot(func(tk *task.T, env Env) {
			peer := m.crashAboveThePoint(tk, env, true)
			left := n
			failing := func(tk *task.T, offset int64) PeerData {
				left--
				if left < 0 {
					return PeerData{}
				}
				return peersOf(peer)[0](tk, offset)
			}
			l := loadSoleReplica(tk, env)
			ig := l.Integrity()
			ensure(ig.Unloaded(), "the start has not found the damage")
			interrupted = errors.Join(ig.Survey(tk), ig.Repair(tk, []Peer{failing}, 0)) != nil
			check(errors.Join(ig.Survey(tk), ig.Repair(tk, peersOf(peer), 0), ig.Reload(tk)))

			got := storedOffsets(tk, l)
			ensure(slices.Equal(got, storedOffsets(tk, peer)), "after an outage from fetch %d on: offsets %v", n, got)
			ensure(!l.Shortening().Noted(), "a log that has lost nothing asks for a gap")
		})
	}
}

func TestASoleReplicaThatARepairShortensAsksForAGap(t *testing.T) {
	for _, restarts := range []int{0, 1} {
		t.Run(fmt.Sprint("clean restarts before the repair: ", restarts), func(t *testing.T) {
			m := newMachine(t, 1)
			m.boot(func(tk *task.T, env Env) {
				peer := m.crashAboveThePoint(tk, env, false)
				for range restarts {
					_ = loadSoleReplica(tk, env).Dir().CloseClean(tk, 1) // it may report the offline log
				}
				l := loadSoleReplica(tk, env)
				check(errors.Join(l.Integrity().Survey(tk), l.Integrity().Repair(tk, peersOf(peer), 0), l.Dir().Close(tk)))

				l = loadSoleReplica(tk, env)
				check(l.Err())
				ensure(l.LogEndOffset() < peer.LogEndOffset(), "the log is not shortened")
				ensure(l.Shortening().Noted(), "the offsets from %d on would be used again", l.LogEndOffset())
			})
		})
	}
}

// The node ends between the repair and the reload of the log.
func TestRecordsThatARepairBringsBackAreCompactedAfterACrash(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		compact := func(l *Log) { must((&Compactor{MapBytes: 1 << 16, MapLoadPPM: 900_000}).Compact(tk, l, false)) }
		l, peer := newReplica(tk, env, 1), newReplica(tk, env, 2)
		check(l.Roll(tk))
		compact(l)
		want := storedOffsets(tk, l)
		check(errors.Join(l.Dir().Checkpoints().WriteCleanerOffsets(tk), l.Dir().CloseClean(tk, 1)))
		m.d.RemoveFile(layout.SegmentName(l.Path(), 0, layout.LogSuffix))

		l = loadReplica(tk, env, 1)
		ensure(l.Integrity().Unloaded(), "the start has not found the damage")
		check(errors.Join(l.Integrity().Survey(tk), l.Integrity().Repair(tk, peersOf(peer), 0), l.Dir().Close(tk)))

		l = loadReplica(tk, env, 1)
		ensure(len(storedOffsets(tk, l)) == 20, "the repair has not brought the records back")
		compact(l)
		got := storedOffsets(tk, l)
		ensure(slices.Equal(got, want), "offsets %v, want %v", got, want)
	})
}

// Only the cleaner offset shows that the gap above the recovery point is no torn write.
func TestARepairKeepsAGapOfKafkasCleaner(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		l, peer := newReplica(tk, env, 1), newReplica(tk, env, 2)
		for i := 20; i < 35; i++ {
			if i%5 == 0 {
				check(l.Roll(tk))
			}
			must(l.Append(tk, 3, numberedBatch(i), Client))
		}
		check(errors.Join(l.Syncer().Flush(tk), l.Dir().Close(tk)))
		m.removeIndexesAndSummaries(tk, env, l.Path())
		removeDeleted(m, l.Path())
		size := len(numberedBatch(0))
		m.editSegment(l.Path(), 0, func(data []byte) []byte { return data[:15*size+30] })
		m.editSegment(l.Path(), 20, func(data []byte) []byte { return data[:2*size] })
		m.d.WriteFile("/data/1/"+checkpoint.RecoveryPointFile, []byte("0\n1\na 0 20\n"))
		m.d.WriteFile("/data/1/"+checkpoint.CleanerOffsetFile, []byte("0\n1\na 0 30\n"))

		l = loadSoleReplica(tk, env)
		ig := l.Integrity()
		ensure(ig.Unloaded(), "the start has not found the damage")
		check(errors.Join(ig.Survey(tk), ig.Repair(tk, peersOf(peer), 0), ig.Reload(tk)))
		ensure(l.LogEndOffset() == 35, "the log ends at %d", l.LogEndOffset())
	})
}
