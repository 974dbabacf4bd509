package group

// Requests of the classic protocol to a consumer group.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/consumer"
)

func (s *Shard) joinConsumerGroup(g *group, c Join) {
	req, id := c.Req, c.Req.MemberID
	if g.consumer.Size() == 0 {
		s.joinEmptyConsumerGroup(g, c)
		return
	}
	if id == "" {
		id = s.newMemberID(g, c.ClientID, req.InstanceID)
	}
	m := member{
		instance: req.InstanceID, clientID: c.ClientID, clientHost: c.ClientHost, protocols: protocols(req),
		sessionMs: req.SessionTimeoutMillis, rebalanceMs: req.RebalanceTimeoutMillis,
	}
	if req.Version < 1 {
		m.rebalanceMs = m.sessionMs
	}
	r := &kmsg.JoinGroupResponse{Version: req.Version, MemberID: id, ProtocolType: new(consumerType)}
	s.changeConsumerGroup(g.id, consumerStep{
		member: id, reason: "replaced",
		decide: func(ch *consumer.Change) *consumer.Error {
			if r.Generation, r.ErrorCode = ch.JoinClassic(id, m.subscription(), req); r.ErrorCode != codeNone {
				return &consumer.Error{Code: r.ErrorCode}
			}
			return nil
		},
		done: func() {
			s.cancelDeadline(TimerKey{TimerJoin, g.id, id})
			s.cancelDeadline(TimerKey{TimerSync, g.id, id})
			s.await(TimerKey{TimerSync, g.id, id})
			r.Protocol = &m.protocols[0].name
			s.reply(c.Ticket, r)
		},
		failed: func(err *consumer.Error) {
			if err.Code != kerr.MemberIDRequired.Code {
				id = req.MemberID
			}
			s.reply(c.Ticket, joinError(req.Version, id, err.Code))
		},
	})
}

// joinEmptyConsumerGroup makes the group an empty classic group and joins that, which writes no
// further record before the initial delay ends.
func (s *Shard) joinEmptyConsumerGroup(g *group, c Join) {
	fail := func(code int16) { s.reply(c.Ticket, joinError(c.Req.Version, c.Req.MemberID, code)) }
	if c.Req.MemberID != "" {
		fail(codeUnknownMember)
		return
	}
	empty := &kmsg.GroupMetadataValue{ProtocolType: consumerType, Generation: g.consumer.Epoch(), CurrentStateTimestamp: s.stamp()}
	s.proposeDowngrade(g, empty, stage{applied: func() { s.join(c) }, refused: fail})
}

func (s *Shard) syncConsumerGroup(cg *consumer.Group, c Sync) {
	req := c.Req
	assignment, code := cg.SyncClassic(s.image(), req)
	r := syncError(req.Version, code)
	switch code {
	case codeNone:
		r.ProtocolType, r.Protocol, r.MemberAssignment = req.ProtocolType, req.Protocol, assignment
		s.cancelDeadline(TimerKey{TimerSync, req.Group, req.MemberID})
		s.renew(req.Group, req.MemberID)
	case codeRebalanceInProgress:
		s.await(TimerKey{TimerJoin, req.Group, req.MemberID})
	}
	s.reply(c.Ticket, r)
}

func (s *Shard) heartbeatConsumerGroup(cg *consumer.Group, c Heartbeat) {
	req := c.Req
	reply := func(code int16) { s.reply(c.Ticket, &kmsg.HeartbeatResponse{Version: req.Version, ErrorCode: code}) }
	code := cg.CheckClassic(req.MemberID, req.InstanceID, req.Generation)
	if code != codeNone {
		reply(code)
		return
	}
	s.changeConsumerGroup(req.Group, consumerStep{
		member: req.MemberID,
		decide: func(ch *consumer.Change) *consumer.Error {
			if ch.HeartbeatClassic(req.MemberID) {
				code = codeRebalanceInProgress
			}
			return nil
		},
		done: func() {
			if code == codeRebalanceInProgress {
				s.await(TimerKey{TimerJoin, req.Group, req.MemberID})
			}
			reply(code)
		},
		failed: func(err *consumer.Error) { reply(err.Code) },
	})
}

func (s *Shard) leaveConsumerGroup(cg *consumer.Group, c Leave) {
	r := &kmsg.LeaveGroupResponse{Version: c.Req.Version}
	leavers := map[string]bool{}
	for _, who := range leaving(c.Req) {
		id, code := cg.Leaver(who)
		if code == codeNone {
			leavers[id] = true
		}
		r.Members = append(r.Members, kmsg.LeaveGroupResponseMember{MemberID: who.MemberID, InstanceID: who.InstanceID, ErrorCode: code})
	}
	if r.Version < 3 {
		r.ErrorCode, r.Members = r.Members[0].ErrorCode, nil
	}
	s.changeConsumerGroup(c.Req.Group, consumerStep{
		reason: "left",
		decide: func(ch *consumer.Change) *consumer.Error {
			if len(leavers) > 0 {
				ch.Remove(sortedKeys(leavers)...)
			}
			return nil
		},
		done: func() { s.reply(c.Ticket, r) },
		failed: func(err *consumer.Error) {
			s.reply(c.Ticket, &kmsg.LeaveGroupResponse{Version: r.Version, ErrorCode: err.Code})
		},
	})
}
