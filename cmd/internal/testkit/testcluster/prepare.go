package testcluster

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// KillAll kills every node that runs. With powerOff, the disks of all nodes also lose what was not synced.
func (c *Cluster) KillAll(powerOff bool) error {
	if c.noFaults != nil {
		return c.noFaults
	}
	if powerOff && c.nodes[0].spec.Disk == nil {
		return errRealDisk
	}

	// All processes die before the first is waited for. Otherwise the last nodes would have time to take over from the first.
	c.Image() // the cluster caches the metadata, because there is no node to ask afterwards
	for _, n := range c.nodes {
		if r := n.running.Load(); r != nil {
			r.process.Kill()
		}
	}
	err := c.Stop()

	if powerOff {
		for _, n := range c.nodes {
			n.spec.Disk.PowerOff()
		}
	}
	return err
}

// Restore reconnects, resumes and starts all nodes, including those that have failed. It waits until all replicas are in sync.
func (c *Cluster) Restore(ctx context.Context) error {
	c.Heal()
	for _, n := range c.nodes {
		if n.Failure() != nil {
			_ = n.Stop() // it returns that failure
		} else if r := n.running.Load(); r != nil && r.paused() {
			r.process.Resume()
		}
	}
	if err := c.Start(ctx); err != nil {
		return err
	}
	return retry(ctx, func() error { return retriableUnlessPermanent(c.CheckWhole()) })
}

// AwaitLeaders waits until each partition of a topic has a leader that all available nodes know.
func (c *Cluster) AwaitLeaders(ctx context.Context, name string) error {
	topic := c.Image().Topic(name)
	if topic == nil {
		return fmt.Errorf("there is no topic %q", name)
	}
	for i := range topic.Partitions {
		if _, err := c.Leader(ctx, Partition{name, int32(i)}); err != nil {
			return err
		}
	}
	return nil
}

// WarmUp creates the topics of the group and transaction coordinators, and has each node get a block of producer IDs.
// Otherwise the first client to need one of these gets a retriable error, after which it waits for up to a second.
func (c *Cluster) WarmUp(ctx context.Context) error {
	for _, typ := range []CoordinatorType{GroupCoordinator, TxnCoordinator} {
		p, err := c.CoordinatorPartition(ctx, typ, "seedlog")
		if err == nil {
			err = c.AwaitLeaders(ctx, p.Topic)
		}
		if err != nil {
			return err
		}
	}
	for _, n := range c.nodes {
		if err := retry(ctx, func() error { return retriableUnlessPermanent(n.takeProducerID(ctx)) }); err != nil {
			return err
		}
	}
	return nil
}

func (n *Node) takeProducerID(ctx context.Context) error {
	resp, err := request[*kmsg.InitProducerIDResponse](ctx, n, kmsg.NewPtrInitProducerIDRequest(), 4)
	if err != nil {
		return err
	}
	return firstError(resp.ErrorCode)
}

// DeleteTopic deletes a topic, and waits until no available node knows it.
func (c *Cluster) DeleteTopic(ctx context.Context, name string) error {
	topic := c.Image().Topic(name)
	if topic == nil {
		return fmt.Errorf("there is no topic %q", name)
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: topic.ID}} // by ID, so that a retry spares a new topic of that name
	return retry(ctx, func() error {
		if err := c.CheckQuorum(); err != nil {
			return err
		}
		for _, n := range c.availableNodes() {
			if image := n.image(); image == nil || image.TopicByID(topic.ID) == nil {
				continue
			}
			resp, err := request[*kmsg.DeleteTopicsResponse](ctx, n, req, 6)
			if err == nil && len(resp.Topics) > 0 {
				err = firstError(resp.Topics[0].ErrorCode)
			}
			if err == nil {
				err = fmt.Errorf("node %d still has topic %q", n.id, name)
			}
			return retriableUnlessPermanent(err)
		}
		return nil
	})
}
