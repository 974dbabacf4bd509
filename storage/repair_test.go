package storage

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/sim/simdisk"
	"seedlog/storage/folder"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
	"seedlog/storage/segment"
)

// numberedBatch returns a batch of one record with the value i. The key is i%5, except that it is unique if i
// is a multiple of 4.
func numberedBatch(i int) []byte {
	key := i % 5
	if i%4 == 0 {
		key = 100 + i
	}
	r := record.Record{Timestamp: 1, Key: fmt.Appendf(nil, "%03d", key), Value: fmt.Appendf(nil, "%03d", i)}
	return must(record.AppendBatch(nil, record.NewOptions(0), nil, r))
}

var replicaConfig = Config{IndexIntervalBytes: 200, Compact: true}

// newReplica creates a log in /data/<n> with 20 synced batches: 10 of leader epoch 2, then 10 of epoch 3.
func newReplica(t *task.T, env Env, n int) *Log {
	l := must(openDir(t, env, fmt.Sprint("/data/", n)).Create(t, "a", [16]byte{1}, 0, replicaConfig))
	for i := range 20 {
		must(l.Append(t, int32(2+i/10), numberedBatch(i), Client))
	}
	l.SetHighWatermark(20)
	check(l.Syncer().Flush(t))
	check(l.Dir().Checkpoints().WriteRecoveryPoints(t))
	return l
}

func loadReplica(t *task.T, env Env, n int) *Log {
	return must(openDir(t, env, fmt.Sprint("/data/", n)).Load(t, func(string, [16]byte) Config { return replicaConfig }, nil))[0]
}

func peersOf(logs ...*Log) (peers []Peer) {
	for _, l := range logs {
		peers = append(peers, func(t *task.T, offset int64) PeerData {
			var f Fetched
			defer f.Release()
			if l.Integrity().ReadForRepair(t, offset, 200, &f) != nil {
				return PeerData{}
			}
			b := make([]byte, 0, f.Size)
			check(f.copyTo(t, &b))
			return PeerData{Batches: b, Aborted: f.Aborted, Lags: true}
		})
	}
	return peers
}

// rot damages the n-th batch of the log's first segment: it flips the given bits in the byte at the given
// position within that batch.
func (m *machine) rot(l *Log, n, at int, bits byte) *simdisk.Flaw {
	path := layout.SegmentName(l.Path(), 0, layout.LogSuffix)
	data, _ := m.d.ReadFile(path)
	at += n * len(numberedBatch(0))
	return m.d.AddFlaw(path, int64(at), []byte{data[at] ^ bits})
}

func findDamage(t *task.T, l *Log) []Damage {
	l.Integrity().Scrub(t, 0, 1<<20, new([]byte))
	check(l.Integrity().Survey(t))
	return l.Integrity().Damage()
}

func storedOffsets(t *task.T, l *Log) (offsets []int64) {
	for it := record.NewBatches(readAll(t, l, ToLogEnd)); it.Next(); {
		if it.Header().Count > 0 {
			offsets = append(offsets, it.Header().BaseOffset)
		}
	}
	return offsets
}

func TestAnyChangedByteIsFoundWithheldAndRepaired(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		l, good := newReplica(tk, env, 1), newReplica(tk, env, 2)
		want, size := readAll(tk, good, ToLogEnd), len(numberedBatch(0))
		for _, n := range []int{0, 6, 9, 10, 19} {
			for i := range 2 * size {
				flaw, what := m.rot(l, n, i/2, 1<<(i%2*6)), fmt.Sprintf("batch %d, byte %d", n, i/2)
				_, err := l.ReadInto(tk, int64(n), 1000, ToHighWatermark, true, nil)
				ensure(errors.Is(err, ErrCorrupt) && l.Integrity().NeedsRepair(), "%s: read: %v", what, err)
				check(l.Integrity().Survey(tk))
				ensure(slices.Equal(l.Integrity().Damage(), []Damage{{int64(n), int64(n + 1)}}), "%s: damage %v", what, l.Integrity().Damage())
				rest := must(l.ReadInto(tk, int64(n+1), 10_000, ToHighWatermark, true, nil))
				ensure(bytes.Equal(rest, want[(n+1)*size:]), "%s: the batches after it are not served", what)
				ensure(errors.Is(l.Integrity().Repair(tk, nil, 0), ErrNoCopy), "%s: repaired without a peer", what)
				check(l.Integrity().Repair(tk, peersOf(good), 0))
				check(l.Integrity().Survey(tk))
				ensure(!l.Integrity().NeedsRepair() && !flaw.Sent && bytes.Equal(readAll(tk, l, ToLogEnd), want), "%s: not repaired", what)
			}
		}
	})
}

func TestHoleDoesNotEndAtADamagedOffset(t *testing.T) {
	m := newMachine(t, 9)
	m.boot(func(tk *task.T, env Env) {
		l, good := newReplica(tk, env, 1), newReplica(tk, env, 2)
		m.rot(l, 11, 9, 1) // damages the batch's length field
		m.rot(l, 18, 7, 2) // offset 18 becomes 16
		damage := findDamage(tk, l)
		check(l.Integrity().Repair(tk, peersOf(good), 0))
		ensure(bytes.Equal(readAll(tk, l, ToLogEnd), readAll(tk, good, ToLogEnd)), "the replicas differ after repairing %v", damage)
	})
}

func TestForeignBatchAfterAHoleIsReplaced(t *testing.T) {
	m := newMachine(t, 10)
	m.boot(func(tk *task.T, env Env) {
		l, good := newReplica(tk, env, 1), newReplica(tk, env, 2)
		large, foreign := logtest.Batch(3, 100, 1, func(*record.Options) {}), numberedBatch(7)
		must(l.Append(tk, 3, large, Client))
		must(good.Append(tk, 3, large, Client))
		record.Stamp(foreign, 22, 3)
		m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), int64(20*len(foreign)), append(make([]byte, len(large)-len(foreign)), foreign...))
		ensure(slices.Equal(findDamage(tk, l), []Damage{{20, 22}}), "damage %v", l.Integrity().Damage())
		check(l.Integrity().Repair(tk, peersOf(good), 0))
		ensure(bytes.Equal(readAll(tk, l, ToLogEnd), readAll(tk, good, ToLogEnd)), "the replicas differ")
	})
}

func TestRepeatedFetchIsVerified(t *testing.T) {
	m := newMachine(t, 2)
	m.boot(func(tk *task.T, env Env) {
		l := newReplica(tk, env, 1)
		m.d.FlipBits(layout.SegmentName(l.Path(), 0, layout.LogSuffix), 70, 1) // FlipBits damages the page cache too, so reads see the damage at once
		must(l.ReadInto(tk, 0, 1000, ToHighWatermark, true, nil))
		tk.Sleep(tk.Now().Add(time.Second))
		_, err := l.ReadInto(tk, 0, 1000, ToHighWatermark, true, nil)
		ensure(errors.Is(err, ErrCorrupt), "the second read: %v", err)
	})
}

func TestUnloadedReplicasRepairEachOther(t *testing.T) {
	m := newMachine(t, 3)
	var want []byte
	m.boot(func(tk *task.T, env Env) {
		for i, at := range []int{70, 10, 7} { // positions in a record value, the length field and the base offset
			l := newReplica(tk, env, i)
			want = readAll(tk, l, ToLogEnd)
			m.rot(l, 4+i, at, 2)
		}
	})
	m.boot(func(tk *task.T, env Env) {
		logs := []*Log{loadReplica(tk, env, 0), loadReplica(tk, env, 1), loadReplica(tk, env, 2)}
		for _, l := range logs {
			ensure(l.Integrity().Unloaded() && len(findDamage(tk, l)) == 1, "damage %v, error %v", l.Integrity().Damage(), l.Err())
		}
		for i, l := range logs {
			check(l.Integrity().Repair(tk, peersOf(logs[(i+1)%3], logs[(i+2)%3]), 0))
			check(l.Integrity().Reload(tk))
			ensure(bytes.Equal(readAll(tk, l, ToLogEnd), want), "replica %d differs", i)
			must(l.Append(tk, 3, plainBatch(), Client))
		}
	})
}

func TestRepairBetweenDifferentlyCompactedReplicas(t *testing.T) {
	for _, damagedIsCompacted := range []bool{false, true} {
		m := newMachine(t, 4)
		m.boot(func(tk *task.T, env Env) {
			l, peer := newReplica(tk, env, 1), newReplica(tk, env, 2)
			compact := func(l *Log) {
				check(l.Roll(tk))
				must((&Compactor{MapBytes: 1 << 16, MapLoadPPM: 900_000}).Compact(tk, l, false))
			}
			if damagedIsCompacted {
				compact(l)
			} else {
				compact(peer)
			}
			m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), 100, make([]byte, 300))
			ensure(len(findDamage(tk, l)) == 1, "damage %v", l.Integrity().Damage())
			check(l.Integrity().Repair(tk, peersOf(peer), 0))
			compact(l)
			got := storedOffsets(tk, l) // compaction must keep the records with unique keys, and the last record of every other key
			ensure(slices.Equal(got, []int64{0, 4, 8, 11, 12, 15, 16, 17, 18, 19}), "offsets %v", got)
		})
	}
}

func TestUnreadableBlockAndWrongIndexAreRepaired(t *testing.T) {
	m := newMachine(t, 5)
	m.boot(func(tk *task.T, env Env) {
		l, good := newReplica(tk, env, 1), newReplica(tk, env, 2)
		m.rot(l, 5, 70, 1).Unreadable = true
		ensure(len(findDamage(tk, l)) == 1, "damage %v", l.Integrity().Damage())
		check(l.Integrity().Repair(tk, peersOf(good), 0))
		ensure(bytes.Equal(readAll(tk, l, ToLogEnd), readAll(tk, good, ToLogEnd)), "the replicas differ")
		check(l.Dir().CloseClean(tk, 1))

		m.d.FlipBits(layout.SegmentName(l.Path(), 0, layout.OffsetsSuffix), 7, 8) // damages the file position in the index entry for offset 3
		l = loadReplica(tk, env, 1)
		_, err := l.ReadInto(tk, 3, 1, ToLogEnd, true, nil)
		ensure(errors.Is(err, ErrCorrupt), "read through the wrong entry: %v", err)
		check(l.Integrity().Survey(tk))
		ensure(segment.BaseOffsetOf(must(l.ReadInto(tk, 3, 1, ToLogEnd, true, nil))) == 3, "the index was not rebuilt")
	})
}

func TestRepairRejectsADivergedPeer(t *testing.T) {
	m := newMachine(t, 6)
	m.boot(func(tk *task.T, env Env) {
		l, leader := newReplica(tk, env, 1), newReplica(tk, env, 2)
		check(leader.TruncateTo(tk, 12))
		for i := range 8 {
			must(leader.Append(tk, 4, numberedBatch(50+i), Client))
		}
		m.rot(l, 14, 70, 1)
		ensure(errors.Is(l.TruncateTo(tk, 17), ErrCorrupt) && l.Err() == nil, "truncated above damage")
		check(l.Integrity().Survey(tk))
		ensure(errors.Is(l.Integrity().Repair(tk, peersOf(leader), 0), ErrNoCopy), "repaired from another history")
		check(l.Integrity().DropDamaged(tk, 14))
		ensure(l.LogEndOffset() == 14 && !l.Integrity().NeedsRepair(), "the log ends at %d", l.LogEndOffset())
	})
}

func TestDamageBelowTheDivergenceIsRepaired(t *testing.T) {
	m := newMachine(t, 8)
	m.boot(func(tk *task.T, env Env) {
		l := newReplica(tk, env, 1)
		leader := newReplica(tk, env, 2)
		size := len(numberedBatch(0))
		check(leader.TruncateTo(tk, 12))
		m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), int64(8*size), make([]byte, 7*size))
		ensure(slices.Equal(findDamage(tk, l), []Damage{{8, 15}}), "damage %v", l.Integrity().Damage())
		_, err := l.Integrity().RepairBelow(tk, 12, nil)
		ensure(errors.Is(err, ErrNoCopy), "without a peer: %v", err)
		ensure(must(l.Integrity().RepairBelow(tk, 12, peersOf(leader))), "not repaired")
		check(l.Integrity().Survey(tk))
		check(l.Integrity().DropDamaged(tk, 14))
		ensure(bytes.Equal(readAll(tk, l, ToLogEnd), readAll(tk, leader, ToLogEnd)), "the log ends at %d", l.LogEndOffset())
	})
}

func TestInterruptedOfflineRepairKeepsTheIndexes(t *testing.T) {
	for seed, done := uint64(0), false; !done; seed++ {
		m := newMachine(t, seed)
		var path string
		m.boot(func(tk *task.T, env Env) {
			l := newReplica(tk, env, 1)
			check(l.Roll(tk))
			check(l.Dir().CloseClean(tk, 1))
			path = l.Path()
			m.d.FlipBits(layout.SegmentName(path, 0, layout.LogSuffix), 70, 1)
			m.s.At(m.s.Now().Add(time.Duration(seed)*100*time.Microsecond), func() {
				if !done {
					m.rt.Kill()
					m.d.PowerLoss()
				}
			})
			must(Salvage(tk, env, path, false))
			done = true
		})
		m.boot(func(tk *task.T, env Env) {
			must(folder.FinishSwaps(tk, env.Disk, path, layout.LogFiles(must(env.Disk.ReadDir(tk, path)))))
			for _, suffix := range []string{layout.LogSuffix, layout.OffsetsSuffix, layout.TimesSuffix} {
				_, there := m.d.ReadFile(layout.SegmentName(path, 0, suffix))
				ensure(there, "seed %d: no %s file", seed, suffix)
			}
			got := must(loadReplica(tk, env, 1).ReadInto(tk, 15, 1, ToLogEnd, true, nil))
			ensure(segment.BaseOffsetOf(got) == 15, "seed %d: read offset %d", seed, segment.BaseOffsetOf(got))
		})
	}
}

func TestSalvageGivesUpAShortRunBetweenTwoDamagedPlaces(t *testing.T) {
	m := newMachine(t, 7)
	m.boot(func(tk *task.T, env Env) {
		l := newReplica(tk, env, 1)
		check(l.Dir().CloseClean(tk, 1))
		path, size := layout.SegmentName(l.Path(), 0, layout.LogSuffix), int64(len(numberedBatch(0)))
		for _, at := range []int64{3*size + 70, 8*size + 7} { // damages a record value and a base offset
			m.d.FlipBits(path, at, 2)
		}
		before, _ := m.d.ReadFile(path)
		ensure(len(must(Salvage(tk, env, l.Path(), true))) == 1, "the dry run missed damage")
		done := must(Salvage(tk, env, l.Path(), false))
		ensure(len(done) == 1 && done[0].Damage == Damage{3, 9}, "%+v", done)
		for range 2 { // after a clean shutdown, and after a crash
			l = loadReplica(tk, env, 1)
			got := storedOffsets(tk, l)
			ensure(len(got) == 14 && got[3] == 9 && l.LogEndOffset() == 20 && findDamage(tk, l) == nil, "offsets %v", got)
			check(l.Dir().Close(tk))
		}
		backup, _ := m.d.ReadFile(done[0].Backup)
		ensure(bytes.Equal(backup, before), "the backup differs from the damaged file")
	})
}

func TestSalvageGivesUpOnlyTheBatchWithANegativeOffset(t *testing.T) {
	m := newMachine(t, 7)
	m.boot(func(tk *task.T, env Env) {
		l := newReplica(tk, env, 1)
		check(l.Dir().CloseClean(tk, 1))
		m.d.FlipBits(layout.SegmentName(l.Path(), 0, layout.LogSuffix), int64(8*len(numberedBatch(0))), 0x80)
		done := must(Salvage(tk, env, l.Path(), false))
		ensure(len(done) == 1 && done[0].Damage == Damage{8, 9}, "%+v", done)
		got := storedOffsets(tk, loadReplica(tk, env, 1))
		ensure(len(got) == 19, "offsets %v", got)
	})
}

func TestSalvageTakesNoValueForABatch(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		l, inner := newReplica(tk, env, 1), numberedBatch(1)
		record.Stamp(inner, 21, 3)
		outer := must(record.AppendBatch(nil, record.NewOptions(0), nil, record.Record{Value: inner}, record.Record{Offset: 1}, record.Record{Offset: 2}))
		at := l.Size()
		must(l.Append(tk, 3, slices.Concat(outer, numberedBatch(2)), Client))
		check(l.Dir().CloseClean(tk, 1))
		m.d.FlipBits(layout.SegmentName(l.Path(), 0, layout.LogSuffix), at+9, 1)
		expect("given up", must(Salvage(tk, env, l.Path(), false))[0].Damage, Damage{20, 23})
	})
}

// A truncation reads the first batch only for its timestamp. Damage there must not fail the directory.
func TestATruncationLeavesADamagedFirstBatchToTheRepair(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(t *task.T, env Env) {
		l := newReplica(t, env, 1)
		must(l.Append(t, 3, numberedBatch(20), Client))
		m.rot(l, 0, 9, 1) // the batch's length
		check(l.TruncateTo(t, 20))
		expect("damage", fmt.Sprint(findDamage(t, l)), fmt.Sprint([]Damage{{0, 1}}))
	})
}

// Unlike machine.rot, FlipBits leaves the segment in the page cache.
func TestATruncationLeavesCachedDamageToTheRepair(t *testing.T) {
	for batch := range int64(20) {
		m := newMachine(t, 1)
		m.boot(func(t *task.T, env Env) {
			l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{SegmentBytes: 1 << 20, IndexIntervalBytes: 1000}))
			for range 20 {
				must(l.Append(t, 0, plainBatch(), Client))
			}
			check(l.Syncer().Flush(t))
			m.d.FlipBits(layout.SegmentName(lossFolder, 0, layout.LogSuffix), batch*int64(len(plainBatch()))+9, 1) // the batch's length
			err := l.TruncateTo(t, 18)
			ensure(err == nil || (batch < 18 && errors.Is(err, ErrCorrupt)), "batch %d: %v", batch, err)
			check(errors.Join(l.Err(), l.Dir().Err()))
			if batch < 18 {
				expect("damage", fmt.Sprint(findDamage(t, l)), fmt.Sprint([]Damage{{batch, batch + 1}}))
			}
		})
	}
}

// A truncation that cannot undo the producer state replays batches far below the truncation point.
func TestATruncationReplaysNoCachedDamage(t *testing.T) {
	batch := func(sequence int32) []byte {
		return logtest.Batch(1, 100, 1_700_000_000_000, idempotent(7, 0, sequence))
	}
	for field, at := range map[string]int{"length": 9, "magic": 16, "producer ID": 50} {
		for _, base := range []int64{0, 20} {
			t.Run(fmt.Sprint(field, " in segment ", base), func(t *testing.T) {
				m := newMachine(t, 1)
				m.boot(func(t *task.T, env Env) {
					l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{SegmentBytes: 1 << 20, IndexIntervalBytes: 200}))
					for sequence := range int32(1100) { // more than the producer state can undo
						if sequence == 20 {
							check(l.Roll(t))
						}
						must(l.Append(t, 0, batch(sequence), Client))
					}
					check(l.Syncer().Flush(t))
					m.d.FlipBits(layout.SegmentName(lossFolder, base, layout.LogSuffix), int64(3*len(batch(0))+at), 8)
					err := l.TruncateTo(t, 38)
					check(errors.Join(l.Dir().Err(), l.Err()))
					expect("producers", len(l.Producers().Entries()), 1)
					expectErr("the truncation", err, ErrCorrupt)
					expect("log end", l.LogEndOffset(), int64(1100))
					expect("damage", fmt.Sprint(findDamage(t, l)), fmt.Sprint([]Damage{{base + 3, base + 4}}))
				})
			})
		}
	}
}

// Without an intact producer snapshot, the replay begins in an earlier segment than the one that is truncated.
func TestATruncationWithoutItsSnapshotLeavesEarlierDamageToTheRepair(t *testing.T) {
	for _, snapshot := range []string{"intact", "lost", "damaged"} {
		t.Run(snapshot, func(t *testing.T) {
			m := newMachine(t, 1)
			m.boot(func(t *task.T, env Env) {
				l := newReplica(t, env, 1)
				check(l.Roll(t))
				for i := range 5 {
					must(l.Append(t, 3, numberedBatch(i), Client))
				}
				l.SetHighWatermark(25)
				check(l.Syncer().Flush(t))
				want, end := ErrCorrupt, int64(25)
				switch path := layout.SegmentName(l.Path(), 20, layout.SnapshotSuffix); snapshot {
				case "intact":
					want, end = nil, 23
				case "lost":
					m.d.RemoveFile(path)
				case "damaged":
					m.d.FlipBits(path, 3, 1)
				}
				m.rot(l, 3, 9, 1) // the batch's length
				err := l.TruncateTo(t, 23)
				check(errors.Join(l.Dir().Err(), l.Err()))
				expectErr("the truncation", err, want)
				expect("log end", l.LogEndOffset(), end)
				expect("damage", fmt.Sprint(findDamage(t, l)), fmt.Sprint([]Damage{{3, 4}}))
			})
		})
	}
}

func TestALostSnapshotIsNotRebuiltFromCachedDamage(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(t *task.T, env Env) {
		l := must(openDir(t, env, lossDir).Create(t, "a", [16]byte{1}, 0, Config{}))
		for sequence := range int32(3) {
			check(l.Roll(t))
			must(l.Append(t, 0, logtest.Batch(1, 100, t.UnixMilli(), idempotent(7, 0, sequence)), Client))
		}
		l.SetHighWatermark(3)
		check(l.Dir().CloseClean(t, 1))
	})
	m.d.RemoveFile(layout.SegmentName(lossFolder, 1, layout.SnapshotSuffix))
	m.d.FlipBits(layout.SegmentName(lossFolder, 0, layout.LogSuffix), 22, 0x10) // the attribute "transactional"
	m.boot(func(t *task.T, env Env) {
		l := must(openDir(t, env, lossDir).Load(t, func(string, [16]byte) Config { return Config{} }, nil))[0]
		expect("snapshots", fmt.Sprint(must(l.folder.Snapshots.List(t))), "[2 3]")
		_, err := l.folder.Snapshots.ProducersAt(t, 1)
		expectErr("the state after the damaged batch", err, segment.ErrBadBatch)
	})
}

// Records above the recovery point may have been acknowledged. A repair must keep them, whichever of its reads fail.
func TestARepairLosesNoRecordToATransientReadError(t *testing.T) {
	for _, failures := range []int{1, 3, 7} {
		t.Run(fmt.Sprint("damaged records/", failures), func(t *testing.T) { repairWithEachReadFailing(t, 70, failures) })
		t.Run(fmt.Sprint("damaged length/", failures), func(t *testing.T) { repairWithEachReadFailing(t, 10, failures) })
	}
}

// repairWithEachReadFailing damages the given byte of the last batch below the recovery point, and fails that many reads in a row.
func repairWithEachReadFailing(t *testing.T, at, failures int) {
	// The empty batch before the damaged one makes the repair replace the segment, instead of overwriting the damaged bytes.
	empty := record.AppendEmptyBatch(nil, record.Header{
		BaseOffset: 20, LeaderEpoch: 3, MaxTimestamp: record.NoTimestamp,
		ProducerID: record.NoProducerID, ProducerEpoch: record.NoProducerEpoch, BaseSequence: record.NoSequence,
	})

	// The damaged batch ends about 30 bytes before the survey's first read does, so the next header needs a read of its own.
	valueBytes := segment.ReplayChunk - 20*len(numberedBatch(0)) - len(empty) - record.HeaderSize - 45

	for n, failed := 0, true; failed; n++ {
		m := newMachine(t, 1)
		m.boot(func(tk *task.T, env Env) {
			l, good := newReplica(tk, env, 1), newReplica(tk, env, 2)
			for _, replica := range []*Log{l, good} {
				must(replica.AppendFollower(tk, empty))
				must(replica.Append(tk, 3, logtest.Batch(1, valueBytes, 1, nil), Client))
				must(replica.Append(tk, 3, numberedBatch(22), Client))
				check(replica.Syncer().Flush(tk))
				check(replica.Dir().Checkpoints().WriteRecoveryPoints(tk)) // a running log stores its last offset, 22
			}
			want := storedOffsets(tk, good)
			m.rot(l, 20, len(empty)+at, 1)
			check(l.Dir().Close(tk))

			left, flaky := math.MaxInt, env
			flaky.Disk = flakyDisk{env.Disk, &left, failures}
			l = loadReplica(tk, flaky, 1)
			ensure(l.Integrity().Unloaded(), "the start has not found the damage")
			left = n
			for range 1 + failures { // each failed read may end an attempt
				if l.Integrity().Survey(tk) == nil {
					_ = l.Integrity().Repair(tk, peersOf(good), 0)
				}
			}
			failed = left < 0
			ensure(failed || n > 0, "no read failed")

			_ = l.Dir().Close(tk) // the error may have taken the directory offline
			got := storedOffsets(tk, loadReplica(tk, env, 1))
			ensure(slices.Equal(got, want), "after read %d failed: offsets %v", n, got)
		})
	}
}

// A misdirected write has left a batch with another leader epoch, and the start of a second one. If the start took the second for a
// torn write, and the first for proof that the stored epochs are outdated, it would serve another log's records.
func TestAPartOfABatchConfirmsNoLeaderEpoch(t *testing.T) {
	for name, x := range map[string]struct {
		appended     int
		foreignEpoch int32
	}{"below the recovery point": {1, 7}, "above the recovery point": {3, 7}, "in the epoch after the last": {3, 4}} {
		t.Run(name, func(t *testing.T) {
			m := newMachine(t, 1)
			m.boot(func(tk *task.T, env Env) {
				l, good := newReplica(tk, env, 1), newReplica(tk, env, 2)
				for _, replica := range []*Log{l, good} {
					for i := range x.appended {
						must(replica.Append(tk, 3, numberedBatch(20+i), Client))
					}
					check(replica.Syncer().Flush(tk))
				}
				check(l.Dir().Close(tk))

				at := l.LogEndOffset() - 2
				size := len(numberedBatch(0))
				foreign := slices.Concat(numberedBatch(998), numberedBatch(999))
				record.Stamp(foreign, at, x.foreignEpoch)
				record.Stamp(foreign[size:], at+1, x.foreignEpoch)
				m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), at*int64(size), foreign[:size+30])

				l = loadReplica(tk, env, 1)
				ensure(l.Integrity().Unloaded(), "the start has accepted the batch at %d", at)
				check(l.Integrity().Survey(tk))
				check(l.Integrity().Repair(tk, peersOf(good), 0))
				check(l.Integrity().Reload(tk))
				ensure(l.LogEndOffset() > at && bytes.HasPrefix(readAll(tk, good, ToLogEnd), readAll(tk, l, ToLogEnd)), "the replicas differ")
			})
		})
	}
}
