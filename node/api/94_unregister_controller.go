package api

// UnregisterController removes the registration of a controller that has left the cluster.
//
// Changes by version:
//
//	0  flexible

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) unregisterController(t *task.T, r *conn.Request, req *kmsg.UnregisterControllerRequest) kmsg.Response {
	resp, err := s.propose(t, r, req, decideMaxMs)
	if err == nil {
		return resp
	}
	out := kmsg.NewPtrUnregisterControllerResponse()
	out.ErrorCode, out.ErrorMessage = errorCode(err), ptr(err.Error())
	return out
}
