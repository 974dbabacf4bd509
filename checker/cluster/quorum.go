package cluster

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"fmt"
	"slices"

	"seedlog/checker"
	"seedlog/checker/logfile"
)

// Quorum tracks the metadata logs of all machines, and derives the committed log from them.
type Quorum struct {
	State *State

	v         *checker.Verdict
	logs      []metadataLog
	committed []logfile.Batch
	from      int64               // the first offset of q.committed: the end of a snapshot, or 0
	crcs      map[[2]int64]uint32 // the CRC of each (offset, epoch) ever seen
	leaders   map[int32]int32     // the node ID of each epoch's leader
	votes     map[voteKey]int32
	voters    []Voter
	initial   []Voter

	// replaced holds how far each voter had synced before it lost its disk.
	replaced []syncedEnd

	image     *image             // the result of replaying the committed log
	at        map[int64]replayed // the replayed state at the end offset of each committed batch
	snapshots []snapshot         // snapshots beyond the committed end, not compared yet
	// stuck is set if the checker cannot extend q.committed. A majority of the voters has synced further records,
	// but those voters have already replaced the records with snapshots.
	stuck bool
}

type metadataLog struct {
	directory ID
	batches   []logfile.Batch
	start     int64 // the first segment's base offset
	durable   int64
	// checked is the offset up to which this log was compared with the committed log.
	checked int64
}

// NewQuorum returns a Quorum that tracks n machines, whose node IDs are 1 to n. It starts with the given voter
// set, and reports violations to v.
func NewQuorum(n int, voters []Voter, v *checker.Verdict) *Quorum {
	return &Quorum{State: NewState(v), v: v, logs: make([]metadataLog, n), crcs: make(map[[2]int64]uint32),
		leaders: make(map[int32]int32), votes: make(map[voteKey]int32), voters: voters, initial: voters,
		image: newImage(), at: make(map[int64]replayed)}
}

// Committed is where the committed log ends.
func (q *Quorum) Committed() int64 { return max(q.from, ends(q.committed)) }

// Behind reports whether the records after [Quorum.Committed] exist only in snapshots, so that the caller must
// use [Quorum.Jump]. It also returns the node with the oldest such snapshot. A snapshot holds only committed
// records.
//
// If some voter's log still continues past the committed end, Behind normally returns false, because the
// records can be read there. But if a majority without that voter has committed more, the voter's log is not
// trusted, because it may continue with an uncommitted tail from an older epoch.
func (q *Quorum) Behind() (id int32, behind bool) {
	first, end := int64(noOffset), q.Committed()
	for _, v := range q.voters {
		if !q.Live(v) {
			continue
		}
		l := &q.logs[v.ID-1]
		switch {
		case l.start > end && l.start < first:
			first = l.start
			id = v.ID
		case l.start <= end && ends(l.batches) > end && !q.stuck:
			return 0, false
		}
	}
	return id, id > 0
}

// Jump replaces the committed log below end with a snapshot.
func (q *Quorum) Jump(end int64, snapshot []logfile.Batch) {
	if end <= q.Committed() {
		return
	}
	q.from = end
	q.committed = nil
	q.image = newImage()
	q.State.load()
	for i := range snapshot {
		q.apply(&snapshot[i])
	}
	q.State.loaded(end)
	q.saveState(end)
	for i := range q.logs {
		q.logs[i].checked = 0
	}
}

func ends(batches []logfile.Batch) int64 {
	if n := len(batches); n > 0 {
		return batches[n-1].Last + 1
	}
	return 0
}

// Forget discards a machine's log, because its disk was replaced.
func (q *Quorum) Forget(id int32) {
	q.replaced = append(q.replaced, q.synced(id))
	q.logs[id-1] = metadataLog{}
}

// syncedEnd is the durable end of the log in one directory.
type syncedEnd struct {
	Voter
	end   int64
	epoch int32
}

func (q *Quorum) synced(id int32) syncedEnd {
	end, epoch := q.logs[id-1].durableEnd()
	return syncedEnd{Voter{id, q.logs[id-1].directory}, end, epoch}
}

// AdvanceAcknowledged extends the committed log to end, from leader's log, if a majority of the voters has
// synced that far. A voter counts even if it has since lost that disk, because its acknowledgement may reach
// the leader after the loss. All later leaders must have the records.
func (q *Quorum) AdvanceAcknowledged(leader int32, end int64) {
	all := slices.Clone(q.replaced)
	newest := q.newestEpoch()
	for i := range q.logs {
		all = append(all, q.synced(int32(i+1)))
	}
	voters := q.currentVoters(newest)
	n := 0
	for _, v := range voters {
		if slices.ContainsFunc(all, func(s syncedEnd) bool {
			return (v == s.Voter || v == Voter{ID: s.ID}) && s.epoch == newest && s.end >= end
		}) {
			n++
		}
	}
	if n > len(voters)/2 {
		q.commit([]*metadataLog{&q.logs[leader-1]}, end)
	}
}

// See records and checks the current metadata log of node id. The log's first segment begins at offset start,
// and earlier records are in a snapshot. batches[:kept] are unchanged since the last call. Offsets < durable
// would survive a power loss.
func (q *Quorum) See(id int32, start int64, batches []logfile.Batch, kept int, durable int64) {
	l := &q.logs[id-1]
	where := fmt.Sprintf("metadata log of node %d", id)
	if end, had := max(ends(batches), start), min(l.durable, l.checked); end < had {
		q.v.Failf(checker.MetadataOnMajority, where, "ends at %d, but committed records up to %d were durable on this node", end, had)
	}
	if kept < len(batches) {
		l.checked = min(l.checked, batches[kept].Base)
	}
	for i := kept; i < len(batches); i++ {
		b := &batches[i]
		key := [2]int64{b.Base, int64(b.Epoch)}
		crc := binary.BigEndian.Uint32(b.Raw[17:])
		if before, ok := q.crcs[key]; ok && before != crc {
			q.v.Failf(checker.OffsetAndEpochUnique, where, "offset %d in epoch %d identifies two different batches", b.Base, b.Epoch)
		}
		q.crcs[key] = crc
		if i > 0 && b.Epoch < batches[i-1].Epoch {
			q.v.Failf(checker.ValidEpochCache, where, "epoch %d at offset %d follows the higher epoch %d", b.Epoch, b.Base, batches[i-1].Epoch)
		}
		q.checkLeader(b, where)
	}
	l.batches = batches
	l.start = start
	l.durable = durable
}

// checkLeader checks that each epoch has only one leader (invariant I9): the LeaderChange record that begins
// the epoch must name the same node in all logs.
func (q *Quorum) checkLeader(b *logfile.Batch, where string) {
	if !b.IsControl() {
		return
	}
	records, err := b.Records()
	if err != nil || len(records) == 0 || len(records[0].Key) < 4 || binary.BigEndian.Uint16(records[0].Key[2:]) != 2 || len(records[0].Value) < 6 {
		return
	}
	id := int32(binary.BigEndian.Uint32(records[0].Value[2:]))
	if before, ok := q.leaders[b.Epoch]; ok && before != id {
		q.v.Failf(checker.OneLeaderPerEpoch, where, "epoch %d has two leaders, nodes %d and %d", b.Epoch, before, id)
	}
	q.leaders[b.Epoch] = id
}

// Advance moves the committed end to the offset that a majority of the voters has synced in the newest epoch.
// A majority in an older epoch does not prove a commit. Advance then compares the logs with the committed log.
func (q *Quorum) Advance() {
	newest := q.newestEpoch()
	q.advance(q.currentVoters(newest), newest, noOffset)
}

// AdvanceBelowChange is like [Quorum.Advance], for the records that precede an uncommitted voter change in
// leader's log. It counts a majority of the old voter set, and stops at end or at the change. It is needed
// because a leader may commit those records and append the change between two scans of the disks.
func (q *Quorum) AdvanceBelowChange(leader int32, end int64) {
	batches := q.logs[leader-1].batches
	for _, b := range batches[countBelow(batches, q.Committed()):] {
		if records, _ := b.Records(); b.IsControl() && votersIn(records) != nil {
			q.advance(q.voters, q.newestEpoch(), min(end, b.Base))
			return
		}
	}
}

// newestEpoch is the highest epoch in any log, or -1.
func (q *Quorum) newestEpoch() int32 {
	newest := int32(-1)
	for i := range q.logs {
		if n := len(q.logs[i].batches); n > 0 {
			newest = max(newest, q.logs[i].batches[n-1].Epoch)
		}
	}
	return newest
}

func (q *Quorum) advance(voters []Voter, newest int32, limit int64) {
	var of []*metadataLog
	var durable []int64
	for _, v := range voters {
		if !q.Live(v) {
			continue
		}
		l := &q.logs[v.ID-1]
		if end, epoch := l.durableEnd(); epoch == newest && newest >= 0 {
			of = append(of, l)
			durable = append(durable, end)
		}
	}
	need := len(voters)/2 + 1
	q.stuck = false
	if len(of) >= need {
		slices.SortFunc(durable, func(a, b int64) int { return cmp.Compare(b, a) })
		q.stuck = !q.commit(of, min(durable[need-1], limit))
	}
	for i := range q.logs {
		if n := len(q.logs[i].batches); n > 0 && q.logs[i].batches[n-1].Epoch == newest {
			q.compare(int32(i + 1))
		}
	}
}

// durableEnd returns the end offset and the epoch of the log's last durable batch, or (0, -1) if no batch is
// durable.
func (l *metadataLog) durableEnd() (end int64, epoch int32) {
	i := countBelow(l.batches, l.durable)
	if i == 0 {
		return 0, -1
	}
	return l.batches[i-1].Last + 1, l.batches[i-1].Epoch
}

// countBelow returns the number of batches below an offset.
func countBelow(batches []logfile.Batch, end int64) int {
	i, _ := slices.BinarySearchFunc(batches, end, func(b logfile.Batch, end int64) int { return cmp.Compare(b.Last+1, end+1) })
	return i
}

// commit extends the committed log up to the offset end, with batches from one of the given logs. It returns
// false if none of them has the necessary batches.
func (q *Quorum) commit(of []*metadataLog, end int64) bool {
	for _, l := range of {
		from := countBelow(l.batches, q.Committed())
		if (from < len(l.batches) && l.batches[from].Base != q.Committed()) || l.durable < end {
			continue
		}
		for _, b := range l.batches[from:] {
			if b.Last >= end {
				return true
			}
			q.committed = append(q.committed, b)
			q.apply(&b)
			q.saveState(b.Last + 1)
		}
		return true
	}
	return end <= q.Committed()
}

func (q *Quorum) apply(b *logfile.Batch) {
	records, err := b.Records()
	if err != nil {
		q.v.Failf(checker.MetadataMatchesLog, "metadata log", "committed batch %d-%d cannot be read: %v", b.Base, b.Last, err)
		return
	}
	if b.IsControl() {
		if v := votersIn(records); v != nil {
			q.voters = v
		}
		return
	}
	values := make([][]byte, len(records))
	for i := range records {
		values[i] = records[i].Value
	}
	q.State.apply(values, b.Base)
	q.replay(b.Base, records)
}

// compare checks that a node's log matches the committed log up to the committed end (invariant I31). Call it
// only for a node that has records of the newest epoch, because other nodes may still have a diverging,
// uncommitted tail.
func (q *Quorum) compare(id int32) {
	l := &q.logs[id-1]
	end := q.Committed()
	for i := countBelow(l.batches, l.checked); i < len(l.batches); i++ {
		b := &l.batches[i]
		if b.Last >= end {
			return
		}
		if b.Base < q.from {
			continue
		}
		j := countBelow(q.committed, b.Base)
		if q.committed[j].Base != b.Base || !bytes.Equal(q.committed[j].Raw, b.Raw) {
			c := &q.committed[j]
			where := fmt.Sprintf("metadata log of node %d", id)
			q.v.Failf(checker.MetadataMatchesLog, where, "batch %d-%d of epoch %d differs from the committed batch %d-%d of epoch %d",
				b.Base, b.Last, b.Epoch, c.Base, c.Last, c.Epoch)
			return
		}
		l.checked = b.Last + 1
	}
}

// Unsettled returns a function that reports whether any log has an uncommitted change for a partition.
func (q *Quorum) Unsettled() (names func(topic ID, index int32) bool) {
	touched := make(map[partKey]bool)
	for i := range q.logs {
		l := &q.logs[i]
		for j := countBelow(l.batches, q.Committed()); j < len(l.batches); j++ {
			if l.batches[j].IsControl() {
				continue
			}
			records, _ := l.batches[j].Records()
			for _, rec := range records {
				switch r, _ := decode(rec.Value); r := r.(type) {
				case partitionChange:
					touched[partKey{r.topic, r.index}] = true
				case partitionRecord:
					touched[partKey{r.topic, r.index}] = true
				}
			}
		}
	}
	return func(topic ID, index int32) bool { return touched[partKey{topic, index}] }
}

// Leader returns the leader of [Quorum.Epoch], or -1.
func (q *Quorum) Leader() int32 {
	if id, ok := q.leaders[q.Epoch()]; ok {
		return id
	}
	return -1
}

// Epoch returns the newest epoch whose first batch was seen, or -1.
func (q *Quorum) Epoch() int32 {
	newest := int32(-1)
	for epoch := range q.leaders { //order: the largest of them
		newest = max(newest, epoch)
	}
	return newest
}
