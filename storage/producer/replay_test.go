package producer_test

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"seedlog/storage/producer"
)

// A snapshot plus a replay equals a full replay, except that the snapshot keeps only each producer's last
// batch (I17 in docs/internals/invariants.md).
func TestSnapshotAndReplayIsTheState(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		full, loaded := producer.NewState(0), producer.NewState(0)
		next := map[int64]int32{}
		n := rapid.IntRange(1, 40).Draw(t, "n")
		split := rapid.IntRange(0, n).Draw(t, "cut")
		for i := range n {
			if i == split {
				entries, err := producer.DecodeSnapshot(full.Snapshot())
				if err != nil {
					t.Fatal(err)
				}
				loaded.Load(full.End(), entries, 0, 1<<40)
			}
			pid := rapid.Int64Range(1, 3).Draw(t, "pid")
			if rapid.IntRange(0, 4).Draw(t, "kind") == 0 {
				mk := producer.Marker{ProducerID: pid, Offset: full.End(), Timestamp: int64(i), Origin: producer.Replication}
				full.ApplyMarker(&mk)
				if i >= split {
					loaded.ApplyMarker(&mk)
				}
				continue
			}
			a := producer.Append{Origin: producer.Replication, ProducerID: pid, FirstSeq: next[pid], LastSeq: next[pid] + 1,
				FirstOffset: full.End(), LastOffset: full.End() + 1, MaxTimestamp: int64(i), Transactional: pid != 3}
			next[pid] += 2
			full.Apply(&a)
			if i >= split {
				loaded.Apply(&a)
			}
		}
		if split == n {
			return
		}
		if string(full.Snapshot()) != string(loaded.Snapshot()) {
			t.Fatalf("full %+v\nloaded %+v", full.Entries(), loaded.Entries())
		}
		if !slices.Equal(full.Ongoing(), loaded.Ongoing()) {
			t.Fatalf("open transactions %+v, loaded %+v", full.Ongoing(), loaded.Ongoing())
		}
	})
}
