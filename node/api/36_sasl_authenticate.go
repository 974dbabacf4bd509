package api

// SaslAuthenticate: carries one SASL message.
//
//	1  session lifetime (KIP-368)     2  flexible
//
// node/conn authenticates. A request arrives here only if its connection expects none.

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
