package api

// WriteTxnMarkers: a coordinator ends transactions on this broker's partitions, or an operator
// aborts a hanging one.
//
//	1  flexible (0 is gone)     2  the transaction's protocol version (KIP-1228)

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) writeTxnMarkers(t *task.T, _ *conn.Request, req *kmsg.WriteTxnMarkersRequest) kmsg.Response {
	return s.Txns.WriteMarkers(t, req)
}
