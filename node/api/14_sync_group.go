package api

// SyncGroup stores the group leader's assignment and returns each member's part of it.
//
// Changes by version:
//
//	1  throttle time    3  static membership    4  flexible
//	5  protocol type and name, which are required
//
// While the coordinator is loading its groups, the error is NOT_COORDINATOR, as for a SyncGroup that was waiting
// when the previous coordinator resigned. Every client then joins again. Kafka 4.4 returns
// COORDINATOR_LOAD_IN_PROGRESS, which makes the Java consumer's poll throw an exception.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/coord"
	"seedlog/node/group"
)

func (s *Service) syncGroup(t *task.T, r *conn.Request, req *kmsg.SyncGroupRequest, read func()) kmsg.Response {
	msg, code := s.Groups.DoRead(t, req.Group, func(k group.Ticket) group.Command { return group.Sync{Ticket: k, Req: req} }, func() {
		req.GroupAssignment = nil // the coordinator has copied the assignments, so the request's memory can be freed
		read()
	})
	if code == coord.CodeLoadInProgress {
		code = coord.CodeNotCoordinator
	}
	if code != 0 {
		resp := kmsg.NewPtrSyncGroupResponse()
		resp.ErrorCode = code
		resp.MemberAssignment = []byte{}
		return resp
	}
	return msg.(*kmsg.SyncGroupResponse)
}
