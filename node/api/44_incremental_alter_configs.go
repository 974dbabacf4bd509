package api

// IncrementalAlterConfigs sets or deletes individual dynamic settings, or adds and removes list elements.
//
// Changes by version:
//
//	0  not flexible     1  flexible

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) incrementalAlterConfigs(t *task.T, r *conn.Request, req *kmsg.IncrementalAlterConfigsRequest) kmsg.Response {
	local := s.alterLoggers(callerOf(r), req)
	if len(local) > 0 && len(req.Resources) == 0 { // a request that changes only log levels must work even while there is no controller
		return &kmsg.IncrementalAlterConfigsResponse{Resources: local}
	}
	local = append(local, s.screenIncrementalConfigs(t, callerOf(r), req)...)
	cordons := s.requestedCordons(req)
	resp, err := s.propose(t, r, req, alterConfigsMaxMs)
	if err == nil {
		out := resp.(*kmsg.IncrementalAlterConfigsResponse)
		for _, res := range out.Resources {
			if cordons != nil && res.ErrorCode == 0 && s.isThisBroker(res.ResourceType, res.ResourceName) {
				s.awaitCordons(t, cordons)
			}
		}
		out.Resources = append(out.Resources, local...)
		return out
	}
	out := kmsg.NewPtrIncrementalAlterConfigsResponse()
	out.Resources = local
	for _, res := range req.Resources {
		failed := kmsg.NewIncrementalAlterConfigsResponseResource()
		failed.ResourceType = res.ResourceType
		failed.ResourceName = res.ResourceName
		failed.ErrorCode, failed.ErrorMessage = errorCode(err), ptr(err.Error())
		out.Resources = append(out.Resources, failed)
	}
	return out
}
