// Package coordinator replays the records of __consumer_offsets, __transaction_state and
// __share_group_state, by Kafka's schemas, and checks that each batch is a legal step from the state before it.
//
// States are immutable. Apply returns a new one that shares what the batch did not touch, so a
// caller can keep the state after every batch.
package coordinator

import "strconv"

// Partition identifies a partition by topic name and index.
type Partition struct {
	Topic string
	Index int32
}

func (p Partition) String() string { return p.Topic + "-" + strconv.Itoa(int(p.Index)) }
