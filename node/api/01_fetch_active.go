package api

import (
	"cmp"
	"slices"

	"seedlog/clock"
	"seedlog/node/meta"
	"seedlog/node/replica"
)

// sessionPart is one partition of a session. It holds the client's fetch parameters and the offsets last sent
// to it.
type sessionPart struct {
	session      *fetchSession
	key          sessionKey
	asked        fetchPart // without the topic name, which would point into a request frame
	hw, logStart int64
	at           int    // index in session.parts, -1 once the client has removed it
	turn         uint64 // partitions are read in ascending order of this number
	subscription replica.Subscription

	// Under session.mu.
	marked, active bool
	last           lastRead
	counted        int64 // bytes already subtracted from session.need
}

// sessionView holds the parameters of a request that affect the result of every partition.
type sessionView struct {
	replicaID       int32
	replicaEpoch    int64
	staleReplica    bool
	anyReplica      bool
	readCommitted   bool
	otherRack       bool
	principal, host string
	acls            *meta.ACLs
}

func (op *fetchOp) view() sessionView {
	return sessionView{
		op.replicaID, op.replicaEpoch, op.staleReplica(), op.anyReplica(), op.readCommitted, op.otherRack(),
		op.caller.Principal, op.caller.Host, op.caller.ACLs,
	}
}

// Changed implements replica.Subscriber. Between requests one mark is enough, so an abandoned
// session costs a partition nothing after its first change.
func (p *sessionPart) Changed() (keep bool) {
	s := p.session
	s.mu.Lock()
	s.mark(p)
	wake := s.need > 0 && s.count(p)
	keep = s.serving
	s.mu.Unlock()
	if wake {
		s.woken.Raise()
	}
	return keep
}

// mark queues a partition for the next read. While the partition was idle, its leader did not see the
// follower's requests, so mark reports when the follower was last caught up. mu must be held.
func (s *fetchSession) mark(p *sessionPart) {
	if p.marked {
		return
	}
	p.marked = true
	s.marked = append(s.marked, p)
	if !p.active && p.last.part != nil && s.view.replicaID >= 0 {
		p.last.part.FollowerCaughtUp(p.last.epoch, s.view.replicaID, s.readAt)
	}
}

// count subtracts a partition's newly readable bytes from those that the waiting request needs. It reports
// whether the wait is over. mu must be held.
func (s *fetchSession) count(p *sessionPart) bool {
	gained, now := p.last.gained()
	s.need -= gained - p.counted
	p.counted = gained
	if now {
		s.need = 0
	}
	return s.need <= 0
}

// update applies the partitions that a request adds, changes and removes.
func (s *fetchSession) update(q *fetchRequest) {
	topic := "" // the last name that was copied: partitions of a topic share it
	s.mu.Lock()
	for i := range q.parts {
		p := &q.parts[i]
		part := s.find(&p.fetchKey)
		if part == nil {
			if topic != unsafeText(p.name) {
				topic = string(p.name)
			}
			part = s.add(sessionKey{topic, p.id, p.index})
		}
		if part.asked.currentEpoch != p.currentEpoch {
			part.hw = -1 // resend it: a follower discards responses to requests of an earlier leader epoch
		}
		part.asked = *p
		part.asked.name = nil
		s.mark(part)
	}
	s.mu.Unlock()
	for i := range q.forgotten {
		if part := s.find(&q.forgotten[i]); part != nil {
			s.remove(part)
		}
	}
}

func (s *fetchSession) find(k *fetchKey) *sessionPart {
	return s.index[sessionKey{unsafeText(k.name), k.id, k.index}]
}

func (s *fetchSession) add(key sessionKey) *sessionPart {
	p := &sessionPart{session: s, key: key, hw: -1, logStart: -1, at: len(s.parts)}
	s.moveToEnd(p)
	s.index[key] = p
	s.parts = append(s.parts, p)
	return p
}

// moveToEnd lets all other partitions be read before p.
func (s *fetchSession) moveToEnd(p *sessionPart) {
	s.turns++
	p.turn = s.turns
}

func (s *fetchSession) remove(p *sessionPart) {
	p.subscription.Cancel()
	s.mu.Lock()
	s.mark(p) // reports a follower's idle time to the leader; activate then drops p
	s.mu.Unlock()
	last := len(s.parts) - 1
	moved := s.parts[last]
	s.parts[p.at], moved.at = moved, p.at
	s.parts[last], p.at = nil, -1
	s.parts = s.parts[:last]
	delete(s.index, p.key)
}

// close removes every partition of a session that has ended.
func (s *fetchSession) close() {
	for len(s.parts) > 0 {
		s.remove(s.parts[len(s.parts)-1])
	}
}

// activate returns the partitions that a request must read now, in order.
func (s *fetchSession) activate(view sessionView, now clock.Instant) []*sessionPart {
	s.mu.Lock()
	if view != s.view {
		for _, p := range s.parts {
			s.mark(p)
		}
	}
	for _, p := range s.marked {
		if !p.active {
			s.active = append(s.active, p)
		}
		p.marked, p.active, p.counted = false, true, 0
	}
	clear(s.marked)
	s.marked = s.marked[:0]
	s.view, s.readAt, s.serving, s.need = view, now, true, 0
	s.mu.Unlock()
	s.active = slices.DeleteFunc(s.active, func(p *sessionPart) bool { return p.at < 0 })
	slices.SortFunc(s.active, func(a, b *sessionPart) int { return cmp.Compare(a.turn, b.turn) })
	return s.active
}

// expect arranges for woken to be raised once need more bytes are readable than at the targets' last read. It
// reports whether the wait is already over.
func (s *fetchSession) expect(targets []fetchTarget, need int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range targets {
		targets[i].memo.last = targets[i].lastRead
	}
	s.need = need
	return s.evicted || slices.ContainsFunc(s.marked, s.count)
}

// finish ends a request: its idle targets leave the active list.
func (s *fetchSession) finish(targets []fetchTarget) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range targets {
		target := &targets[i]
		target.memo.last, target.memo.active = target.lastRead, !target.idle
	}
	s.active = slices.DeleteFunc(s.active, func(p *sessionPart) bool { return !p.active })
	s.serving, s.need = false, 0
}

// idle reports whether reading the target again is pointless until its partition changes.
func (op *fetchOp) idle(target *fetchTarget, result *fetchResult) bool {
	switch {
	case result.code != 0, result.diverges, result.elsewhere, target.asked.offset < target.end:
		return false
	case op.fromReplica():
		// Joining the ISR and advancing the high watermark also depend on time and on other brokers.
		return result.hw >= target.end && target.part.InSync(op.replicaID)
	}
	return !target.leads || !op.otherRack() // a closer replica may catch up
}
