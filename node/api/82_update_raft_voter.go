package api

// UpdateRaftVoter reports a voter's endpoints and supported KRaft versions to the leader (KIP-853).
//
// Changes by version:
//
//	0  flexible

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) updateRaftVoter(t *task.T, r *conn.Request, req *kmsg.UpdateRaftVoterRequest) kmsg.Response {
	return s.Quorum.UpdateVoter(t, req, r.Conn.Listener())
}
