package api

// ConsumerGroupDescribe: epochs, members and assignments of consumer groups (KIP-848).
//
//	1  the protocol of each member (KIP-1099)
//
// A group that is named again is answered once.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/group"
)

func (s *Service) consumerGroupDescribe(t *task.T, r *conn.Request, req *kmsg.ConsumerGroupDescribeRequest) kmsg.Response {
	resp := kmsg.NewPtrConsumerGroupDescribeResponse()
	seen := make(map[string]bool)
	for _, id := range req.Groups {
		if seen[id] {
			continue
		}
		seen[id] = true
		g := s.describeConsumerGroup(t, id)
		if req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = allGroupOperations
		}
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

func (s *Service) describeConsumerGroup(t *task.T, id string) kmsg.ConsumerGroupDescribeResponseGroup {
	failed := kmsg.ConsumerGroupDescribeResponseGroup{Group: id, AuthorizedOperations: operationsOmitted}
	switch {
	case !s.consumerProtocolEnabled():
		failed.ErrorCode = kerr.UnsupportedVersion.Code
	case id == "":
		failed.ErrorCode = kerr.InvalidGroupID.Code
	default:
		msg, code := s.Groups.Do(t, id, func(k group.Ticket) group.Command { return group.ConsumerDescribe{Ticket: k, Group: id} })
		if code == 0 {
			return msg.(kmsg.ConsumerGroupDescribeResponseGroup)
		}
		failed.ErrorCode = code
	}
	return failed
}
