package seedlogtest

import (
	"context"
	"errors"

	"seedlog/cmd/internal/testkit/testcluster"
)

// Isolate cuts a node off from all other nodes until [Cluster.Heal]. Clients still reach it, so a leader
// goes on accepting records with acks=1 until it notices.
func (c *Cluster) Isolate(id int) {
	c.tb.Helper()
	c.do(func() error { return c.inner.Isolate(id) })
}

// Heal reconnects all isolated nodes. It does not wait for them to catch up.
func (c *Cluster) Heal() {
	c.tb.Helper()
	c.do(func() error { c.inner.Heal(); return nil })
}

// StopChaos ends the faults of [Chaos], and returns when a node that it killed serves again. Call it
// before the test checks its results.
func (c *Cluster) StopChaos() {
	c.tb.Helper()
	c.must(c.checkUsable())
	if c.chaos == nil {
		c.must(errors.New("StopChaos needs the option Chaos"))
	}
	c.must(c.chaos.Stop())
}

// Leader returns the ID of the node that leads a partition. If that node is down, paused or isolated,
// Leader waits for its successor.
func (c *Cluster) Leader(topic string, partition int32) int {
	c.tb.Helper()
	return c.leader(named(topic, partition))
}

// MoveLeader makes a node the leader of a partition, and waits until it is. The node must have a replica,
// which also becomes the preferred one.
func (c *Cluster) MoveLeader(topic string, partition int32, to int) {
	c.tb.Helper()
	c.move(named(topic, partition), to)
}

// GroupCoordinator is [Cluster.Leader] for the coordinator of a group. The group need not exist.
func (c *Cluster) GroupCoordinator(group string) int {
	c.tb.Helper()
	return c.leader(c.coordinating(testcluster.GroupCoordinator, group))
}

// MoveGroupCoordinator is [Cluster.MoveLeader] for the coordinator of a group. Groups that share its
// partition of __consumer_offsets move too.
func (c *Cluster) MoveGroupCoordinator(group string, to int) {
	c.tb.Helper()
	c.move(c.coordinating(testcluster.GroupCoordinator, group), to)
}

// TransactionCoordinator is [Cluster.GroupCoordinator] for a transactional ID.
func (c *Cluster) TransactionCoordinator(transactionalID string) int {
	c.tb.Helper()
	return c.leader(c.coordinating(testcluster.TxnCoordinator, transactionalID))
}

// MoveTransactionCoordinator is [Cluster.MoveGroupCoordinator] for a transactional ID.
func (c *Cluster) MoveTransactionCoordinator(transactionalID string, to int) {
	c.tb.Helper()
	c.move(c.coordinating(testcluster.TxnCoordinator, transactionalID), to)
}

// locator returns the partition whose leader is to be looked up or moved.
type locator func() (testcluster.Partition, error)

func named(topic string, partition int32) locator {
	return func() (testcluster.Partition, error) {
		return testcluster.Partition{Topic: topic, Index: partition}, nil
	}
}

func (c *Cluster) coordinating(typ testcluster.CoordinatorType, key string) locator {
	return func() (testcluster.Partition, error) {
		return c.inner.CoordinatorPartition(context.Background(), typ, key)
	}
}

func (c *Cluster) leader(locate locator) (id int) {
	c.tb.Helper()
	c.do(func() error {
		p, err := locate()
		if err == nil {
			id, err = c.inner.Leader(context.Background(), p)
		}
		return err
	})
	return id
}

func (c *Cluster) move(locate locator, to int) {
	c.tb.Helper()
	c.do(func() error {
		p, err := locate()
		if err != nil {
			return err
		}
		return c.inner.MoveLeader(context.Background(), p, to)
	})
}
