package storage

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"seedlog/clock/task"
	"seedlog/storage/layout"
	"seedlog/storage/logtest"
	"seedlog/storage/record"
	"seedlog/storage/segment"
)

// topicBatches returns n batches of one size, whose values name a topic of five letters.
func topicBatches(topic string, n, padding int, first int64) (batches [][]byte) {
	for i := range n {
		b := logtest.KeyedBatch(1, nil, fmt.Sprintf("k=%s%05d%s", topic, i, strings.Repeat("v", padding)))
		record.Stamp(b, first+int64(i), 0)
		batches = append(batches, b)
	}
	return batches
}

func peerWith(batches [][]byte) Peer {
	return func(_ *task.T, offset int64) PeerData {
		return PeerData{Batches: slices.Concat(batches[min(int(offset), len(batches)):min(int(offset)+20, len(batches))]...)}
	}
}

// eachForeignSector stores a log, and overwrites one sector with that of a log whose offsets are higher by "ahead". Across
// the sectors, the write begins and ends in every field of a batch.
func eachForeignSector(t *testing.T, ahead int64, fn func(tk *task.T, env Env, folder string, own [][]byte, from int)) {
	foreign := slices.Concat(topicBatches("other", 200, 0, ahead)...)
	for from := 512; from+1024 < len(foreign); from += 512 {
		m := newMachine(t, 1)
		m.boot(func(tk *task.T, env Env) {
			own := topicBatches("order", 200, 0, 0)
			folder := storeSegments(tk, env, true, own)
			m.editSegment(folder, 0, func(b []byte) []byte {
				copy(b[from:from+512], foreign[from:])
				return b
			})
			fn(tk, env, folder, own, from)
		})
	}
}

func TestAnIntactReplicaReplacesAllBatchesOfAnotherLog(t *testing.T) {
	for _, ahead := range []int64{0, 1, 30} {
		repaired := 0
		eachForeignSector(t, ahead, func(tk *task.T, env Env, _ string, own [][]byte, from int) {
			l := loadUncompacted(tk, env)
			if len(findDamage(tk, l)) == 0 && ahead == 0 { // both ends of the write fit
				return
			}
			check(errors.Join(l.Integrity().Repair(tk, []Peer{peerWith(own)}, 0), l.Integrity().Reload(tk)))
			ensure(findDamage(tk, l) == nil && bytes.Equal(readAll(tk, l, ToLogEnd), slices.Concat(own...)), "%d ahead, at %d: the log differs", ahead, from)
			repaired++
		})
		if repaired < 20 {
			t.Errorf("%d ahead: only %d logs were repaired", ahead, repaired)
		}
	}
}

func TestADamagedReplicaDoesNotReplaceValidBatches(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		own := topicBatches("order", 60, 0, 0)
		folder := storeSegments(tk, env, true, own)
		m.d.FlipBits(layout.SegmentName(folder, 0, layout.LogSuffix), 70, 1)
		damaged := slices.Concat(own[:30], topicBatches("other", 5, 0, 30)) // a hole follows the other log's batches
		l := loadUncompacted(tk, env)
		findDamage(tk, l)
		check(errors.Join(l.Integrity().Repair(tk, []Peer{peerWith(damaged)}, 0), l.Integrity().Reload(tk)))
		ensure(bytes.Equal(readAll(tk, l, ToLogEnd), slices.Concat(own...)), "the log differs")
	})
}

func TestTheBatchesBetweenTheEndsOfAMisdirectedWriteAreWithheld(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		own := topicBatches("order", 60, 0, 0)
		folder := storeSegments(tk, env, true, own)
		first, last := int64(512/len(own[0])), int64(1024/len(own[0]))
		for _, n := range []int64{first, last} {
			m.d.FlipBits(layout.SegmentName(folder, 0, layout.LogSuffix), n*int64(len(own[0]))+70, 1)
		}
		l := loadUncompacted(tk, env)
		expect("damage", fmt.Sprint(findDamage(tk, l)), fmt.Sprint([]Damage{{first, last + 1}}))
		_, err := l.ReadInto(tk, first+2, 1, ToLogEnd, true, nil)
		expectErr("a read between the two", err, ErrCorrupt)
	})
}

func TestSalvageKeepsNoBatchOfALogWithOtherOffsets(t *testing.T) {
	for _, ahead := range []int64{1, 30, 5000} {
		eachForeignSector(t, ahead, func(tk *task.T, env Env, folder string, own [][]byte, from int) {
			done := must(Salvage(tk, env, folder, false))
			ensure(len(done) == 1 && done[0].To-done[0].From <= int64(512/len(own[0])+2), "%d ahead, at %d: found %+v", ahead, from, done)
			var got []byte
			for it := record.NewBatches(readAll(tk, loadUncompacted(tk, env), ToLogEnd)); it.Next(); {
				if it.Header().Count > 0 {
					got = append(got, it.Bytes()...)
				}
			}
			want := slices.Concat(slices.Delete(own, int(done[0].From), int(done[0].To))...)
			ensure(bytes.Equal(got, want), "%d ahead, at %d: the log does not lack exactly %v", ahead, from, done[0].Damage)
		})
	}
}

func TestSalvageKeepsOnlyALongRunBetweenDamage(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		own := topicBatches("order", 40, 100_000, 0) // eleven batches exceed 1 MiB
		folder := storeSegments(tk, env, true, own)
		for _, n := range []int{1, 13, 24} {
			m.d.FlipBits(layout.SegmentName(folder, 0, layout.LogSuffix), int64(n*len(own[0])+70), 1)
		}
		done := must(Salvage(tk, env, folder, false))
		ensure(len(done) == 2 && done[0].Damage == Damage{1, 2} && done[1].Damage == Damage{13, 25}, "found %+v", done)
		expect("batches", len(storedOffsets(tk, loadUncompacted(tk, env))), 27)
	})
}

// The checkpoints know of the first 10 batches, and zeros cover the batches 8 to 11.
func TestSalvageReportsTheLossAboveTheRecoveryPoint(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		own := topicBatches("order", 20, 0, 0)
		folder := storeSegments(tk, env, false, own[:10])
		m.editSegment(folder, 0, func([]byte) []byte {
			b := slices.Concat(own...)
			clear(b[8*len(own[0]) : 12*len(own[0])])
			return b
		})
		done := must(Salvage(tk, env, folder, false))
		ensure(len(done) == 1 && done[0].Damage == Damage{8, 20} && done[0].Open, "found %+v", done)
	})
}

func TestDamageThatFollowsTheSurveyIsRepairedToo(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		l, good := newReplica(tk, env, 1), newReplica(tk, env, 2)
		m.rot(l, 3, 70, 1)
		findDamage(tk, l)
		m.rot(l, 15, 70, 1)
		expectErr("the first repair", l.Integrity().Repair(tk, peersOf(good), 0), ErrInterrupted)
		check(errors.Join(l.Integrity().Survey(tk), l.Integrity().Repair(tk, peersOf(good), 0)))
		ensure(bytes.Equal(readAll(tk, l, ToLogEnd), readAll(tk, good, ToLogEnd)), "the replicas differ")
	})
}

// A start refuses leader epochs that descend, so a repair that kept them would leave the log offline.
func TestSalvageKeepsNoLeaderEpochsThatDescend(t *testing.T) {
	for _, epochs := range [][]int32{{1, 1}, {5, 5, 3, 3}, {5, 3, 3}, {5, 5, 1, 1}} {
		for _, clean := range []bool{true, false} {
			m := newMachine(t, 1)
			m.boot(func(tk *task.T, env Env) {
				own := topicBatches("order", 20, 0, 0)
				for i, b := range own {
					record.Stamp(b, int64(i), 2)
				}
				folder := storeSegments(tk, env, clean, own)
				first := len(own) - len(epochs)
				m.editSegment(folder, 0, func(b []byte) []byte {
					for i, epoch := range epochs {
						record.Stamp(b[(first+i)*len(own[0]):], int64(first+i), epoch)
					}
					return b
				})

				must(Salvage(tk, env, folder, false))
				got := readAll(tk, loadUncompacted(tk, env), ToLogEnd)
				ensure(bytes.HasPrefix(got, slices.Concat(own[:first]...)), "with the epochs %v, intact batches are lost", epochs)
				last := int32(0)
				for it := record.NewBatches(got); it.Next(); {
					ensure(it.Header().LeaderEpoch >= last, "with the epochs %v, epoch %d follows %d", epochs, it.Header().LeaderEpoch, last)
					last = it.Header().LeaderEpoch
				}
			})
		}
	}
}

// The write ends after the offset of batch k, which keeps its records, its leader epoch and a valid CRC.
func TestSalvageKeepsNoBatchWithTheOffsetOfAnotherLog(t *testing.T) {
	own, other := topicBatches("order", 200, 0, 0), topicBatches("other", 200, 0, -5)
	for _, b := range other {
		record.Stamp(b, segment.BaseOffsetOf(b), 1)
	}
	size := len(own[0])
	k := 20
	for k*size%512 < 512-15 || k*size%512 > 512-8 {
		k++
	}
	to := (k*size/512 + 1) * 512

	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		folder := storeSegments(tk, env, true, own)
		m.editSegment(folder, 0, func(b []byte) []byte {
			copy(b[to-512:to], slices.Concat(other...)[to-512:])
			return b
		})
		done := must(Salvage(tk, env, folder, false))
		ensure(len(done) == 1 && done[0].To == int64(k+1), "found %+v, want a loss up to offset %d", done, k)
		for it := record.NewBatches(readAll(tk, loadUncompacted(tk, env), ToLogEnd)); it.Next(); {
			h := it.Header()
			ensure(h.Count == 0 || bytes.Equal(it.Bytes(), own[h.BaseOffset]), "offset %d has another batch", h.BaseOffset)
		}
	})
}

// A copy of the batches 17 and 18 is written over 18 and 19. The first 17 then looks like a damaged 16, which compaction has removed.
func TestARepairRestoresTheOverwrittenEndOfASegment(t *testing.T) {
	m := newMachine(t, 1)
	m.boot(func(tk *task.T, env Env) {
		own := slices.Delete(topicBatches("order", 20, 0, 0), 16, 17)
		l := sealedReplica(tk, env, "/data/1", own)
		size := len(own[0])
		m.d.AddFlaw(layout.SegmentName(l.Path(), 0, layout.LogSuffix), int64((len(own)-2)*size), slices.Concat(own[len(own)-3:len(own)-1]...))
		peer := sealedReplica(tk, env, "/data/2", own)
		ensure(len(findDamage(tk, l)) > 0, "the damage is not found")
		check(l.Integrity().Repair(tk, peersOf(peer), 0))
		got := storedOffsets(tk, l)
		ensure(slices.Equal(got, storedOffsets(tk, peer)), "offsets %v", got)
	})
}
