package api

// ListPartitionReassignments lists the reassignments in progress (KIP-455). The controller serves it, so that
// a client sees a reassignment that it has just started.
//
// Changes by version:
//
//	0  flexible

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) listReassignments(t *task.T, r *conn.Request, req *kmsg.ListPartitionReassignmentsRequest) kmsg.Response {
	req.TimeoutMillis = optionalTimeout(req.TimeoutMillis)
	resp, err := s.propose(t, r, req, req.TimeoutMillis)
	if err == nil {
		return resp
	}
	out := kmsg.NewPtrListPartitionReassignmentsResponse()
	out.ErrorCode, out.ErrorMessage = errorCode(err), ptr(err.Error())
	return out
}
