package cluster

import (
	"encoding/binary"
	"fmt"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

// Voter identifies a voter of the metadata quorum by node id and metadata directory. A static voter has the
// zero Directory, which matches any.
type Voter struct {
	ID        int32
	Directory ID
}

// voteKey identifies a voter's vote in one epoch. A node with a new directory is a different voter.
type voteKey struct {
	Voter
	epoch int32
}

// Voters returns the committed voter set.
func (q *Quorum) Voters() []Voter { return q.voters }

// Directory records the id of a machine's current metadata directory.
func (q *Quorum) Directory(id int32, dir ID) { q.logs[id-1].directory = dir }

// Live reports whether the voter's machine still has the voter's directory.
func (q *Quorum) Live(v Voter) bool {
	return int(v.ID) <= len(q.logs) && (v.Directory == ID{} || v.Directory == q.logs[v.ID-1].directory)
}

// Votes reports whether the machine with the given node ID is a voter. It is not if its metadata directory
// differs from the one in the voter set.
func (q *Quorum) Votes(id int32) bool {
	for _, v := range q.voters {
		if v.ID == id && q.Live(v) {
			return true
		}
	}
	return false
}

// Vote records that node id has durably voted for the node `voted` in epoch. It checks that a node never
// changes its vote within an epoch (I9 in docs/internals/invariants.md).
func (q *Quorum) Vote(id, epoch, voted int32) {
	if voted < 0 {
		return
	}
	key := voteKey{Voter{id, q.logs[id-1].directory}, epoch}
	if before, ok := q.votes[key]; ok && before != voted {
		q.v.Failf(checker.OneLeaderPerEpoch, fmt.Sprintf("node %d", id), "voted for both %d and %d in epoch %d", before, voted, epoch)
	}
	q.votes[key] = voted
}

// currentVoters returns the latest voter set, committed or not, in the longest log of the newest epoch. That
// log is a prefix of the leader's.
func (q *Quorum) currentVoters(newest int32) []Voter {
	var longest []logfile.Batch
	for i := range q.logs {
		l := q.logs[i].batches
		if n := len(l); n > 0 && l[n-1].Epoch == newest && ends(l) > ends(longest) {
			longest = l
		}
	}
	voters := q.voters
	for _, b := range longest[countBelow(longest, q.Committed()):] {
		if v := VotersIn(&b); v != nil {
			voters = v
		}
	}
	return voters
}

// VotersIn returns the voter set that a control batch of the metadata log contains, or nil if b contains none.
func VotersIn(b *logfile.Batch) []Voter {
	if b.IsControl() {
		if records, err := b.Records(); err == nil {
			return votersIn(records)
		}
	}
	return nil
}

// votersIn returns the voter set in control records, or nil.
func votersIn(records []logfile.Record) (voters []Voter) {
	for _, rec := range records {
		if len(rec.Key) < 4 || binary.BigEndian.Uint16(rec.Key[2:]) != 6 {
			continue
		}
		r := &reader{b: rec.Value}
		r.int16()
		var found []Voter
		r.skipArray(func() {
			found = append(found, Voter{r.int32(), r.uuid()})
			r.skipArray(func() {
				r.string()
				r.string()
				r.take(2)
				r.tags(nil)
			})
			r.take(4) // skip the voter's minimum and maximum kraft.version
			r.tags(nil)
			r.tags(nil)
		})
		if !r.bad && len(found) > 0 {
			voters = found
		}
	}
	return voters
}

// Made reports whether a majority of the voters has synced the record that creates a topic, even if the record
// is not known to be committed. If a voter's snapshot extends beyond the known committed end, the snapshot is
// assumed to contain the record.
func (q *Quorum) Made(topic ID) bool {
	for i := range q.State.Partitions {
		if q.State.Partitions[i].ID == topic {
			return true
		}
	}
	n := 0
	for _, v := range q.voters {
		if q.Live(v) && q.logs[v.ID-1].createsTopic(topic, q.Committed()) {
			n++
		}
	}
	return n > len(q.voters)/2
}

// createsTopic reports whether the synced part of the log creates the topic at an offset >= from. It assumes
// so if a snapshot has replaced some of those offsets.
func (l *metadataLog) createsTopic(topic ID, from int64) bool {
	if l.start > from {
		return true
	}
	first, end := countBelow(l.batches, from), countBelow(l.batches, l.durable)
	for _, b := range l.batches[min(first, end):end] {
		if b.IsControl() {
			continue
		}
		records, err := b.Records()
		if err != nil {
			return false
		}
		for _, rec := range records {
			r, _ := decode(rec.Value)
			if t, ok := r.(topicRecord); ok && t.id == topic {
				return true
			}
		}
	}
	return false
}
