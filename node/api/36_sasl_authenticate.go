package api

// SaslAuthenticate carries one SASL message.
//
// Changes by version:
//
//	1  session lifetime (KIP-368)     2  flexible
//
// Package conn handles authentication. A request reaches this handler only if the connection does not expect
// a SASL message.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) saslAuthenticate(*task.T, *conn.Request, *kmsg.SASLAuthenticateRequest) kmsg.Response {
	return &kmsg.SASLAuthenticateResponse{
		ErrorCode:    kerr.IllegalSaslState.Code,
		ErrorMessage: ptr("SaslAuthenticate request received after successful authentication"),
	}
}
