package api

// AlterPartitionReassignments starts or cancels moves of partitions to other brokers (KIP-455).
//
// Changes by version:
//
//	0  flexible     1  whether a replication factor may change (KIP-860)

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
)

func (s *Service) alterReassignments(t *task.T, r *conn.Request, req *kmsg.AlterPartitionAssignmentsRequest) kmsg.Response {
	resp, err := s.propose(t, r, req, req.TimeoutMillis)
	if err == nil {
		return resp
	}
	out := kmsg.NewPtrAlterPartitionAssignmentsResponse()
	out.ErrorCode, out.ErrorMessage = errorCode(err), ptr(err.Error())
	out.AllowReplicationFactorChange = req.AllowReplicationFactorChange
	for _, topic := range req.Topics {
		failed := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		failed.Topic = topic.Topic
		for _, wanted := range topic.Partitions {
			p := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			p.Partition = wanted.Partition
			p.ErrorCode = out.ErrorCode
			failed.Partitions = append(failed.Partitions, p)
		}
		out.Topics = append(out.Topics, failed)
	}
	return out
}
