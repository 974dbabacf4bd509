package api

// BrokerHeartbeat renews a broker's session, and carries its requests to be fenced, unfenced or shut down.
// Only controller listeners serve it.
//
// Changes by version:
//
//	0  flexible     1  directories that failed (KIP-858)     2  cordoned directories (KIP-1066)

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) brokerHeartbeat(t *task.T, r *conn.Request, req *kmsg.BrokerHeartbeatRequest) kmsg.Response {
	return s.decide(t, r, req, func(code int16) kmsg.Response {
		out := kmsg.NewPtrBrokerHeartbeatResponse()
		out.ErrorCode = code
		out.IsFenced = true
		return out
	})
}
