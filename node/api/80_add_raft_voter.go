package api

// AddRaftVoter makes an observer of the metadata quorum a voter (KIP-853).
//
// Changes by version:
//
//	0 flexible   1 the response need not wait for the commit

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) addRaftVoter(t *task.T, r *conn.Request, req *kmsg.AddRaftVoterRequest) kmsg.Response {
	return s.byLeader(t, r, req, int64(optionalTimeout(req.TimeoutMillis)), func() (kmsg.Response, bool) {
		resp := s.Quorum.AddVoter(t, req)
		return resp, resp.ErrorCode != kerr.NotLeaderForPartition.Code
	}, func(code int16) kmsg.Response {
		resp := kmsg.NewPtrAddRaftVoterResponse()
		resp.ErrorCode = code
		return resp
	})
}
