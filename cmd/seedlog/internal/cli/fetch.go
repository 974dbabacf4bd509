package cli

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Fetch is a single read of one partition, without a consumer or a fetch session.
type Fetch struct {
	Topic     kadm.TopicDetail
	Partition int32
	Offset    int64
	// MaxBytes limits the response, but the first batch is always returned whole.
	MaxBytes      int32
	CommittedOnly bool
	// MaxWait is how long the leader may wait for the first batch.
	MaxWait time.Duration
}

// Send reads from the partition's leader. The caller must check the error code in the result. A throttled
// response may be empty although the log has records at the offset.
func (f Fetch) Send(ctx context.Context, cl *kgo.Client) (result *kmsg.FetchResponseTopicPartition, throttled bool, err error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes = f.Partition, f.Offset, f.MaxBytes
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes, req.MaxWaitMillis = 1, int32(f.MaxWait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: f.Topic.Topic, TopicID: f.Topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	if f.CommittedOnly {
		req.IsolationLevel = 1
	}
	resp, err := req.RequestWith(ctx, cl.Broker(int(f.Topic.Partitions[f.Partition].Leader)))
	switch {
	case err != nil:
		return nil, false, err
	case len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1:
		return &resp.Topics[0].Partitions[0], resp.ThrottleMillis > 0, nil
	case resp.ThrottleMillis > 0:
		return new(kmsg.FetchResponseTopicPartition), true, nil
	}
	return nil, false, errors.New("the Fetch response lacks the partition")
}
