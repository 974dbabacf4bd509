package model

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// dialCoordinator connects to the coordinator of a group. If FindCoordinator fails, it returns a connection to
// an arbitrary broker instead.
func (c *Client) dialCoordinator(group string) *conn {
	first := c.dialAny()
	addr := first.findCoordinator(group)
	if addr == "" {
		return first
	}
	first.close()
	return c.dial(addr)
}

// commit commits an offset for partition 0, without a member id.
func (c *conn) commit(group string, topic *client.Topic, p kmsg.OffsetCommitRequestTopicPartition) int16 {
	return c.code(&kmsg.OffsetCommitRequest{Version: c.Version(5, 10), Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: topic.Name, TopicID: topic.ID, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}},
	}})

}

// Remains reports which effects of LeaveRemains still exist: the record, its producer's state and the
// committed offset.
type Remains struct{ Record, Producer, Offset bool }

// LeaveRemains creates state that should later expire. It writes one record to an empty topic, using an
// idempotent producer, and commits an offset for a group named after the topic. The caller may retry it until
// it returns true.
func (c *Client) LeaveRemains(topic *client.Topic) bool {
	leader := c.dialLeader(topic, 0)
	defer leader.close()
	id, ok := leader.ask(&kmsg.InitProducerIDRequest{})
	if !ok || id.ErrorCode != 0 {
		return false
	}
	batch := client.Encode(client.BatchSpec{ProducerID: id.ProducerID}, []client.Record{{Timestamp: c.T.UnixMilli()}})
	code := leader.code(client.ProduceRequest(topic, 0, 9, -1, batch))
	coordinator := c.dialCoordinator(topic.Name)
	defer coordinator.close()
	return code == 0 && coordinator.commit(topic.Name, topic, kmsg.OffsetCommitRequestTopicPartition{Offset: 1}) == 0
}

// FindRemains looks up what LeaveRemains wrote. ok is false if a request failed.
func (c *Client) FindRemains(topic *client.Topic) (r Remains, ok bool) {
	v := &logView{conn: c.dialLeader(topic, 0), topic: topic, epoch: -1}
	defer v.close()
	coordinator := c.dialCoordinator(topic.Name)
	defer coordinator.close()
	start, end := v.listOffset(-2, -1), v.listOffset(-1, -1)
	producers, _ := v.ask(wire.DescribeProducers(topic.Name, 0))
	offsets, _ := coordinator.ask(&kmsg.OffsetFetchRequest{Version: c.Version(2, 7), Group: topic.Name})
	if start.ErrorCode != 0 || end.ErrorCode != 0 || producers == nil || offsets == nil ||
		producers.Topics[0].Partitions[0].ErrorCode != 0 || (offsets.ErrorCode != 0 && !is(offsets.ErrorCode, kerr.GroupIDNotFound)) {
		return r, false
	}
	if end.Offset < 1 {
		c.Rec.Failf(checker.HighWatermarkMonotonic, topic.Name+"-0", "ends at offset %d, although a record was committed", end.Offset)
	}
	return Remains{start.Offset < end.Offset, len(producers.Topics[0].Partitions[0].ActiveProducers) > 0, len(offsets.Topics) > 0}, true
}

// Retry repeats a step for up to a minute, until it succeeds.
func (c *Client) Retry(step func() bool) bool {
	for until := c.T.Now().Add(time.Minute); !step(); {
		if c.T.Now() > until || !c.T.Sleep(c.T.Now().Add(300*time.Millisecond)) {
			return false
		}
	}
	return true
}
