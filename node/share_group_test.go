package node_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShareGroupReplacesStateThatWasLost(t *testing.T) {
	q := newWorkQueue(t, t.TempDir(), map[string]string{"group.share.initialize.retry.interval.ms": "20"})
	defer q.stop()
	q.succeed(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "workers"})
	hasState := func() bool {
		q.succeed(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "workers", MemberID: "m", SubscribedTopicNames: []string{"orders"}})
		resp := q.admin.ask(&kmsg.ReadShareGroupStateSummaryRequest{GroupID: "workers", Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{
			{TopicID: q.topic, Partitions: make([]kmsg.ReadShareGroupStateSummaryRequestTopicPartition, 1)},
		}})
		return resp.(*kmsg.ReadShareGroupStateSummaryResponse).Topics[0].Partitions[0].StateEpoch > 0
	}
	q.await("state", hasState)
	q.succeed(&kmsg.DeleteShareGroupStateRequest{GroupID: "workers", Topics: []kmsg.DeleteShareGroupStateRequestTopic{
		{TopicID: q.topic, Partitions: make([]kmsg.DeleteShareGroupStateRequestTopicPartition, 1)},
	}})
	q.await("new state", hasState)
}

func TestTheShareStateTopicCannotGrow(t *testing.T) {
	q := newWorkQueue(t, t.TempDir(), nil)
	defer q.stop()
	q.initialize(1, 0)
	topics := []kmsg.CreatePartitionsRequestTopic{{Topic: "__share_group_state", Count: 2}}
	resp := q.admin.ask(&kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: 60_000, Topics: topics})
	if code := resp.(*kmsg.CreatePartitionsResponse).Topics[0].ErrorCode; code != kerr.InvalidPartitions.Code {
		t.Errorf("adding a partition: %v", kerr.ErrorForCode(code))
	}
}
