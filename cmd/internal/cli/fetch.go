package cli

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/loggap"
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

// Send reads from the partition's leader. The caller must check the error code in the result.
//
// A result may have no batch although the log has records at the offset. The caller must then fetch again at `resume`,
// which is above f.Offset only if the log ends in a gap.
func (f Fetch) Send(ctx context.Context, cl *kgo.Client) (result *kmsg.FetchResponseTopicPartition, resume int64, err error) {
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition = f.Partition
	p.FetchOffset = f.Offset
	p.PartitionMaxBytes = f.MaxBytes
	req := kmsg.NewPtrFetchRequest()
	req.MinBytes = 1
	req.MaxWaitMillis = int32(f.MaxWait.Milliseconds())
	req.Topics = []kmsg.FetchRequestTopic{{Topic: f.Topic.Topic, TopicID: f.Topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	if f.CommittedOnly {
		req.IsolationLevel = 1
	}
	leader := cl.Broker(int(f.Topic.Partitions[f.Partition].Leader))
	resp, err := req.RequestWith(ctx, leader)
	switch {
	case err != nil:
		return nil, f.Offset, err
	case len(resp.Topics) == 1 && len(resp.Topics[0].Partitions) == 1:
		result = &resp.Topics[0].Partitions[0]
		read := loggap.Read{Topic: f.Topic.Topic, Offset: f.Offset, CommittedOnly: f.CommittedOnly, Result: result, Throttled: resp.ThrottleMillis > 0}
		resume, err = read.End(ctx, leader)
		return result, resume, err
	case resp.ThrottleMillis > 0:
		return new(kmsg.FetchResponseTopicPartition), f.Offset, nil
	}
	return nil, f.Offset, errors.New("the Fetch response lacks the partition")
}
