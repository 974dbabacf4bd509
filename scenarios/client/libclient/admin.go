package libclient

import (
	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// Deleter deletes the records of one partition, and polls to see whether they reappear.
type Deleter struct {
	*Client
	Partition
	// FirstEpoch is the partition's leader epoch when the client started. A new client can still find an earlier
	// leader, which may have missed the deletions of an earlier Deleter.
	FirstEpoch int32
	// unconfirmed is the connection on which the last deletion was acknowledged. It is reset to nil once a fetch
	// succeeds on that connection. That fetch confirms the broker's leader epoch, so the client then ignores older
	// leaders, which may still have the deleted records.
	unconfirmed *client.Conn
}

// Delete deletes the records below an offset.
func (d *Deleter) Delete(t *task.T, below int64) {
	op := d.begin(contract.Op{Kind: contract.Delete, Partition: d.Partition.String(), Offset: below})
	_, r := d.call(t, d.Partition, wire.DeleteRecords(0, d.Env.RequestTimeout, d.Topic.Name, d.Index, below))
	if d.end(op, r == succeed) {
		d.unconfirmed = d.answered
	}
}

// ReadFirst polls the beginning of the partition.
func (d *Deleter) ReadFirst(t *task.T) {
	at := &Cursor{Partition: d.Partition}
	d.Seek(t, at, Earliest)
	d.poll(t, at, func() bool {
		if d.answered == d.unconfirmed {
			d.unconfirmed = nil
		}
		_, epoch := d.Env.Leader(d.Topic, d.Index)
		replaced := 0 <= epoch && epoch < d.FirstEpoch
		return d.unconfirmed == nil && !replaced
	})
}

// DeleteTopic deletes a topic by its ID.
func (c *Client) DeleteTopic(t *task.T, topic *client.Topic) {
	c.call(t, client.AnyBroker{}, wire.DeleteTopicByID(c.Env.RequestTimeout, topic.ID))
}

// AddPartition adds a partition to a topic, and returns it.
func (c *Client) AddPartition(t *task.T, topic *client.Topic) Partition {
	c.call(t, client.AnyBroker{}, wire.CreatePartitions(0, c.Env.RequestTimeout, topic.Name, topic.Partitions+1))
	topic.Partitions++
	return Partition{Topic: topic, Index: topic.Partitions - 1}
}
