package api

// AlterConfigs replaces all dynamic settings of a resource.
//
// Changes by version:
//
//	0-1  identical     2  flexible

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

// alterConfigsMaxMs is how long a config change waits for the controller. These requests have no timeout
// field.
const alterConfigsMaxMs = 30_000 //fixed: requests that carry their own timeout take the same path

func (s *Service) alterConfigs(t *task.T, r *conn.Request, req *kmsg.AlterConfigsRequest) kmsg.Response {
	refused := s.screenConfigs(t, callerOf(r), req)
	resp, err := s.propose(t, r, req, alterConfigsMaxMs)
	if err == nil {
		out := resp.(*kmsg.AlterConfigsResponse)
		out.Resources = append(out.Resources, refused...)
		return out
	}
	out := kmsg.NewPtrAlterConfigsResponse()
	out.Resources = refused
	for _, res := range req.Resources {
		failed := kmsg.NewAlterConfigsResponseResource()
		failed.ResourceType = res.ResourceType
		failed.ResourceName = res.ResourceName
		failed.ErrorCode, failed.ErrorMessage = errorCode(err), ptr(err.Error())
		out.Resources = append(out.Resources, failed)
	}
	return out
}
