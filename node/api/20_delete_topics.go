package api

// DeleteTopics deletes topics. The broker forwards the request to the controller.
//
// Changes by version:
//
//	1  throttle time     4  flexible     5  error messages     6  topics by id

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/meta"
)

func (s *Service) deleteTopics(t *task.T, r *conn.Request, req *kmsg.DeleteTopicsRequest) kmsg.Response {
	if !s.Config().DeleteTopics {
		code := kerr.TopicDeletionDisabled.Code
		if r.Version < 3 {
			code = kerr.InvalidRequest.Code
		}
		return refuseDeletes(req, code, "Topic deletion is disabled.")
	}
	resp, err := s.propose(t, r, req, req.TimeoutMillis)
	if err != nil {
		return refuseDeletes(req, errorCode(err), err.Error())
	}
	return resp
}

func refuseDeletes(req *kmsg.DeleteTopicsRequest, code int16, message string) kmsg.Response {
	out := kmsg.NewPtrDeleteTopicsResponse()
	add := func(name *string, id meta.UUID) {
		topic := kmsg.NewDeleteTopicsResponseTopic()
		topic.Topic = name
		topic.TopicID = id
		topic.ErrorCode = code
		topic.ErrorMessage = ptr(message)
		out.Topics = append(out.Topics, topic)
	}
	for _, name := range req.TopicNames {
		add(ptr(name), meta.UUID{})
	}
	for _, topic := range req.Topics {
		add(topic.Topic, topic.TopicID)
	}
	return out
}
