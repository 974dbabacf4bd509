package api

// SaslHandshake: selects a SASL mechanism.
//
//	0  bare SASL messages follow     1  SaslAuthenticate requests follow
//
// node/conn authenticates. A request arrives here only if its connection expects none.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) saslHandshake(*task.T, *conn.Request, *kmsg.SASLHandshakeRequest) kmsg.Response {
	return &kmsg.SASLHandshakeResponse{ErrorCode: kerr.IllegalSaslState.Code}
}
