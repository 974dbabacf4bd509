package script

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// TryCreateTopic asks a node for a topic with one partition and one replica, and returns the error code.
func (s *Script) TryCreateTopic(id int32, name string, timeout time.Duration) (code int16) {
	s.ClientAt(id, "create", func(c *Client) { code = c.Code(wire.CreateTopic(7, timeout, name, 1, 1)) })
	return code
}

// Reassign starts a reassignment through node 4, or cancels it if target is nil.
func (s *Script) Reassign(topic *client.Topic, target []int32) { s.ReassignAt(4, topic, target, nil) }

// ReassignAt is like Reassign, but sends the request to node id. The last argument is the expected error, or
// nil for success.
func (s *Script) ReassignAt(id int32, topic *client.Topic, target []int32, want *kerr.Error) {
	s.ClientAt(id, "reassign", func(c *Client) {
		r := c.Call(wire.Reassign(10*time.Second, topic.Name, target, 0))
		s.ExpectCode(r.ErrorCode, nil, "reassign")
		s.ExpectCode(r.Topics[0].Partitions[0].ErrorCode, want, "reassign")
	})
}

// DeleteTopic deletes an existing topic through a node.
func (s *Script) DeleteTopic(id int32, name string) {
	s.ClientAt(id, "delete", func(c *Client) { c.Delete(name) })
}

// DeleteRecordsAt has a node delete the records of partition 0 below an offset.
func (s *Script) DeleteRecordsAt(id int32, topic *client.Topic, below int64) {
	s.ClientAt(id, "delete records", func(c *Client) { c.DeleteRecords(topic, below) })
}

// CreateAnyTopic checks that the cluster can create a topic. It asks node 4 for each name in turn, a second
// apart, and ends the script if none is created.
func (s *Script) CreateAnyTopic(names ...string) { s.CreateAnyTopicAt(4, names...) }

// CreateAnyTopicAt is like CreateAnyTopic, on a chosen node.
func (s *Script) CreateAnyTopicAt(id int32, names ...string) {
	code := int16(-1)
	for _, name := range names {
		code = s.TryCreateTopic(id, name, 2*time.Second)
		if code == 0 {
			return
		}
		s.Wait(time.Second)
	}
	s.Must(false, checker.Liveness, "the topic cannot be created: %s", client.CodeName(code))
}

// Fill appends n non-idempotent batches of two records each to partition 0, with acks=all.
func (s *Script) Fill(topic *client.Topic, n int) {
	s.Client("fill "+topic.Name, func(c *Client) {
		for i := range n {
			c.Write(topic, 0, -1, c.Batch(2, 100, 2*i))
		}
	})
}

// EndOffset returns the high watermark of the topic's partition 0, as reported in a Fetch response.
func (s *Script) EndOffset(topic *client.Topic) (hw int64) {
	s.Client("read the end offset of "+topic.Name, func(c *Client) { hw = c.Read(topic, 0).HighWatermark })
	return hw
}

// FillAll appends one batch of two records to every partition of a topic.
func (s *Script) FillAll(topic *client.Topic) {
	s.Client("fill all partitions", func(c *Client) {
		for i := range topic.Partitions {
			c.Write(topic, i, -1, c.Batch(2, 100, 0))
		}
	})
}

// AlterConfigs changes settings of a resource.
func (s *Script) AlterConfigs(kind kmsg.ConfigResourceType, name string, settings ...[2]string) {
	s.Client("alter", func(c *Client) { c.Alter(kind, name, settings...) })
}
