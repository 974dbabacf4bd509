package api

// Heartbeat renews a member's session and notifies the member of a rebalance.
//
// Changes by version:
//
//	1  throttle time    3  static membership    4  flexible
//
// While the coordinator is loading its groups, heartbeats succeed, because every session timer restarts
// after the load anyway.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/group"
)

func (s *Service) heartbeat(t *task.T, r *conn.Request, req *kmsg.HeartbeatRequest) kmsg.Response {
	msg, code := s.Groups.Do(t, req.Group, func(k group.Ticket) group.Command { return group.Heartbeat{Ticket: k, Req: req} })
	if code != 0 {
		resp := kmsg.NewPtrHeartbeatResponse()
		if code != kerr.CoordinatorLoadInProgress.Code {
			resp.ErrorCode = code
		}
		return resp
	}
	return msg.(*kmsg.HeartbeatResponse)
}
