package model

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
)

// CheckAutoCreation creates topics with Metadata requests, and writes at once to the leaders that the responses name.
// Those must know the topic, because a producer with acks=0 would lose its records otherwise.
func (c *Client) CheckAutoCreation(prefix string) {
	for n := 0; c.rest(2 * time.Second); n++ {
		conn := c.dialAny()
		name := fmt.Sprint(prefix, n)
		req := &kmsg.MetadataRequest{Version: c.version(7, 13), AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
		if resp, ok := conn.call(req).(*kmsg.MetadataResponse); ok {
			for _, p := range resp.Topics[0].Partitions {
				if p.Leader > 0 && p.LeaderEpoch == 0 { // after an election, any partition's new leader may lag
					c.writeFirstRecord(name, p.Partition, p.Leader)
				}
			}
		}
		conn.deleteTopic(name)
		conn.close()
	}
}

func (c *Client) writeFirstRecord(topic string, index, leader int32) {
	conn := c.dial(c.Run.BrokerNodes[leader-1].Addr())
	defer conn.close()
	batch := client.Encode(anonymous, []client.Record{{Timestamp: c.T.UnixMilli()}})
	resp, ok := conn.call(client.ProduceRequest(&client.Topic{Name: topic}, index, 9, 1, batch)).(*kmsg.ProduceResponse)
	if ok && is(resp.Topics[0].Partitions[0].ErrorCode, kerr.UnknownTopicOrPartition) {
		c.Rec.Failf(checker.KafkaErrorCodes, topic, "the request that created the topic names broker %d as a leader, which does not know the topic", leader)
	}
}
