package api

// AssignReplicasToDirs reports which log directory holds each of a broker's replicas (KIP-858). Only
// controller listeners serve it.
//
// Changes by version:
//
//	0  flexible

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) assignReplicasToDirs(t *task.T, r *conn.Request, req *kmsg.AssignReplicasToDirsRequest) kmsg.Response {
	return s.decide(t, r, req, func(code int16) kmsg.Response {
		out := kmsg.NewPtrAssignReplicasToDirsResponse()
		out.ErrorCode = code
		return out
	})
}
