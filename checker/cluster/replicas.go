package cluster

import (
	"cmp"
	"fmt"
	"slices"

	"seedlog/checker"
)

// Entry identifies one batch of a partition's log.
type Entry struct {
	Base, Last int64
	Epoch      int32
	CRC        uint32 // the batch's CRC, which does not cover its base offset or leader epoch
}

// Replicas tracks the partition logs of all machines. From them it derives each partition's committed log, and
// which records the injected faults were allowed to destroy.
type Replicas struct {
	State *State
	v     *checker.Verdict
	parts map[string]*replicated
	list  []*replicated
	// everForced has the names of the partitions for which an operator has requested an unclean election.
	everForced map[string]bool
}

// replicated is the state of one partition, identified by its directory name and topic id.
type replicated struct {
	name string
	id   ID
	crcs map[[2]int64]uint32
	logs []replica
	// reported is the highest high watermark that clients could have seen. committed is the log below it.
	reported  int64
	committed []Entry
	// lossy are crashed replicas that have not come back to the ISR, in the order of their crashes.
	lossy        []crash
	began        map[int32]term // who began to lead in each leader epoch, and when
	unjudged     []leaderStart  // new leaders that cannot be checked until the committed metadata reaches their epochs
	checkedEpoch int32          // the newest leader epoch whose start was checked
	lineage      []epochStart   // the leader epochs in the newest leader's log, including the epoch that it leads
	// superseded has an element for each stale leader, a broker that began to lead in an epoch that had already
	// ended. The element lists the leader epochs in that broker's log.
	superseded [][]epochStart
	// lossCount counts how often a new leader of the partition lacked committed records.
	lossCount int
	// forced is the number of unclean elections that operators have requested and that the checker has not yet
	// matched to an election. Each permits one election that would otherwise be a violation.
	forced int
}

type replica struct {
	entries []Entry
	start   int64 // the first segment's base offset, which is also the end of an empty log
	exists  bool
	checked int64 // the offsets below this have been compared with the committed log
	floor   int64 // the log start offset
	misses  int64 // the high watermark when a fault erased this replica; 0 once it has records again
	// unnoticed is set if the broker cannot detect that the replica's folder was removed.
	unnoticed bool
}

// crash is an unclean shutdown of a replica.
type crash struct {
	node         int32
	epoch        int64 // the broker epoch at the crash
	lost         bool  // the replica lost records
	wiped        bool  // the replica lost all records, including synced ones
	checkedEpoch int32 // the partition's checkedEpoch at the crash
}

// NewReplicas returns a Replicas that reads the metadata from state.
func NewReplicas(state *State, v *checker.Verdict) *Replicas {
	return &Replicas{State: state, v: v, parts: make(map[string]*replicated), everForced: make(map[string]bool)}
}

func (r *Replicas) part(name string, id ID) *replicated {
	p := r.parts[name]
	if p == nil || p.id != id {
		p = &replicated{name: name, id: id, crcs: make(map[[2]int64]uint32), began: make(map[int32]term)}
		r.parts[name] = p
		r.list = append(slices.DeleteFunc(r.list, func(o *replicated) bool { return o.name == name }), p)
	}
	return p
}

func (p *replicated) log(node int32) *replica {
	for int(node) > len(p.logs) {
		p.logs = append(p.logs, replica{})
	}
	return &p.logs[node-1]
}

// See records the current log of node's replica of the named partition, and checks I2. The log's first segment
// begins at offset start, and entries[:kept] are unchanged since the last call.
//
// A node that is down or lagging may still have a deleted topic's log. See ignores that log if the name now
// belongs to a new topic.
func (r *Replicas) See(node int32, name string, id ID, start int64, entries []Entry, kept int) {
	if p := r.parts[name]; p != nil && p.id != id && r.State.deleted[id] {
		return
	}
	p := r.part(name, id)
	l := p.log(node)
	if kept < len(entries) {
		l.checked = min(l.checked, entries[kept].Base)
	}
	l.checked = min(l.checked, max(start, end(entries)))
	for _, e := range entries[kept:] {
		key := [2]int64{e.Base, int64(e.Epoch)}
		if crc, ok := p.crcs[key]; ok && crc != e.CRC {
			r.v.Failf(checker.OffsetAndEpochUnique, name, "offset %d in epoch %d identifies two different batches; one of them is on node %d",
				e.Base, e.Epoch, node)
		}
		p.crcs[key] = e.CRC
	}
	l.entries = entries
	l.start = start
	l.exists = true
	if l.end() > 0 {
		l.misses = 0
	}
}

func end(entries []Entry) int64 {
	if n := len(entries); n > 0 {
		return entries[n-1].Last + 1
	}
	return 0
}

// end returns the replica's log end offset.
func (l *replica) end() int64 { return max(l.start, end(l.entries)) }

// Starts records a replica's log start offset. Stored batches below it count as deleted, and may differ
// between replicas.
func (r *Replicas) Starts(node int32, name string, offset int64) {
	if p := r.parts[name]; p != nil {
		l := p.log(node)
		l.floor = max(l.floor, offset)
		r.NoteDeletion(name, offset)
	}
}

// Gone records that a replica's directory does not exist.
func (r *Replicas) Gone(node int32, name string, id ID) {
	if p := r.parts[name]; p != nil && p.id == id {
		*p.log(node) = replica{}
	}
}

// ID returns the topic id of the named partition.
func (r *Replicas) ID(name string) (id ID, ok bool) {
	if p := r.parts[name]; p != nil {
		return p.id, true
	}
	return id, false
}

// Told records that a client saw the offsets below highWatermark as committed, in a fetch or an
// acknowledgement.
func (r *Replicas) Told(name string, highWatermark int64) {
	if p := r.parts[name]; p != nil {
		p.reported = max(p.reported, highWatermark)
	}
}

// HighWatermark returns the highest high watermark reported for a partition.
func (r *Replicas) HighWatermark(name string) int64 {
	if p := r.parts[name]; p != nil {
		return p.reported
	}
	return 0
}

// Crashed records a node's unclean shutdown. The callback lost(name) reports whether the node's replica of the
// named partition lost records.
func (r *Replicas) Crashed(node int32, lost func(name string) bool) {
	epoch := int64(-1)
	if b := r.State.Broker(node); b != nil {
		epoch = b.Epoch
	}
	for _, m := range r.State.Partitions {
		if !slices.Contains(m.Replicas, node) {
			continue
		}
		p := r.part(m.Name(), m.ID)
		was := false
		for i := range p.lossy {
			if p.lossy[i].node == node {
				was = true
				p.lossy[i].checkedEpoch = p.checkedEpoch
				p.lossy[i].lost = p.lossy[i].lost || lost(p.name)
				p.lossy[i].epoch = epoch
			}
		}
		if !was {
			p.lossy = append(p.lossy, crash{node: node, epoch: epoch, lost: lost(p.name), checkedEpoch: p.checkedEpoch})
		}
	}
}

// Wiped notes that a node's disk was replaced by an empty one.
func (r *Replicas) Wiped(node int32) {
	r.Erased(node, func(string) bool { return true })
}

// Erased notes that some of a node's replicas were removed from its disk while it was down.
func (r *Replicas) Erased(node int32, erased func(name string) bool) {
	r.Crashed(node, erased)
	for _, p := range r.list {
		if !erased(p.name) {
			continue
		}
		m := r.State.Find(p.id, index(p.name))
		if m != nil && !slices.Contains(m.Replicas, node) {
			*p.log(node) = replica{} // if the node is assigned the partition later, it starts as a new replica
			continue
		}
		*p.log(node) = replica{misses: p.reported}
		// A broker cannot tell a missing folder from one that it never had, unless the replica was in
		// sync or the metadata names its directory.
		if m != nil && !m.Member(node) && !m.assigned(node) {
			p.log(node).unnoticed = true
		}
		for i := range p.lossy {
			p.lossy[i].wiped = p.lossy[i].wiped || p.lossy[i].node == node
		}
	}
}

// Empty reports whether no replica of the partition has a record.
func (r *Replicas) Empty(m *Partition) bool {
	p := r.parts[m.Name()]
	return p == nil || p.id != m.ID || !slices.ContainsFunc(m.Replicas, func(id int32) bool { return len(p.log(id).entries) > 0 })
}

// EverForced reports whether an operator has requested an unclean election of a topic's named partition.
func (r *Replicas) EverForced(topic, name string) bool {
	return r.everForced[name] || slices.Contains(r.State.AskedUnclean, topic)
}

// Affords reports whether the node can lose its unsynced data without endangering committed records, because
// each of its partitions has enough other intact replicas.
func (r *Replicas) Affords(node int32) bool {
	for _, p := range r.list {
		m := r.State.Find(p.id, index(p.name))
		if m == nil || !slices.Contains(m.Replicas, node) {
			continue
		}
		others := 0
		for _, c := range p.lossy {
			if c.node != node && slices.Contains(m.Replicas, c.node) {
				others++
			}
		}
		if others+1 >= min(r.State.MinISR(m), m.maxElectable) || (!r.State.ELR() && len(m.ISR) < 2) {
			return false
		}
	}
	return true
}

// Check verifies that each ISR and ELR member holds the committed log up to the reported high watermark (I3,
// I1). It skips crashed replicas, nodes for which usable() is false, and partitions for which pending()
// reports an uncommitted metadata change.
func (r *Replicas) Check(pending func(topic ID, index int32) bool, usable func(node int32) bool) {
	r.CheckReplicas(pending, func(node int32, _ string) bool { return usable(node) })
}

// CheckReplicas is like [Replicas.Check], but its callback "usable" selects replicas instead of whole nodes.
func (r *Replicas) CheckReplicas(pending func(topic ID, index int32) bool, usable func(node int32, partition string) bool) {
	for _, p := range r.list {
		m := r.State.Find(p.id, index(p.name))
		if m == nil {
			continue
		}
		// Skip the partition while its metadata is changing, or while Replicas.Losses has yet to check a new leader.
		// Until then it is not known which records that leader has lost.
		if pending(p.id, m.Index) || m.outsiderEpoch > p.checkedEpoch || len(p.unjudged) > 0 {
			r.v.Count(checker.Electable, 1)
			r.v.Excuse(checker.Electable, checker.PendingChange)
			continue
		}
		p.heal(r.State, m)
		p.extend(m)
		for node := int32(1); int(node) <= len(p.logs); node++ {
			if !m.Member(node) {
				continue
			}
			r.v.Count(checker.Electable, 1)
			switch {
			case p.crashed(node):
				r.v.Excuse(checker.Electable, checker.CrashedReplica)
			case !usable(node, p.name):
				r.v.Excuse(checker.Electable, checker.OfflineReplica)
			default:
				p.checkReplica(r.v, node, checker.ElectableReplicasComplete)
			}
		}
	}
}

// HasCrashed reports whether a replica has crashed and has not come back to the ISR.
func (r *Replicas) HasCrashed(node int32, name string) bool {
	p := r.parts[name]
	return p != nil && slices.ContainsFunc(p.lossy, func(c crash) bool { return c.node == node })
}

// crashed reports whether node's replica may have lost records in a crash, and has not yet recovered.
func (p *replicated) crashed(node int32) bool {
	return slices.ContainsFunc(p.lossy, func(c crash) bool { return c.node == node && c.lost })
}

// heal removes from p.lossy the crashed replicas that are in the ISR again and hold all committed records, and
// those that are no longer assigned to the partition.
func (p *replicated) heal(s *State, m *Partition) {
	p.lossy = slices.DeleteFunc(p.lossy, func(c crash) bool {
		return !slices.Contains(m.Replicas, c.node) || (p.rejoined(s, m, c) && p.log(c.node).end() >= p.reported)
	})
}

// rejoined reports whether the broker of the crash c has registered again, and another broker, as leader, has
// added it to the ISR. If the broker was itself elected, as the last ISR or ELR member, it counts as having
// rejoined once [Replicas.Losses] has checked that election.
func (p *replicated) rejoined(s *State, m *Partition, c crash) bool {
	b := s.Broker(c.node)
	if b == nil || b.Epoch <= c.epoch || !slices.Contains(m.ISR, c.node) || m.Leader < 0 {
		return false
	}
	return (m.Leader != c.node && m.joined[c.node] > b.Epoch) || (p.checkedEpoch > c.checkedEpoch && p.began[p.checkedEpoch].node == c.node)
}

// extend extends p.committed up to p.reported, with batches from an ISR member that has them. After an unclean
// election that [Replicas.Losses] has not checked yet, the batches come from the previous leader, because the
// new leader may have different records at those offsets.
func (p *replicated) extend(m *Partition) {
	from := end(p.committed)
	if m == nil || from >= p.reported {
		return
	}
	members := m.ISR
	if m.outsiderEpoch > p.checkedEpoch {
		members = nil
		if t, ok := p.began[p.checkedEpoch]; ok {
			members = []int32{t.node}
		}
	}
	for _, id := range members {
		l := p.log(id)
		if l.end() < p.reported || p.crashed(id) {
			continue
		}
		for i := position(l.entries, from); i < len(l.entries) && l.entries[i].Last < p.reported; i++ {
			p.committed = append(p.committed, l.entries[i])
		}
		return
	}
}

// position returns the number of entries that end below the given offset.
func position(entries []Entry, off int64) int {
	i, _ := slices.BinarySearchFunc(entries, off, func(e Entry, off int64) int { return cmp.Compare(e.Last+1, off+1) })
	return i
}

// checkReplica compares a replica with the committed log.
func (p *replicated) checkReplica(v *checker.Verdict, node int32, invariant string) {
	l := p.log(node)
	// Count the log as ending no lower than its log start offset, l.floor. A power loss can leave the end below
	// that offset, but recovery then restarts the log there.
	if e := max(l.end(), l.floor); e < p.reported {
		v.Failf(invariant, p.name, "node %d is electable, but its log ends at %d, below the offset %d that clients saw as committed", node, e, p.reported)
		p.reported = e // report this only once
		p.committed = p.committed[:position(p.committed, e)]
		return
	}
	if l.end() < p.reported {
		v.Excuse(checker.Electable, checker.DeletedRecords)
	}
	for i := position(l.entries, max(l.checked, l.floor)); i < len(l.entries); i++ {
		e := l.entries[i]
		if e.Last >= end(p.committed) {
			return
		}
		// If the replica's log start lies inside batch e, compare e with the committed batch at the log start, not at
		// e.Base. After an unclean election, e's deleted offsets may belong to a different batch in the committed log.
		j := position(p.committed, max(e.Base, l.floor))
		if c := p.committed[j]; c != e && c.Base <= e.Last {
			v.Failf(checker.ReplicasMatch, p.name, "node %d has batch %d-%d of epoch %d where the committed log has %d-%d of epoch %d",
				node, e.Base, e.Last, e.Epoch, c.Base, c.Last, c.Epoch)
			return
		}
		l.checked = e.Last + 1
	}
}

// matchingEnd returns the offset up to which node's replica matches the committed log, or noOffset if all of
// it matches. Batches that cannot be compared, such as those below the replica's log start, count as matching.
func (p *replicated) matchingEnd(node int32) int64 {
	l := p.log(node)
	for i := 0; i < len(p.committed); i++ {
		c := p.committed[i]
		if c.Last < l.floor {
			continue
		}
		j := position(l.entries, c.Base)
		switch {
		case j == len(l.entries):
			return max(c.Base, l.end())
		case l.entries[j] != c && l.entries[j].Base <= c.Last:
			return c.Base
		}
	}
	return noOffset
}

// noOffset is higher than any real offset.
const noOffset = int64(1) << 62

func (p *replicated) crashes() string {
	out := ""
	for _, c := range p.lossy {
		out += fmt.Sprintf(" node %d (lost records: %v)", c.node, c.lost)
	}
	return "[" + out + " ]"
}

// index returns the partition index in a directory name, such as 3 for "orders-3".
func index(name string) int32 {
	n := int32(0)
	for i := len(name) - 1; i >= 0 && name[i] >= '0' && name[i] <= '9'; i-- {
		n = 0
		for _, c := range name[i:] {
			n = n*10 + int32(c-'0')
		}
	}
	return n
}

// Ends returns the log end offset of each existing replica, by node id.
func (r *Replicas) Ends(name string) map[int32]int64 {
	out := make(map[int32]int64)
	if p := r.parts[name]; p != nil {
		for i, l := range p.logs {
			if l.exists {
				out[int32(i+1)] = l.end()
			}
		}
	}
	return out
}

// Differ describes how a partition's replicas differ. It returns "" if they all have the same end offset and
// the same batches. Their log start offsets may differ, and batches below those are ignored.
func (r *Replicas) Differ(m *Partition) string {
	p := r.parts[m.Name()]
	if p == nil || p.id != m.ID {
		return m.Name() + " has no directory"
	}
	first := p.log(m.Replicas[0])
	for _, id := range m.Replicas {
		l := p.log(id)
		if !l.exists {
			return fmt.Sprintf("%s has no directory on node %d", m.Name(), id)
		}
		from := max(first.firstOffset(), l.firstOffset())
		if first.end() != l.end() || !slices.Equal(first.above(from), l.above(from)) {
			return fmt.Sprintf("%s differs between replicas: it ends at %d on node %d and at %d on node %d", m.Name(), first.end(), m.Replicas[0], l.end(), id)
		}
	}
	return ""
}

// firstOffset returns the offset of the first record that is not deleted.
func (l *replica) firstOffset() int64 {
	if len(l.entries) == 0 {
		return max(l.start, l.floor)
	}
	return max(l.entries[0].Base, l.floor)
}

// above returns the batches that end at or above an offset.
func (l *replica) above(offset int64) []Entry { return l.entries[position(l.entries, offset):] }

// Synced checks I4 of docs/internals/invariants.md for a partition whose topic syncs records before it acknowledges
// them. The callback durable(node) reports whether node has synced all offsets < below. It is a violation if
// the answer is false for an ISR member, unless that member lost records in a crash and has not rejoined.
//
// Synced checks nothing while the partition has an uncommitted metadata change, or a new leader that
// [Replicas.Losses] has not checked.
func (r *Replicas) Synced(m *Partition, below int64, pending func(topic ID, index int32) bool, durable func(node int32) bool) {
	p := r.parts[m.Name()]
	if p == nil || p.id != m.ID || below > p.reported {
		return
	}
	changing := pending(m.ID, m.Index) || m.outsiderEpoch > p.checkedEpoch || len(p.unjudged) > 0
	for _, id := range m.ISR {
		r.v.Count(checker.SyncedReplicas, 1)
		switch {
		case changing:
			r.v.Excuse(checker.SyncedReplicas, checker.PendingChange)
		case p.crashed(id):
			r.v.Excuse(checker.SyncedReplicas, checker.CrashedReplica)
		case !durable(id):
			r.v.Failf(checker.AckedRecordsStay, m.Name(), "the records below %d were acknowledged as synced, but are not durable on node %d of the ISR %v",
				below, id, m.ISR)
			return
		}
	}
}
