package api

// ControllerRegistration registers a controller's endpoints and supported features (KIP-919). Only controller
// listeners serve it.
//
// Changes by version:
//
//	0  flexible

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) controllerRegistration(t *task.T, r *conn.Request, req *kmsg.ControllerRegistrationRequest) kmsg.Response {
	return s.decide(t, r, req, func(code int16) kmsg.Response {
		out := kmsg.NewPtrControllerRegistrationResponse()
		out.ErrorCode = code
		return out
	})
}
