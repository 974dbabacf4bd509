// Package loggap decides whether a reader may move past offsets for which a Fetch response has no batch.
//
// A reader's position normally moves only to the end of a batch that it has received. An empty response says nothing
// about the log: brokers also send one while they download a tiered segment, enforce a quota, or have too many open files.
//
// One kind of log needs more. Before KAFKA-17076, Kafka's cleaner could remove the last batch of a log, so that no batch
// ever takes a reader to the end offset. Such a log keeps that gap when it is migrated to Seedlog.
package loggap

import (
	"context"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The special timestamps of ListOffsets that ask for the record with the largest timestamp (KIP-734), and for the first
// offset on the leader's disk (KIP-405).
const (
	maxTimestamp  = -3
	earliestLocal = -4
)

// Read is a Fetch of one partition, together with its result.
type Read struct {
	Topic         string
	Offset        int64
	CommittedOnly bool
	Result        *kmsg.FetchResponseTopicPartition
	Throttled     bool
}

// End returns the end of the gap that compaction has left between r.Offset and the end of the log. It returns r.Offset
// if the log may have records there, and the reader must fetch again. leader is the broker that has sent the result.
func (r Read) End(ctx context.Context, leader kmsg.Requestor) (int64, error) {
	end := r.Result.HighWatermark
	if r.CommittedOnly {
		end = r.Result.LastStableOffset
	}
	isEmpty := r.Result.ErrorCode == 0 && len(r.Result.RecordBatches) == 0
	if !isEmpty || r.Throttled || end <= r.Offset {
		return r.Offset, nil
	}
	if local, err := r.listOffset(ctx, leader, earliestLocal); err != nil || r.Offset < local {
		return r.Offset, err
	}
	if compacted, err := r.mayBeCompacted(ctx, leader); err != nil || !compacted {
		return r.Offset, err
	}
	newest, err := r.listOffset(ctx, leader, maxTimestamp)
	unstable := end <= newest && newest < r.Result.HighWatermark
	if err != nil || (newest >= r.Offset && !unstable) {
		return r.Offset, err
	}
	return end, nil
}

func (r Read) listOffset(ctx context.Context, leader kmsg.Requestor, timestamp int64) (int64, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Partition = r.Result.Partition
	p.Timestamp = timestamp
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: r.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, errors.New("the ListOffsets response lacks the partition")
	}
	listed := resp.Topics[0].Partitions[0]
	return listed.Offset, kerr.ErrorForCode(listed.ErrorCode)
}

// mayBeCompacted also returns true if the user may read the topic but not its settings.
func (r Read) mayBeCompacted(ctx context.Context, leader kmsg.Requestor) (bool, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: r.Topic, ConfigNames: []string{"cleanup.policy"}},
	}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return false, err
	}
	if len(resp.Resources) != 1 {
		return false, errors.New("the DescribeConfigs response lacks the topic")
	}
	topic := resp.Resources[0]
	if topic.ErrorCode == kerr.TopicAuthorizationFailed.Code {
		return true, nil
	}
	compacted := len(topic.Configs) == 1 && topic.Configs[0].Value != nil && strings.Contains(*topic.Configs[0].Value, "compact")
	return compacted, kerr.ErrorForCode(topic.ErrorCode)
}
