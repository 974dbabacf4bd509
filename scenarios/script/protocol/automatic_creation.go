package protocol

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/script"
)

// createByMetadata asks for a new topic, which must have the given number of partitions, each with the given error.
func createByMetadata(c *script.Client, version int16, name string, want *kerr.Error, partitions int) {
	req := wire.Metadata(version, name)
	req.AllowAutoTopicCreation = true
	topic := c.Call(req).Topics[0]
	c.ExpectCode(topic.ErrorCode, nil, "Metadata for the topic "+name)
	for _, part := range topic.Partitions {
		c.ExpectCode(part.ErrorCode, want, "Metadata for a partition of "+name)
		c.Must((part.Leader >= 0) == (want == nil), checker.KafkaErrorCodes, "%s-%d has the leader %d", name, part.Partition, part.Leader)
	}
	c.Must(len(topic.Partitions) == partitions, checker.KafkaErrorCodes, "%s has %d partitions, want %d", name, len(topic.Partitions), partitions)
}

// automaticCreation checks that a client gets a new topic with its first request, and can write to it at once.
func automaticCreation(r *harness.Run) {
	r.Set("auto.create.topics.enable", "true")
	script.Single(r, func(s *script.Script) {
		s.Client("ask once in each version", func(c *script.Client) {
			for version := range int16(14) {
				topic := &client.Topic{Name: fmt.Sprint("new-", version)}
				createByMetadata(c, version, topic.Name, nil, 1)
				c.Succeed(client.ProduceRequest(topic, 0, 9, 1, c.Batch(1, 50, 0)))
			}
		})
	})
}

// unacknowledgedToNewTopic writes with acks=0 to the last partition of a large topic, as soon as Metadata names it. The
// broker is then still creating the topic's logs.
func unacknowledgedToNewTopic(r *harness.Run) {
	script.Single(r, func(s *script.Script) {
		topic := &client.Topic{Name: "large", Partitions: 40}
		clients := script.ConcurrentClients{Script: s}
		clients.Spawn("create", 1, func(c *script.Client, _ int) {
			c.Call(wire.CreateTopic(7, 5*time.Second, topic.Name, topic.Partitions, 1))
		})
		clients.Spawn("produce", 1, func(c *script.Client, _ int) {
			for named := false; !named; {
				named = c.Call(wire.Metadata(12, topic.Name)).Topics[0].ErrorCode == 0
			}
			batch := c.Batch(1, 50, 0)
			c.Post(client.ProduceRequest(topic, topic.Partitions-1, 9, 0, batch))
			next, err := c.Plain.Produce(c.T, topic, topic.Partitions-1, 9, 1, batch)
			s.Must(next.Base == 1, checker.KafkaErrorCodes, "the record after one with acks=0 gets %+v, %v", next, err)
		})
		clients.Join()
	})
}

// automaticCreationWithLag gives each broker a partition of each new topic. While broker 5 gets no metadata, the request
// that creates a topic must not name it, even if broker 5 still leads a deleted topic of that name.
func automaticCreationWithLag(r *harness.Run) {
	r.Set("auto.create.topics.enable", "true")
	r.Set("num.partitions", "6")
	r.Set("broker.session.timeout.ms", "30000")
	script.Cluster(r, script.SixNodes(1), func(s *script.Script) {
		s.ClientAt(4, "create with all brokers", func(c *script.Client) {
			c.Call(wire.CreateAssigned(7, 5*time.Second, "again", slices.Repeat([][]int32{{5}}, 6)))
			createByMetadata(c, 12, "first", nil, 6)
		})
		s.Disconnect(5, 1, 2, 3)
		s.DeleteTopic(4, "again")
		s.ClientAt(4, "create while a broker lags", func(c *script.Client) {
			began := c.T.Now()
			createByMetadata(c, 12, "again", kerr.LeaderNotAvailable, 6)
			s.Must(c.T.Now().Sub(began) < 4*time.Second, checker.TimelyResponses, "Metadata takes %v", c.T.Now().Sub(began))
			createByMetadata(c, 12, "again", nil, 6)
		})
		s.Reconnect()
	})
}
