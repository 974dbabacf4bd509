package group

import "github.com/twmb/franz-go/pkg/kmsg"

// canRebalance reports whether a new rebalance can start. It returns false only while a rebalance is already
// in its join phase.
func (g *group) canRebalance() bool { return g.state != PreparingRebalance }

// rebalance starts a rebalance, or tries to complete the join phase of the current one.
func (s *Shard) rebalance(g *group) {
	if g.canRebalance() {
		s.prepareRebalance(g)
		return
	}
	s.tryComplete(g)
}

// tryComplete ends the join phase if all members have joined. The first rebalance of an empty group always
// waits for its initial delay.
func (s *Shard) tryComplete(g *group) {
	if g.state == PreparingRebalance && !g.initial && g.allJoined() {
		s.completeJoin(g)
	}
}

func (s *Shard) prepareRebalance(g *group) {
	if g.state == CompletingRebalance {
		for _, m := range g.members {
			m.assignment = nil
			if s.respondToSync(m, syncError(m.sync.version, codeRebalanceInProgress)) {
				s.touch(g, m) // restart the session timer, because time spent waiting for the coordinator must not count against it
			}
		}
	}
	s.cancelSync(g)
	g.initial = g.state == Empty
	g.state = PreparingRebalance
	if g.initial {
		g.newMember = false
		g.delayMs = s.cfg.InitialRebalanceDelayMs
		g.remainingMs = max(g.rebalanceMs()-g.delayMs, 0)
		s.setJoin(g, g.delayMs)
		return
	}
	if g.allJoined() {
		s.completeJoin(g)
		return
	}
	s.setJoin(g, g.rebalanceMs())
}

// expireJoin handles the end of the initial delay or of the rebalance timeout.
func (s *Shard) expireJoin(g *group) {
	if g.state != PreparingRebalance {
		return
	}
	if g.initial && g.newMember && g.remainingMs != 0 {
		g.newMember = false
		delay := min(s.cfg.InitialRebalanceDelayMs, g.remainingMs)
		g.remainingMs = max(g.remainingMs-g.delayMs, 0)
		g.delayMs = delay
		s.setJoin(g, delay)
		return
	}
	s.completeJoin(g)
}

// completeJoin forms the next generation from the members that have joined. Static members that have not
// joined stay until their sessions expire.
func (s *Shard) completeJoin(g *group) {
	s.cancelJoin(g)
	for _, m := range append([]*member(nil), g.members...) {
		if m.instance == nil && !m.join.parked {
			s.cancelSession(g, m.id)
			g.remove(m.id)
			s.emit(MemberRemoved{g.id, m.id, "did not rejoin in time"})
		}
	}
	if len(g.members) == 0 {
		s.becomeEmpty(g)
		return
	}
	if !g.electJoined() {
		s.setJoin(g, g.rebalanceMs())
		return
	}
	proto := g.vote()
	none := func(*member) []byte { return []byte{} }
	previous := make([][]byte, len(g.members))
	for i, m := range g.members {
		previous[i] = m.assignment
	}
	s.propose(stage{
		records: []Record{g.metadataRecord(g.generation+1, &proto, -1, none)},
		group:   g.id,
		applied: func() {
			// The record has no assignments. As in Kafka, DescribeGroups shows the previous ones until the leader syncs.
			for i, m := range g.members {
				m.assignment = previous[i]
			}
			s.joined(g)
		},
	})
}

func (s *Shard) becomeEmpty(g *group) {
	none := func(*member) []byte { return []byte{} }
	s.propose(stage{
		records: []Record{g.metadataRecord(g.generation+1, nil, s.stateTimestamp(), none)},
		group:   g.id,
		applied: func() {
			s.cancelSync(g)
			s.emit(Rebalanced{g.id, g.generation, 0, ""})
		},
	})
}

// joined sends the JoinGroup responses once the new generation has been written.
func (s *Shard) joined(g *group) {
	s.cancelSync(g)
	for _, m := range g.members {
		s.respondToJoin(m, g.joinResponse(m, m.join.version))
		m.isNew = false
		s.touch(g, m)
		g.pendingSync[m.id] = struct{}{}
	}
	s.setSync(g)
	s.emit(Rebalanced{g.id, g.generation, len(g.members), str(g.protocol)})
}

// stateTimestamp returns the wall time for a state timestamp, in milliseconds. It is never negative, because -1 means
// no timestamp.
func (s *Shard) stateTimestamp() int64 { return max(s.now.UnixMs, 0) }

// respondToJoin responds to the member's parked JoinGroup, if it has one.
func (s *Shard) respondToJoin(m *member, resp *kmsg.JoinGroupResponse) {
	if m.join.parked {
		s.reply(m.join.ticket, resp)
		m.join = waiter{}
	}
}

// respondToSync responds to the member's parked SyncGroup, and reports whether it had one.
func (s *Shard) respondToSync(m *member, resp *kmsg.SyncGroupResponse) bool {
	if !m.sync.parked {
		return false
	}
	s.reply(m.sync.ticket, resp)
	m.sync = waiter{}
	return true
}

// expireSync removes the members that joined the rebalance but did not send SyncGroup in time.
func (s *Shard) expireSync(g *group) {
	if (g.state != CompletingRebalance && g.state != Stable) || len(g.pendingSync) == 0 {
		return
	}
	for _, id := range sortedKeys(g.pendingSync) {
		if m := g.byID[id]; m != nil {
			s.respondToJoin(m, joinError(m.join.version, "", codeUnknownMember))
		}
		s.cancelSession(g, id)
		g.remove(id)
		s.emit(MemberRemoved{g.id, id, "did not sync in time"})
	}
	s.prepareRebalance(g)
}

// expireSession removes a member whose session has expired, or a pending member that did not rejoin with its
// new id.
func (s *Shard) expireSession(g *group, id string) {
	if at, ok := g.pendingJoin[id]; ok {
		if at > s.now.Mono {
			return
		}
		g.remove(id)
		s.emit(MemberRemoved{g.id, id, "did not join with its new id in time"})
		if g.state == PreparingRebalance && g.allJoined() {
			s.completeJoin(g)
		}
		s.dropUnused(g)
		return
	}
	m := g.byID[id]
	if m == nil || m.sessionAt > s.now.Mono || m.alive() {
		return
	}
	s.emit(MemberRemoved{g.id, id, "session timed out"})
	s.respondToJoin(m, joinError(m.join.version, "", codeUnknownMember))
	s.respondToSync(m, syncError(m.sync.version, codeUnknownMember))
	g.remove(id)
	switch {
	case g.state == Stable || g.state == CompletingRebalance:
		s.prepareRebalance(g)
	case g.state == PreparingRebalance && g.allJoined():
		s.completeJoin(g)
	}
}
