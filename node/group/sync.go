package group

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func syncError(version int16, code int16) *kmsg.SyncGroupResponse {
	r := kmsg.NewPtrSyncGroupResponse()
	r.Version = version
	r.ErrorCode = code
	r.MemberAssignment = []byte{}
	return r
}

func (g *group) syncResponse(m *member, version int16) *kmsg.SyncGroupResponse {
	r := kmsg.NewPtrSyncGroupResponse()
	protocolType := g.protocolType
	r.Version = version
	r.ProtocolType = &protocolType
	r.Protocol = g.protocol
	r.MemberAssignment = clone(m.assignment)
	return r
}

// sync handles a SyncGroup. It stores the assignment that the leader sends, and responds to each member with
// its part. See [Shard.rebalance] for the overview.
func (s *Shard) sync(c Sync) {
	req := c.Req
	fail := func(code int16) { s.reply(c.Ticket, syncError(req.Version, code)) }
	if req.Group == "" {
		fail(codeInvalidGroupID)
		return
	}
	if req.Version >= 5 && (req.ProtocolType == nil || req.Protocol == nil) {
		fail(codeInconsistent)
		return
	}

	if cg := s.consumerGroup(req.Group); cg != nil {
		s.syncConsumerGroup(cg, c)
		return
	}

	g := s.groups[req.Group]
	if g == nil || g.state == Empty {
		fail(codeUnknownMember)
		return
	}
	if code := g.checkSync(req); code != codeNone {
		fail(code)
		return
	}
	if !s.assignmentHasRoom(g, req) {
		fail(kerr.GroupMaxSizeReached.Code)
		return
	}

	m := g.byID[req.MemberID]
	switch g.state {
	case PreparingRebalance:
		fail(codeRebalanceInProgress)
	case CompletingRebalance:
		// The member's earlier SyncGroup, if any, would never get a response once this one has taken its place. The
		// leader's request is parked too, so that it gets its response only after the assignment is written.
		s.respondToSync(m, syncError(m.sync.version, codeRebalanceInProgress))
		m.sync = waiter{c.Ticket, req.Version, true}
		s.synced(g, m.id)
		if g.isLeader(m.id) {
			s.assign(g, req)
		}
	default:
		s.synced(g, m.id)
		s.touch(g, m)
		s.reply(c.Ticket, g.syncResponse(m, req.Version))
	}
}

func (g *group) checkSync(req *kmsg.SyncGroupRequest) int16 {
	differ := func(a *string, b string) bool { return a != nil && b != "" && *a != b }
	if code := g.check(req.MemberID, req.InstanceID); code != codeNone {
		return code
	}

	switch {
	case req.Generation != g.generation:
		// A former leader's delayed request would otherwise install an assignment that was made for other members.
		return codeIllegalGeneration
	case g.state == PreparingRebalance && g.stateAtMs < 0:
		return codeRebalanceInProgress // checked first, since a downgrade from a consumer group may have changed the protocol after the member joined
	case differ(req.ProtocolType, g.protocolType) || differ(req.Protocol, str(g.protocol)):
		return codeInconsistent
	}
	return codeNone
}

// synced records that a member has sent its SyncGroup.
func (s *Shard) synced(g *group, id string) {
	delete(g.pendingSync, id)
	if len(g.pendingSync) == 0 {
		s.cancelSync(g)
	}
}

// assign writes the group leader's assignment to the log. A member that the leader leaves out gets an empty
// assignment.
func (s *Shard) assign(g *group, req *kmsg.SyncGroupRequest) {
	to := map[string][]byte{}
	for _, a := range req.GroupAssignment {
		to[a.MemberID] = a.MemberAssignment
	}

	s.propose(stage{
		records: []Record{g.metadataRecord(g.generation, g.protocol, s.stateTimestamp(), func(m *member) []byte { return to[m.id] })},
		group:   g.id,
		applied: func() {
			for _, m := range g.members {
				if s.respondToSync(m, g.syncResponse(m, m.sync.version)) {
					s.touch(g, m)
				}
			}
			s.emit(Stabilized{g.id, g.generation, len(g.members)})
			s.fx.Counts.Rebalanced = typeClassic
		},
	})
}

// heartbeat renews a member's session and notifies the member of a rebalance.
func (s *Shard) heartbeat(c Heartbeat) {
	req := c.Req
	if cg := s.consumerGroup(req.Group); cg != nil {
		s.heartbeatConsumerGroup(cg, c)
		return
	}
	r := kmsg.NewPtrHeartbeatResponse()
	r.Version = req.Version
	r.ErrorCode = s.checkHeartbeat(req)
	s.reply(c.Ticket, r)
}

func (s *Shard) checkHeartbeat(req *kmsg.HeartbeatRequest) int16 {
	if req.Group == "" {
		return codeInvalidGroupID
	}
	g := s.groups[req.Group]
	if g == nil {
		return codeUnknownMember
	}
	if code := g.check(req.MemberID, req.InstanceID); code != codeNone {
		return code
	}

	// A member of an older generation must learn that it is behind. It may be reading partitions that have new owners.
	if req.Generation != g.generation {
		return codeIllegalGeneration
	}

	// The session is renewed during a rebalance too, because a member may need longer than its session timeout to
	// finish its work and rejoin.
	s.touch(g, g.byID[req.MemberID])

	// The coordinator cannot call a member, so this error is how the member learns that it must rejoin.
	if g.state == PreparingRebalance {
		return codeRebalanceInProgress
	}
	return codeNone
}
