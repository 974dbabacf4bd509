package model

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

// CheckAutoCreation creates topics with Metadata requests, and writes at once to the leaders that the responses name.
// Those must know the topic, because a producer with acks=0 would lose its records otherwise.
func (c *Client) CheckAutoCreation(prefix string) {
	for n := 0; c.rest(2 * time.Second); n++ {
		broker := c.Pick(c.Run.BrokerNodes...)
		conn := c.dial(broker.Addr())
		name := fmt.Sprint(prefix, n)
		req := &kmsg.MetadataRequest{Version: c.Version(7, 13), AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
		epoch := c.quorumEpoch()
		if resp, ok := conn.ask(req); ok {
			c.checkDefaults(broker, c.controllersSince(epoch), name, resp.Topics[0].Partitions)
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

// quorumEpoch returns the newest epoch in the metadata logs, or -1 if the run does not watch them.
func (c *Client) quorumEpoch() int32 {
	if c.Run.Monitor == nil {
		return -1
	}
	c.Run.Monitor.Refresh()
	return c.Run.Monitor.Quorum.Epoch()
}

// controllersSince returns the nodes that may have been the active controller since quorumEpoch returned epoch.
func (c *Client) controllersSince(epoch int32) []*harness.Server {
	if epoch < 0 || epoch != c.quorumEpoch() {
		return c.Run.Servers
	}
	return []*harness.Server{c.Run.Cluster.Controller()}
}

// checkDefaults checks the size of a topic that a broker has just created. Its partitions and its replicas must each
// follow the larger default of that broker and of one of the controllers.
func (c *Client) checkDefaults(broker *harness.Server, controllers []*harness.Server, topic string, partitions []kmsg.MetadataResponseTopicPartition) {
	if len(partitions) == 0 {
		return
	}
	own := broker.Config
	replicas := len(partitions[0].Replicas)
	explains := func(s *harness.Server) bool {
		wantPartitions := int(max(own.NumPartitions, s.Config.NumPartitions))
		wantReplicas := int(max(own.DefaultReplicationFactor, s.Config.DefaultReplicationFactor))
		return s.Config.IsController && len(partitions) == wantPartitions && replicas >= wantReplicas // a move may have added replicas
	}
	if !slices.ContainsFunc(controllers, explains) {
		c.Rec.Failf(checker.MatchesModel, topic, "has %d partitions of %d replicas, want the larger defaults of %s (%d of %d) and of the controller",
			len(partitions), replicas, broker.Name, own.NumPartitions, own.DefaultReplicationFactor)
	}
}

func (c *Client) writeFirstRecord(topic string, index, leader int32) {
	conn := c.dial(c.Run.BrokerNodes[leader-1].Addr())
	defer conn.close()
	batch := client.Encode(client.NoProducer, []client.Record{{Timestamp: c.T.UnixMilli()}})
	if is(conn.code(client.ProduceRequest(&client.Topic{Name: topic}, index, 9, 1, batch)), kerr.UnknownTopicOrPartition) {
		c.Rec.Failf(checker.KafkaErrorCodes, topic, "the request that created the topic names broker %d as a leader, which does not know the topic", leader)
	}
}
