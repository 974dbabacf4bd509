package cluster

import (
	"slices"

	"seedlog/checker"
)

// Loss describes the records that a new leader lacks: those of partition Name from Offset on.
type Loss struct {
	Name   string
	Offset int64
	Epoch  int32
	// Unclean means that the topic allows unclean elections, and that a leader was elected from outside the ISR
	// and ELR since the last election that [Replicas.Losses] checked.
	Unclean bool
	// Wiped means that the leader's disk was replaced. If an unclean recovery elected the leader, the replaced
	// disk may be another replica's.
	Wiped bool
	// Empty means that the leader's log starts at Offset, without records or producer state.
	Empty bool
	// At is the time at which the new leader began to lead, as the event number passed to [Replicas.Began].
	At uint64
	// Superseded means that a broker began to lead, in an epoch before Epoch, after an unclean election had
	// already replaced it. Only records that such stale leaders reported to clients are lost. The committed log is
	// unchanged, and At is zero.
	Superseded bool
}

// leaderStart records that a replica became the leader at an offset.
type leaderStart struct {
	node, epoch int32
	offset      int64
	divergence  int64 // where its log diverges from the previous leader's
	reported    int64 // the highest high watermark that clients had seen by then
	at          uint64
}

// Began records that a node became the leader at an offset, and checks that the epoch has one leader (I9). The
// argument "at" is the current event number, which orders the events of a run. The checker's metadata may lag
// behind the leader's, so [Replicas.Losses] checks for lost records later. A leader whose epoch is already
// over does not change the committed log; see [Replicas.supersededLosses].
func (r *Replicas) Began(node int32, name string, epoch int32, offset int64, at uint64) {
	p := r.parts[name]
	if p == nil {
		return
	}
	if other, ok := p.began[epoch]; ok && other.node != node {
		r.v.Failf(checker.OneLeaderPerEpoch, name, "nodes %d and %d both lead in epoch %d", other.node, node, epoch)
	} else if !ok {
		p.began[epoch] = term{node, at, offset}
	}
	m := r.State.Find(p.id, index(name))
	switch {
	case m == nil:
		return
	case m.LeaderEpoch > epoch:
		r.checkLeader(m, node, epoch)
		p.superseded = append(p.superseded, p.lineageOf(node, epoch, offset))
		return
	}
	p.extend(m)
	p.unjudged = append(p.unjudged, leaderStart{node, epoch, offset, p.adoptLineage(node, epoch, offset), p.reported, at})
}

// checkLeader checks that the metadata names node as the leader of the epoch (I9).
func (r *Replicas) checkLeader(m *Partition, node, epoch int32) {
	if leader, ok := m.leaders[epoch]; ok && leader != node {
		r.v.Failf(checker.OneLeaderPerEpoch, m.Name(), "node %d leads in epoch %d, but the metadata names node %d as its leader", node, epoch, leader)
	}
}

// Losses checks each new leader once the committed metadata has reached its epoch, and returns the losses of
// those leaders. A leader whose log ends below a high watermark that clients have seen violates I4, except in
// three cases.
//
// First, the topic allows unclean elections, and a leader was elected from outside the ISR and ELR since the
// last checked election.
//
// Second, the leader lost the records in a crash, and at least N replicas have crashed since they were last in
// the ISR.
//
// Third, the leader was elected by an unclean recovery, and at least N replicas lost records in a crash.
//
// N is min.insync.replicas. It is 1 if ELR is off, or was off when the other replicas left the ISR.
func (r *Replicas) Losses() (losses []Loss) {
	for _, p := range r.list {
		m := r.State.Find(p.id, index(p.name))
		for len(p.unjudged) > 0 {
			b := p.unjudged[0]
			if m != nil && m.LeaderEpoch < b.epoch {
				break
			}
			p.unjudged = p.unjudged[1:]
			if m == nil {
				continue
			}
			r.checkLeader(m, b.node, b.epoch)
			if loss, lost := r.checkStart(p, m, b); lost {
				losses = append(losses, loss)
			}
		}
		if m != nil {
			losses = append(losses, r.supersededLosses(p, m)...)
		}
	}
	return losses
}

// supersededLosses returns the losses of stale leaders: brokers that began to lead in an epoch that had
// already ended. Each is handled once the start of a later leader has been checked.
//
// A stale leader can acknowledge records only if it is alone in its ISR, in which case only an unclean
// election can have replaced it. It loses its records from the offset at which its log diverges from the
// newest leader's.
func (r *Replicas) supersededLosses(p *replicated, m *Partition) (losses []Loss) {
	p.superseded = slices.DeleteFunc(p.superseded, func(lineage []epochStart) bool {
		epoch := lineage[len(lineage)-1].epoch
		if p.checkedEpoch <= epoch {
			return false
		}
		if r.State.Unclean(m.Topic) && m.outsiderElected(epoch, p.checkedEpoch) {
			offset := divergence(lineage, p.lineage, noOffset)
			losses = append(losses, Loss{Name: p.name, Offset: offset, Epoch: epoch + 1, Unclean: true, Superseded: true})
		}
		return true
	})
	return losses
}

// checkStart checks a new leader's log against the committed log, and returns the loss, if any.
func (r *Replicas) checkStart(p *replicated, m *Partition, b leaderStart) (loss Loss, lost bool) {
	unclean := r.State.Unclean(m.Topic) && m.outsiderElected(p.checkedEpoch, b.epoch)
	permitted := p.crashed(b.node) && len(p.lossy) >= r.State.crashesForLoss(m)
	recovered := m.outsiderElected(p.checkedEpoch, b.epoch)
	if recovered {
		permitted = p.lostRecords() >= r.State.crashesForLoss(m)
	}
	if b.epoch > 0 && b.epoch == m.vouchedEpoch && !recovered {
		permitted = permitted && slices.ContainsFunc(m.vouchers, p.crashed)
	}
	own := p.ownFrom(b)
	p.checkedEpoch = max(p.checkedEpoch, b.epoch)
	r.v.Count(checker.Leaderships, 1)
	r.checkReplaced(p, m, b, unclean)
	offset := min(b.offset, p.matchingEnd(b.node))
	if unclean || (recovered && permitted) {
		// A leader from outside the ISR may have other records at offsets that its predecessor committed.
		offset = min(offset, b.divergence)
	}
	if unclean || permitted {
		offset = min(offset, own)
	}
	if offset >= b.reported && !permitted && !unclean {
		return loss, false
	}
	offset = min(offset, p.log(b.node).end())
	switch {
	case (unclean || permitted) && offset >= b.reported: // no client saw the lost records as committed, so there is no violation to excuse
	case unclean:
		r.v.Excuse(checker.Leaderships, checker.UncleanElection)
	case permitted:
		r.v.Excuse(checker.Leaderships, checker.CrashedReplica)
	default:
		r.v.Failf(checker.AckedRecordsStay, p.name,
			"node %d becomes the leader of epoch %d at offset %d, below the offset %d that clients saw as committed (min.insync.replicas %d, at most %d in the ISR and ELR, crashed: %s)",
			b.node, b.epoch, offset, b.reported, r.State.MinISR(m), m.maxElectable, p.crashes())
	}
	p.reported = min(p.reported, offset)
	p.lossCount++
	p.committed = p.committed[:position(p.committed, offset)]
	for i := range p.logs {
		p.logs[i].checked = min(p.logs[i].checked, offset)
	}
	wiped := slices.ContainsFunc(p.lossy, func(c crash) bool { return c.wiped && (c.node == b.node || recovered) })
	l := p.log(b.node)
	empty := l.exists && len(l.entries) == 0 && l.start == offset
	return Loss{Name: p.name, Offset: offset, Epoch: b.epoch, Unclean: unclean, Wiped: wiped, Empty: empty, At: b.at}, true
}

// ownFrom returns the offset from which the new leader b appended its records itself instead of fetching them.
// This is b.offset, or less if the same node also began to lead in an epoch between p.checkedEpoch and
// b.epoch. The node's log may diverge from the committed log there. Comparing the logs can miss that, because
// the records of the earlier epoch may have moved from the node's disk to the object store.
func (p *replicated) ownFrom(b leaderStart) int64 {
	from := b.offset
	for epoch, t := range p.began { //order: the least
		if t.node == b.node && p.checkedEpoch < epoch && epoch < b.epoch {
			from = min(from, t.offset)
		}
	}
	return from
}

// lostRecords returns the number of replicas that lost records in a crash.
func (p *replicated) lostRecords() (n int) {
	for _, c := range p.lossy {
		if c.lost {
			n++
		}
	}
	return n
}

// checkReplaced checks I4 for a new leader b whose log is empty because its disk was replaced. Such a replica
// must not be elected while another replica still has records that were committed before the replacement. That
// holds even if the topic allows unclean elections.
func (r *Replicas) checkReplaced(p *replicated, m *Partition, b leaderStart, unclean bool) {
	if b.offset > 0 || p.log(b.node).misses == 0 {
		return
	}
	for _, id := range m.Replicas {
		l := p.log(id)
		if id != b.node && len(l.entries) > 0 && l.entries[0].Base < min(p.log(b.node).misses, p.reported, p.matchingEnd(id)) {
			if unclean && p.log(b.node).unnoticed && r.v.Excuse(checker.Leaderships, checker.UncleanElection) {
				return
			}
			if p.forced > 0 && r.v.Excuse(checker.Leaderships, checker.UncleanElection) {
				p.forced--
				return
			}
			r.v.Failf(checker.AckedRecordsStay, p.name, "node %d leads in epoch %d with the empty log of a replaced disk, but node %d has committed records",
				b.node, b.epoch, id)
		}
	}
}

// Forced records an operator's request for an unclean election of a partition.
func (r *Replicas) Forced(name string) {
	r.everForced[name] = true
	if p := r.parts[name]; p != nil {
		p.forced++
	}
}

// LedIn returns the node that led a partition in an epoch, or -1.
func (r *Replicas) LedIn(name string, epoch int32) int32 {
	if p := r.parts[name]; p != nil {
		if t, ok := p.began[epoch]; ok {
			return t.node
		}
	}
	return -1
}

// Leader returns the node that started the partition's newest leader epoch, or -1.
func (r *Replicas) Leader(name string) int32 {
	newest := int32(-1)
	leader := int32(-1)
	if p := r.parts[name]; p != nil {
		for epoch, t := range p.began { //order: the largest
			if epoch > newest {
				newest = epoch
				leader = t.node
			}
		}
	}
	return leader
}

// ReplacedAt returns the event number at which another node first led the named partition in a later epoch than
// the given one. It returns 0 if none has.
func (r *Replicas) ReplacedAt(name string, node, after int32) (at uint64) {
	p := r.parts[name]
	if p == nil {
		return 0
	}
	for epoch, t := range p.began { //order: the earliest
		if t.node != node && epoch > after && (at == 0 || t.at < at) {
			at = t.at
		}
	}
	return at
}

// term records which node led one leader epoch and when it began, as passed to [Replicas.Began].
type term struct {
	node   int32
	at     uint64
	offset int64 // the epoch's start offset
}

// LedBefore returns the newest epoch in which the node began to lead the named partition before the given
// event number (see [Replicas.Began]). It returns -1 if there is none.
func (r *Replicas) LedBefore(name string, id ID, node int32, at uint64) int32 {
	newest := int32(-1)
	if p := r.parts[name]; p != nil && p.id == id {
		for epoch, t := range p.began { //order: the largest
			if t.node == node && t.at < at {
				newest = max(newest, epoch)
			}
		}
	}
	return newest
}

// Reelected reports whether the node has led the named partition in an epoch that is later than the given
// epoch, and that starts at or below the given offset.
func (r *Replicas) Reelected(name string, node, after int32, offset int64) bool {
	if p := r.parts[name]; p != nil {
		for epoch, t := range p.began { //order: any of them
			if epoch > after && t.node == node && t.offset <= offset {
				return true
			}
		}
	}
	return false
}

// Led reports whether, before the given event number (see [Replicas.Began]), the node began to lead the named
// partition in the given epoch or a later one.
func (r *Replicas) Led(name string, node, from int32, at uint64) bool {
	p := r.parts[name]
	if p == nil {
		return false
	}
	for epoch, t := range p.began { //order: any of them
		if epoch >= from && t.node == node && t.at < at {
			return true
		}
	}
	return false
}
