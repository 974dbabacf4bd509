package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The Kafka error codes of the classic protocol. A test compares them with kerr.
const (
	codeNone                int16 = 0
	codeIllegalGeneration   int16 = 22
	codeInconsistent        int16 = 23
	codeInvalidGroupID      int16 = 24
	codeUnknownMember       int16 = 25
	codeRebalanceInProgress int16 = 27
	codeFencedInstance      int16 = 82
)

// The versions of JoinGroup that changed the response.
const (
	versionMemberIDRequired = 4
	versionSkipAssignment   = 9
)

func joinError(version int16, memberID string, code int16) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	none := ""
	r.Version = version
	r.ErrorCode = code
	r.MemberID = memberID
	r.Generation = -1
	r.Protocol = &none
	return r
}

// joinResponse returns a member's JoinGroup response for the current generation. Only the leader's response
// includes the member list.
func (g *group) joinResponse(m *member, version int16) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	protocolType := g.protocolType
	r.Version = version
	r.Generation = g.generation
	r.MemberID = m.id
	r.LeaderID = g.leader
	r.ProtocolType = &protocolType
	r.Protocol = g.protocol
	if g.isLeader(m.id) {
		r.Members = g.joinMembers()
	}
	return r
}

func (g *group) joinMembers() []kmsg.JoinGroupResponseMember {
	var ms []kmsg.JoinGroupResponseMember
	for _, m := range g.members {
		jm := kmsg.NewJoinGroupResponseMember()
		jm.MemberID = m.id
		jm.InstanceID = m.instance
		// The leader decodes every subscription with the group's protocol, which need not be this member's favorite.
		jm.ProtocolMetadata = m.metadata(str(g.protocol))
		ms = append(ms, jm)
	}
	return ms
}

// protocols copies the protocols of a request, without repeated names.
func protocols(req *kmsg.JoinGroupRequest) []protocol {
	ps := make([]protocol, 0, len(req.Protocols))
	seen := map[string]bool{}
	for _, p := range req.Protocols {
		if !seen[p.Name] {
			seen[p.Name] = true
			ps = append(ps, protocol{p.Name, clone(p.Metadata)})
		}
	}
	return ps
}

// join handles a JoinGroup. See [Shard.rebalance] for the overview.
func (s *Shard) join(c Join) {
	req := c.Req
	fail := func(memberID string, code int16) { s.reply(c.Ticket, joinError(req.Version, memberID, code)) }
	switch {
	case req.Group == "":
		fail(req.MemberID, codeInvalidGroupID)
		return
	case req.SessionTimeoutMillis < s.cfg.MinSessionTimeoutMs || req.SessionTimeoutMillis > s.cfg.MaxSessionTimeoutMs:
		fail(req.MemberID, kerr.InvalidSessionTimeout.Code)
		return
	case s.groups[req.Group] == nil && req.MemberID != "":
		fail(req.MemberID, codeUnknownMember)
		return
	case s.groups[req.Group].hosted() != nil:
		s.joinHosted(s.groups[req.Group], c)
		return
	}

	g := s.group(req.Group)
	ps := protocols(req)
	switch {
	case !s.accepts(g, req.MemberID):
		s.evict(g, req.MemberID)
		fail("", kerr.GroupMaxSizeReached.Code)
	case !g.supports(req.ProtocolType, ps):
		g.kept = g.kept || (g.unused() && s.hasRoom(g.id, groupBytes, true)) // Kafka creates the group before it checks the protocols
		fail(req.MemberID, codeInconsistent)
	case !s.joinHasRoom(g, c, ps):
		fail(req.MemberID, kerr.GroupMaxSizeReached.Code)
	case req.MemberID == "":
		s.joinNew(g, c, ps)
	default:
		s.joinKnown(g, c, ps)
	}

	if s.staged == nil {
		s.dropUnused(g)
	}
}

// accepts reports whether the member can join within Config.MaxSize: either the group has room, or the member
// is already counted in its size.
func (s *Shard) accepts(g *group, memberID string) bool {
	m := g.byID[memberID]
	switch g.state {
	case PreparingRebalance:
		return (m != nil && m.join.parked) || g.awaitingJoin() < int(s.cfg.MaxSize)
	case CompletingRebalance, Stable:
		return m != nil || len(g.members) < int(s.cfg.MaxSize)
	default:
		return true
	}
}

func (s *Shard) evict(g *group, id string) {
	if g.byID[id] != nil || g.pending(id) {
		s.cancelSession(g, id)
		g.remove(id)
		s.emit(MemberRemoved{g.id, id, "the group is full"})
	}
}

// joinNew assigns an id to a new member. A static member joins at once. From version 4, a dynamic member must
// rejoin with its id, so that a client that gives up waiting leaves no member behind (KIP-394).
func (s *Shard) joinNew(g *group, c Join, ps []protocol) {
	req := c.Req
	id := s.newMemberID(g, c.ClientID, req.InstanceID)

	if req.InstanceID != nil {
		if old, ok := g.static[*req.InstanceID]; ok {
			s.replaceStatic(g, c, ps, old, id)
			return
		}
		s.addMember(g, c, ps, id)
		return
	}

	if req.Version >= versionMemberIDRequired {
		g.longestPending = max(g.longestPending, len(id))
		g.pendingJoin[id] = s.after(int64(req.SessionTimeoutMillis))
		s.setTimer(TimerKey{TimerSession, g.id, id}, g.pendingJoin[id])
		s.reply(c.Ticket, joinError(req.Version, id, kerr.MemberIDRequired.Code))
		return
	}

	s.addMember(g, c, ps, id)
}

func (s *Shard) addMember(g *group, c Join, ps []protocol, id string) {
	m := &member{id: id, clientID: c.ClientID, clientHost: c.ClientHost, isNew: true}
	if c.Req.InstanceID != nil {
		instance := *c.Req.InstanceID
		m.instance = &instance
	}
	m.protocols = ps

	if g.state == PreparingRebalance && g.initial {
		g.newMember = true
	}

	// The JoinGroup must be parked before the call of rebalance, which would otherwise count the new member as missing.
	g.add(m, c.Req.ProtocolType)
	s.park(g, m, c, ps)
	s.touchFor(g, m, s.cfg.NewMemberJoinTimeoutMs)
	s.rebalance(g)
}

// park updates a member's protocols and timeouts, and holds its JoinGroup until the next generation is formed.
// If an earlier JoinGroup of the member is still held, park fails that one, which would otherwise never get a
// response.
func (s *Shard) park(g *group, m *member, c Join, ps []protocol) {
	s.respondToJoin(m, joinError(m.join.version, m.id, codeRebalanceInProgress))

	g.count(m, -1)
	m.protocols = ps
	g.count(m, 1)

	m.sessionMs = c.Req.SessionTimeoutMillis
	m.rebalanceMs = c.Req.RebalanceTimeoutMillis
	if c.Req.Version < 1 {
		m.rebalanceMs = m.sessionMs
	}
	m.join = waiter{c.Ticket, c.Req.Version, true}
}

func (s *Shard) joinKnown(g *group, c Join, ps []protocol) {
	req := c.Req
	if g.pending(req.MemberID) && req.InstanceID == nil {
		s.addMember(g, c, ps, req.MemberID)
		return
	}

	if code := g.check(req.MemberID, req.InstanceID); code != codeNone {
		s.reply(c.Ticket, joinError(req.Version, req.MemberID, code))
		return
	}

	// The leader of a stable group rejoins to ask for a new assignment, for example because a topic has got more
	// partitions. Its request looks unchanged, but must start a rebalance. So must any changed subscription, because
	// the leader learns subscriptions only from the JoinGroup response of a new generation.
	m := g.byID[req.MemberID]
	keepsGeneration := g.state == CompletingRebalance || (g.state == Stable && !g.isLeader(m.id))
	if keepsGeneration && m.offers(ps) {
		// The member missed the response, or rejoins unchanged, so no rebalance is needed.
		s.reply(c.Ticket, g.joinResponse(m, req.Version))
		return
	}

	s.park(g, m, c, ps)
	s.rebalance(g)
}

// check returns an error code if the member does not exist, or if an instance id is given that does not belong
// to the member.
func (g *group) check(id string, instance *string) int16 {
	if instance != nil {
		switch owner, ok := g.static[*instance]; {
		case !ok:
			return codeUnknownMember
		case owner != id:
			// This must also hold for an id that is no longer a member. After UNKNOWN_MEMBER_ID, the replaced client would
			// join again and replace its successor, and the two would take turns for ever.
			return codeFencedInstance
		}
	}

	if g.byID[id] == nil {
		return codeUnknownMember
	}
	return codeNone
}

// replaceStatic handles the JoinGroup of a static member that has restarted: its member id changes from oldID
// to newID. A stable group does not rebalance unless the group's protocol would change.
func (s *Shard) replaceStatic(g *group, c Join, ps []protocol, oldID, newID string) {
	oldLeader := g.leader
	m := s.rename(g, *c.Req.InstanceID, oldID, newID)
	s.park(g, m, c, ps)
	s.touch(g, m)

	switch {
	case g.state == Stable && g.vote() == str(g.protocol):
		// The assignment is still valid, so the other members need not notice the restart. The record is written for the
		// new member id. It replaces the group's last record, so it must repeat every member's assignment.
		at := g.stateAtMs
		if at < 0 {
			at = s.stateTimestamp()
		}

		// The member keeps its assignment. As in Kafka, its new subscription protects offsets only after a rebalance.
		subscribed := g.subscribed
		subscribedOK := g.subscribedOK
		s.propose(stage{
			records: []Record{g.metadataRecord(g.generation, g.protocol, at, func(m *member) []byte { return m.assignment })},
			group:   g.id,
			applied: func() {
				g.subscribed = subscribed
				g.subscribedOK = subscribedOK
				s.measure(g)
				s.replaced(g, m, oldLeader)
			},
		})
	case g.state == Stable || g.state == CompletingRebalance:
		// Either the protocol changes, or the leader is computing an assignment for oldID, which would leave newID with nothing.
		s.prepareRebalance(g)
	default:
		s.tryComplete(g)
	}
}

// replaced responds to the JoinGroup of m, a restarted static member. If m is the leader, it must not compute
// a new assignment, so it gets SkipAssignment. A client too old for that flag is told that oldLeader, the
// leader's id before the restart, still leads, so it acts as a follower.
func (s *Shard) replaced(g *group, m *member, oldLeader string) {
	r := g.joinResponse(m, m.join.version)
	if m.join.version >= versionSkipAssignment {
		r.SkipAssignment = g.isLeader(m.id)
	} else {
		r.LeaderID = oldLeader
		r.Members = nil
	}
	s.respondToJoin(m, r)
}

// rename changes a static member's id from oldID to newID, and fences the client that uses oldID.
func (s *Shard) rename(g *group, instance, oldID, newID string) *member {
	old := g.byID[oldID]
	s.respondToJoin(old, joinError(old.join.version, oldID, codeFencedInstance))
	s.respondToSync(old, syncError(old.sync.version, codeFencedInstance))
	s.cancelSession(g, oldID)
	s.emit(MemberFenced{g.id, instance, oldID, newID})

	m := *old
	m.id = newID
	g.members[slices.Index(g.members, old)] = &m
	delete(g.byID, oldID)
	g.byID[newID] = &m
	g.static[instance] = newID
	if g.leader == oldID {
		g.leader = newID
	}
	s.synced(g, oldID)
	return &m
}
