package control

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// describesTopics reports whether a refusal says that a topic exists, is missing, or has enough partitions.
// Clients take those errors to mean that their work is done. So a controller must commit a record before it
// sends one, which it cannot do if it has been replaced and its metadata is stale.
func describesTopics(resp kmsg.Response) bool {
	missing := func(code int16) bool {
		return code == kerr.UnknownTopicOrPartition.Code || code == kerr.UnknownTopicID.Code
	}
	switch r := resp.(type) {
	case *kmsg.CreateTopicsResponse:
		return slices.ContainsFunc(r.Topics, func(t kmsg.CreateTopicsResponseTopic) bool { return t.ErrorCode == kerr.TopicAlreadyExists.Code })
	case *kmsg.DeleteTopicsResponse:
		return slices.ContainsFunc(r.Topics, func(t kmsg.DeleteTopicsResponseTopic) bool { return missing(t.ErrorCode) })
	case *kmsg.CreatePartitionsResponse:
		return slices.ContainsFunc(r.Topics, func(t kmsg.CreatePartitionsResponseTopic) bool {
			return missing(t.ErrorCode) || t.ErrorCode == kerr.InvalidPartitions.Code
		})
	}
	return false
}
