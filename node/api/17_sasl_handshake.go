package api

// SaslHandshake selects a SASL mechanism.
//
// Changes by version:
//
//	0  bare SASL messages follow     1  SaslAuthenticate requests follow
//
// Package conn handles authentication. A request reaches this handler only if the connection does not expect
// a handshake.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) saslHandshake(*task.T, *conn.Request, *kmsg.SASLHandshakeRequest) kmsg.Response {
	return &kmsg.SASLHandshakeResponse{ErrorCode: kerr.IllegalSaslState.Code}
}
