package api

// JoinGroup: a member takes part in the next generation of its group.
//
// Changes by version:
//
//	1  rebalance timeout      2  throttle time      4  MEMBER_ID_REQUIRED (KIP-394)
//	5  static membership      6  flexible           7  protocol type
//	8  reason                 9  skip assignment
//
// The response is sent when the new generation is formed, which may take as long as the group's longest
// rebalance timeout.

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/group"
)

func (s *Service) joinGroup(t *task.T, r *conn.Request, req *kmsg.JoinGroupRequest, read func()) kmsg.Response {
	join := group.Join{ClientID: clientID(r), ClientHost: clientHost(r), Req: req}
	msg, code := s.Groups.DoRead(t, req.Group, func(k group.Ticket) group.Command {
		join.Ticket = k
		return join
	}, func() {
		req.Protocols = nil // the group has copied the protocols, so the request's memory can be freed
		read()
	})
	if code != 0 {
		resp := kmsg.NewPtrJoinGroupResponse()
		resp.ErrorCode = code
		resp.Generation = -1
		resp.MemberID = req.MemberID
		resp.Protocol = ptr("")
		return resp
	}
	return msg.(*kmsg.JoinGroupResponse)
}

// clientHost is the peer's address in the form that Java gives it, "/127.0.0.1".
func clientHost(r *conn.Request) string {
	addr := r.Conn.RemoteAddr()
	if i := strings.LastIndexByte(addr, ':'); i >= 0 {
		addr = addr[:i]
	}
	return "/" + strings.Trim(addr, "[]")
}
