package node_test

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fetchBeyond fetches from a broker as a consumer that has read up to offset in the epoch (KIP-320, KIP-392).
// It returns the partition's response.
func fetchBeyond(
	ctx context.Context, t *testing.T, cl *kgo.Client, broker int32, topic string, id [16]byte, offset int64, epoch int32,
) kmsg.FetchResponseTopicPartition {
	t.Helper()
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis = 10
	req.MinBytes = 0
	req.MaxBytes = 1 << 20
	req.Rack = "here"
	part := kmsg.NewFetchRequestTopicPartition()
	part.FetchOffset = offset
	part.CurrentLeaderEpoch = -1
	part.LastFetchedEpoch = epoch
	part.PartitionMaxBytes = 1 << 20
	rt := kmsg.NewFetchRequestTopic()
	rt.Topic, rt.TopicID = topic, id
	rt.Partitions = append(rt.Partitions, part)
	req.Topics = append(req.Topics, rt)
	resp, err := cl.Broker(int(broker)).Request(ctx, req)
	if err != nil {
		t.Fatal(err)
	}
	r := resp.(*kmsg.FetchResponse)
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		t.Fatalf("broker %d answered %+v", broker, r)
	}
	return r.Topics[0].Partitions[0]
}

// A consumer that has read from another replica may ask a follower for an offset that the follower does not
// have yet. The follower must not report that as divergence; only the leader may.
func TestALaggingFollowerReportsNoDivergence(t *testing.T) {
	fullOnly(t)
	c := newCluster(t, 3, false, nil)
	c.start()
	adm := c.admin()
	defer adm.Close()
	c.createTopic("t", 1, 3, nil)
	cl := c.client()
	defer cl.Close()
	if err := cl.ProduceSync(timeout(t), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c.await("in sync", func() bool { return c.inSync("t", 3) })
	got, err := adm.ListTopics(timeout(t), "t")
	if err != nil {
		t.Fatal(err)
	}
	p := got["t"].Partitions[0]
	for _, broker := range p.Replicas {
		a := fetchBeyond(timeout(t), t, cl, broker, "t", got["t"].ID, 5, p.LeaderEpoch)
		if says, leads := a.DivergingEpoch.EndOffset >= 0, broker == p.Leader; says != leads {
			t.Errorf("broker %d, which leads: %v, has one record and says of offset 5: code %d, diverging at %d",
				broker, leads, a.ErrorCode, a.DivergingEpoch.EndOffset)
		} else if !leads && a.ErrorCode == 0 {
			t.Errorf("broker %d answers offset 5 with no error", broker)
		}
	}
}
