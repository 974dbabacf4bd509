package api

// StreamsGroupTopologyDescriptionUpdate lets a member upload a readable description of its topology
// (KIP-1331).
//
// Kafka passes the description to a Java plugin, and refuses the request if no plugin is configured. Seedlog
// always refuses it, and its heartbeat responses never ask a member to send it.

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) streamsGroupTopologyDescriptionUpdate(*task.T, *conn.Request, *kmsg.StreamsGroupTopologyDescriptionUpdateRequest) kmsg.Response {
	return &kmsg.StreamsGroupTopologyDescriptionUpdateResponse{
		ErrorCode: kerr.UnsupportedVersion.Code, ErrorMessage: ptr("This broker does not store topology descriptions."),
	}
}
