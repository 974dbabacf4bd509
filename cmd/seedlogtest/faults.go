package seedlogtest

import (
	"context"
	"errors"

	"seedlog/cmd/internal/testkit/testbed"
)

// Isolate disconnects a node from all other nodes until [Cluster.Heal]. Clients still reach it, so a leader goes
// on accepting records with acks=1 until it notices that it is isolated.
func (c *Cluster) Isolate(id int) {
	c.tb.Helper()
	c.do(func() error { return c.inner.Isolate(id) })
}

// Heal reconnects all isolated nodes. It does not wait for them to catch up.
func (c *Cluster) Heal() {
	c.tb.Helper()
	c.do(func() error { c.inner.Heal(); return nil })
}

// StopChaos ends the faults of [Chaos]. If Chaos has killed a node, StopChaos waits until that node serves
// again. Call it before the test checks its results.
func (c *Cluster) StopChaos() {
	c.tb.Helper()
	c.must(c.checkUsable())
	if !c.bed.HasChaos() {
		c.must(errors.New("StopChaos needs the option Chaos"))
	}
	_, err := c.bed.StopChaos()
	c.must(err)
}

// Leader returns the ID of the node that leads a partition. If that node is down, paused or isolated,
// Leader waits for its successor.
func (c *Cluster) Leader(topic string, partition int32) int {
	c.tb.Helper()
	return c.leader(testbed.Partition(topic, partition))
}

// MoveLeader makes the node with the given ID the leader of a partition, and waits until it leads. The node
// must have a replica of the partition, and also becomes its preferred leader.
func (c *Cluster) MoveLeader(topic string, partition int32, to int) {
	c.tb.Helper()
	c.move(testbed.Partition(topic, partition), to)
}

// GroupCoordinator returns the ID of the node that coordinates a group. Like [Cluster.Leader], it waits for a
// failover. The group need not exist.
func (c *Cluster) GroupCoordinator(group string) int {
	c.tb.Helper()
	return c.leader(testbed.Group(group))
}

// MoveGroupCoordinator makes a node the coordinator of a group, by applying [Cluster.MoveLeader] to the
// group's partition of __consumer_offsets. Other groups in that partition move too.
func (c *Cluster) MoveGroupCoordinator(group string, to int) {
	c.tb.Helper()
	c.move(testbed.Group(group), to)
}

// TransactionCoordinator is like [Cluster.GroupCoordinator], for a transactional ID.
func (c *Cluster) TransactionCoordinator(transactionalID string) int {
	c.tb.Helper()
	return c.leader(testbed.Transaction(transactionalID))
}

// MoveTransactionCoordinator is like [Cluster.MoveGroupCoordinator], for a transactional ID.
func (c *Cluster) MoveTransactionCoordinator(transactionalID string, to int) {
	c.tb.Helper()
	c.move(testbed.Transaction(transactionalID), to)
}

func (c *Cluster) leader(locate testbed.Locator) int {
	c.tb.Helper()
	c.must(c.checkUsable())
	id, err := c.bed.Leader(context.Background(), locate)
	c.must(err)
	return id
}

func (c *Cluster) move(locate testbed.Locator, to int) {
	c.tb.Helper()
	c.must(c.checkUsable())
	c.must(c.bed.MoveLeader(context.Background(), locate, to))
}
