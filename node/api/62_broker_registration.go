package api

// BrokerRegistration registers a broker process and returns its broker epoch. Only controller listeners serve
// this API.
//
// Changes by version:
//
//	0 flexible   1 ZooKeeper migration flag   2 log directories (KIP-858)
//	3 the epoch before a clean stop (KIP-966)   4 feature ranges may start at 0

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) brokerRegistration(t *task.T, r *conn.Request, req *kmsg.BrokerRegistrationRequest) kmsg.Response {
	return s.decide(t, r, req, func(code int16) kmsg.Response {
		out := kmsg.NewPtrBrokerRegistrationResponse()
		out.ErrorCode = code
		out.BrokerEpoch = -1
		return out
	})
}
