package cluster

import (
	"fmt"
	"maps"
	"slices"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

// replayed summarizes the state after replaying the committed log up to an offset.
type replayed struct {
	sum    uint64
	voters []Voter
}

// replay applies committed records to the image.
func (q *Quorum) replay(base int64, records []logfile.Record) {
	for i := range records {
		if err := q.image.apply(records[i].Value); err != nil {
			q.v.Failf(checker.MetadataMatchesLog, "metadata log", "record %d: %v", base+int64(i), err)
		}
	}
}

// saveState stores the replayed metadata's checksum and voters in q.at[end]. It then checks any pending
// snapshots that the committed log has now reached.
func (q *Quorum) saveState(end int64) {
	q.at[end] = replayed{q.image.sum, q.voters}
	q.compareSnapshots()
}

// snapshot is a metadata snapshot that awaits its check, which runs once the committed log has reached the
// snapshot's end offset.
type snapshot struct {
	where   string
	end     int64
	epoch   int32
	batches []logfile.Batch
}

// Snapshot records a snapshot that a machine wrote for the offsets below end.
func (q *Quorum) Snapshot(where string, end int64, epoch int32, batches []logfile.Batch) {
	if end > q.from {
		q.snapshots = append(q.snapshots, snapshot{where, end, epoch, batches})
		q.compareSnapshots()
	}
}

// compareSnapshots checks I31: a snapshot ends at a batch boundary, and has the same state as a replay of the
// log up to there.
func (q *Quorum) compareSnapshots() {
	q.snapshots = slices.DeleteFunc(q.snapshots, func(s snapshot) bool {
		switch {
		case s.end > q.Committed():
			return false
		case s.end > q.from:
			q.compareSnapshot(&s)
		}
		return true
	})
}

func (q *Quorum) compareSnapshot(s *snapshot) {
	want, ok := q.at[s.end]
	if !ok {
		q.v.Failf(checker.MetadataMatchesLog, s.where, "the snapshot ends at offset %d, inside a batch", s.end)
		return
	}
	if i := countBelow(q.committed, s.end); i > 0 && q.committed[i-1].Epoch != s.epoch {
		q.v.Failf(checker.MetadataMatchesLog, s.where, "the snapshot has epoch %d, but the batch before its end offset %d has epoch %d",
			s.epoch, s.end, q.committed[i-1].Epoch)
	}
	got := newImage()
	var voters []Voter
	for i := range s.batches {
		records, err := s.batches[i].Records()
		if err != nil {
			q.v.Failf(checker.MetadataMatchesLog, s.where, "cannot be read: %v", err)
			return
		}
		if s.batches[i].IsControl() {
			if v := votersIn(records); v != nil {
				voters = v
			}
			continue
		}
		for _, rec := range records {
			if err := got.apply(rec.Value); err != nil {
				q.v.Failf(checker.MetadataMatchesLog, s.where, "%v", err)
				return
			}
		}
	}
	q.checkVersions(s.where, s.batches, got)
	if dynamic := len(want.voters) > 0 && want.voters[0].Directory != (ID{}); dynamic && !slices.Equal(voters, want.voters) {
		q.v.Failf(checker.MetadataMatchesLog, s.where, "the snapshot has the voters %v, but the log below offset %d has %v", voters, s.end, want.voters)
	}
	if got.sum != want.sum {
		q.v.Failf(checker.MetadataMatchesLog, s.where, "the snapshot differs from a replay of the log below offset %d%s", s.end, q.diffImage(got, s.end))
	}
}

// diffImage describes how the given image differs from a replay of the committed records with offsets < end.
// It returns "" if the start of the committed log is no longer known.
func (q *Quorum) diffImage(got *image, end int64) (s string) {
	if q.from > 0 {
		return ""
	}
	want := newImage()
	for i := range q.committed[:countBelow(q.committed, end)] {
		records, err := q.committed[i].Records()
		if err != nil || q.committed[i].IsControl() {
			continue
		}
		for _, rec := range records {
			_ = want.apply(rec.Value)
		}
	}
	n := 0
	for _, key := range slices.Sorted(maps.Keys(want.entries)) {
		if v, ok := got.entries[key]; n < 3 && (!ok || v != want.entries[key]) {
			s += fmt.Sprintf("; %s is %q in the snapshot and %q in the log", key, v, want.entries[key])
			n++
		}
	}
	for _, key := range slices.Sorted(maps.Keys(got.entries)) {
		if _, ok := want.entries[key]; n < 3 && !ok {
			s += fmt.Sprintf("; %s is not in the log", key)
			n++
		}
	}
	return s
}

// SnapshotID parses a snapshot's file name.
func SnapshotID(name string) (end int64, epoch int32, ok bool) {
	if len(name) != 42 {
		return 0, 0, false
	}
	n, err := fmt.Sscanf(name, "%020d-%010d.checkpoint", &end, &epoch)
	return end, epoch, err == nil && n == 2
}
