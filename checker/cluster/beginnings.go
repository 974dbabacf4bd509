package cluster

import (
	"slices"

	"seedlog/checker"
)

// Loss is what a new leader does not have.
type Loss struct {
	Name   string
	Offset int64
	Epoch  int32
	// Unclean: the leader, or one before it whose beginning was not judged, was no member, and the
	// topic allows that.
	Unclean bool
	// Wiped: the leader's disk was replaced, or in an unclean recovery that of a replica which had more.
	Wiped bool
	// Empty: the leader's log begins at Offset, with nothing: it knows of no producer either.
	Empty bool
	// At is when the leader began, as [Replicas.Began] was told.
	At uint64
	// Superseded means that the loss affects only what leaders before Epoch reported: one of them
	// began to lead after an unclean election had already replaced it. The committed log is
	// unchanged, and At is zero.
	Superseded bool
}

// beginning is that of a leadership.
type beginning struct {
	node, epoch int32
	offset      int64
	leaves      int64 // the log of the leader before
	told        int64 // by then
	at          uint64
}

// Began takes the beginning of a leadership at an offset: one leader an epoch (I9). What the
// leader does not have is judged when the committed metadata has come as far as the leader's:
// what a look finds on the disks may lag behind. A leader whose epoch is already over
// does not change the committed log; see [Replicas.supersededLosses].
func (r *Replicas) Began(node int32, name string, epoch int32, offset int64, at uint64) {
	p := r.parts[name]
	if p == nil {
		return
	}
	if other, ok := p.began[epoch]; ok && other.node != node {
		r.v.Failf(checker.OneLeaderPerEpoch, name, "nodes %d and %d both lead in epoch %d", other.node, node, epoch)
	} else if !ok {
		p.began[epoch] = term{node, at, p.log(node).anew, offset}
	}
	m := r.State.Find(p.id, index(name))
	switch {
	case m == nil:
		return
	case m.LeaderEpoch > epoch:
		r.leads(m, node, epoch)
		p.superseded = append(p.superseded, p.lineageOf(node, epoch, offset))
		return
	}
	p.extend(m)
	p.unjudged = append(p.unjudged, beginning{node, epoch, offset, p.succeeds(node, epoch, offset), p.told, at})
}

// leads is I9 for who begins to lead: it is whom the metadata names, which may be nobody.
func (r *Replicas) leads(m *Partition, node, epoch int32) {
	if leader, ok := m.leaders[epoch]; ok && leader != node {
		r.v.Failf(checker.OneLeaderPerEpoch, m.Name(), "node %d leads in epoch %d, but the metadata names node %d as its leader", node, epoch, leader)
	}
}

// Losses judges the beginnings that the metadata has come to, and returns what was lost
// lawfully. A leader that begins below what was told to be committed lost it (I4), unless that
// is lawful:
//
//   - the topic allows unclean elections, and the leader was not a member before, or one was not
//     that was elected since the last beginning that was judged;
//   - or the leader itself crashed and lost it, and either as many replicas crashed since they
//     were last in the ISR as min.insync.replicas asks for, or there are no eligible leader
//     replicas to keep the last member out of the ISR, or were none as the others left;
//   - or the leader was elected by an unclean recovery, and that many replicas did lose records.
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
			r.leads(m, b.node, b.epoch)
			if loss, lost := r.lost(p, m, b); lost {
				losses = append(losses, loss)
			}
		}
		if m != nil {
			losses = append(losses, r.supersededLosses(p, m)...)
		}
	}
	return losses
}

// supersededLosses judges leaders that began after their epoch had ended, once a later leader is
// known. Such a leader still acknowledges records if it is alone in its ISR. Only an unclean
// election can have replaced it then, and that election discards its log from the offset at which
// the two logs diverge.
func (r *Replicas) supersededLosses(p *replicated, m *Partition) (losses []Loss) {
	p.superseded = slices.DeleteFunc(p.superseded, func(lineage []origin) bool {
		epoch := lineage[len(lineage)-1].epoch
		if p.leads <= epoch {
			return false
		}
		if r.State.Unclean(m.Topic) && m.strangers(epoch, p.leads) {
			offset := leaves(lineage, p.lineage, noOffset)
			losses = append(losses, Loss{Name: p.name, Offset: offset, Epoch: epoch + 1, Unclean: true, Superseded: true})
		}
		return true
	})
	return losses
}

// lost judges a beginning.
func (r *Replicas) lost(p *replicated, m *Partition, b beginning) (loss Loss, lost bool) {
	unclean := r.State.Unclean(m.Topic) && m.strangers(p.leads, b.epoch)
	lawful := p.crashed(b.node) && len(p.lossy) >= r.State.lossNeeds(m)
	recovered := m.strangers(p.leads, b.epoch)
	if recovered {
		lawful = p.lostRecords() >= r.State.lossNeeds(m)
	}
	own := p.ownFrom(b)
	p.leads = max(p.leads, b.epoch)
	r.v.Count(checker.Leaderships, 1)
	r.checkReplaced(p, m, b, unclean)
	offset := min(b.offset, p.agrees(b.node))
	if unclean || recovered && lawful {
		// A leader from outside the ISR may have other records at offsets that its predecessor committed.
		offset = min(offset, b.leaves)
	}
	if unclean || lawful {
		offset = min(offset, own)
	}
	if offset >= b.told && !lawful && !unclean {
		return loss, false
	}
	offset = min(offset, p.log(b.node).end())
	switch {
	case (unclean || lawful) && offset >= b.told: // of what is gone some may have been told to nobody yet
	case unclean:
		r.v.Excuse(checker.Leaderships, checker.UncleanElection)
	case lawful:
		r.v.Excuse(checker.Leaderships, checker.TooManyCrashes)
	default:
		r.v.Failf(checker.AckedRecordsStay, p.name, "node %d becomes the leader of epoch %d at offset %d, below the offset %d that clients saw as committed (min.insync.replicas %d, at most %d in the ISR and ELR, crashed: %s)",
			b.node, b.epoch, offset, b.told, r.State.MinISR(m), m.kept, p.crashes())
	}
	p.told, p.cuts = min(p.told, offset), p.cuts+1
	p.committed = p.committed[:position(p.committed, offset)]
	for i := range p.logs {
		p.logs[i].checked = min(p.logs[i].checked, offset)
	}
	wiped := slices.ContainsFunc(p.lossy, func(c crash) bool { return c.wiped && (c.node == b.node || recovered) })
	l := p.log(b.node)
	empty := l.there && len(l.entries) == 0 && l.start == offset
	return Loss{Name: p.name, Offset: offset, Epoch: b.epoch, Unclean: unclean, Wiped: wiped, Empty: empty, At: b.at}, true
}

// ownFrom returns the offset from which a new leader's log has only its own records. That is below its
// log end if it has just led in a superseded epoch. Those records may be in the object store by now.
func (p *replicated) ownFrom(b beginning) int64 {
	from := b.offset
	for epoch, t := range p.began { //order: the least
		if t.node == b.node && p.leads < epoch && epoch < b.epoch {
			from = min(from, t.offset)
		}
	}
	return from
}

// lostRecords counts the replicas that a crash took records from.
func (p *replicated) lostRecords() (n int) {
	for _, c := range p.lossy {
		if c.lost {
			n++
		}
	}
	return n
}

// checkReplaced is I4 for a leader whose disk was replaced and that has fetched nothing since. No
// other replica may hold records that were committed by then, whatever the topic's settings.
func (r *Replicas) checkReplaced(p *replicated, m *Partition, b beginning, unclean bool) {
	if b.offset > 0 || p.log(b.node).misses == 0 {
		return
	}
	for _, id := range m.Replicas {
		l := p.log(id)
		if id != b.node && len(l.entries) > 0 && l.entries[0].Base < min(p.log(b.node).misses, p.told, p.agrees(id)) {
			if unclean && p.log(b.node).unnoticed && r.v.Excuse(checker.Leaderships, checker.LostFolder) {
				return
			}
			if p.forced > 0 && r.v.Excuse(checker.Leaderships, checker.ForcedElection) {
				p.forced--
				return
			}
			r.v.Failf(checker.AckedRecordsStay, p.name, "node %d leads in epoch %d with the empty log of a replaced disk, but node %d has committed records", b.node, b.epoch, id)
		}
	}
}

// Forced notes that an operator asks for an unclean election of a partition.
func (r *Replicas) Forced(name string) {
	if p := r.parts[name]; p != nil {
		p.forced++
	}
}

// LedIn is who has led a partition in an epoch, or -1.
func (r *Replicas) LedIn(name string, epoch int32) int32 {
	if p := r.parts[name]; p != nil {
		if t, ok := p.began[epoch]; ok {
			return t.node
		}
	}
	return -1
}

// Leader is who began the newest epoch of a partition, or -1.
func (r *Replicas) Leader(name string) int32 {
	newest, leader := int32(-1), int32(-1)
	if p := r.parts[name]; p != nil {
		for epoch, t := range p.began { //order: the largest
			if epoch > newest {
				newest, leader = epoch, t.node
			}
		}
	}
	return leader
}

// term is who leads in an epoch, and since when, as [Replicas.Began] was told.
type term struct {
	node   int32
	at     uint64
	anew   int64 // where its log had begun with nothing
	offset int64 // the first of the epoch
}

// Anew notes that a replica's log has nothing, and no producer, and goes on at an offset: a
// follower without anything that its leader still has begins at the leader's log start, and one
// that a power loss left nothing at its own. What others have below, it does not know.
func (r *Replicas) Anew(node int32, name string, at int64) {
	if p := r.parts[name]; p != nil {
		p.log(node).anew = at
	}
}

// LedAnew are the leaders' epochs of a partition in which the leader's log had begun anew above
// offset 0, and where.
func (r *Replicas) LedAnew(name string) map[int32]int64 {
	led := make(map[int32]int64)
	if p := r.parts[name]; p != nil {
		for epoch, t := range p.began { //order: a map is made of it
			if t.anew > 0 {
				led[epoch] = t.anew
			}
		}
	}
	return led
}

// LedBefore is the newest epoch of a partition in which a node had begun to lead before at, or -1.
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

// Reelected reports whether a node has begun a leader epoch after the given one, at or below an offset.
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

// Led reports whether a node had begun to lead a partition in some epoch from one on before at.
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
