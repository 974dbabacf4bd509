package testcluster

// The cluster's state is read from the nodes' memory, which costs no requests and needs no credentials.

import (
	"fmt"
	"slices"

	"seedlog/node/meta"
	"seedlog/node/replica"
)

// Image returns the newest metadata that any node has had.
func (c *Cluster) Image() *meta.Image {
	for _, n := range c.nodes {
		image := n.image()
		for known := c.image.Load(); image != nil && image.Offset > known.Offset; known = c.image.Load() {
			c.image.CompareAndSwap(known, image)
		}
	}
	return c.image.Load()
}

// image returns the node's metadata, or nil if the node is not serving.
func (n *Node) image() *meta.Image {
	r := n.running.Load()
	if r == nil {
		return nil
	}
	stats, _ := r.node.Stats()
	return stats.Metadata
}

// Replica returns a node's replica of a partition, or nil.
func (c *Cluster) Replica(id int, key replica.Key) *replica.Partition {
	n, err := c.Node(id)
	if err != nil {
		return nil
	}
	if r := n.running.Load(); r != nil {
		for _, p := range r.node.Replicas() {
			if p.Key() == key {
				return p
			}
		}
	}
	return nil
}

// LeaderReplica returns the leader's replica of a partition. It returns nil if the leader is unavailable or
// does not yet know that it leads.
func (c *Cluster) LeaderReplica(key replica.Key) *replica.Partition {
	state := c.Image().Partition(key.Topic, key.Partition)
	if state == nil || c.checkAvailable(int(state.Leader)) != nil {
		return nil
	}
	if p := c.Replica(int(state.Leader), key); p != nil && p.Leads(state.LeaderEpoch) {
		return p
	}
	return nil
}

func (c *Cluster) checkAvailable(id int) error {
	n, err := c.Node(id)
	if err == nil {
		_, err = n.available()
	}
	return err
}

func (c *Cluster) availableNodes() []*Node {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *Node) bool { return c.checkAvailable(n.id) != nil })
}

// Available is the number of nodes that run, and are neither paused nor isolated.
func (c *Cluster) Available() int { return len(c.availableNodes()) }

// CheckQuorum returns an error unless a majority of the nodes is available.
func (c *Cluster) CheckQuorum() error {
	if available := c.Available(); 2*available <= len(c.nodes) {
		return fmt.Errorf("the controller needs a majority, and %d of %d nodes are available", available, len(c.nodes))
	}
	return nil
}

// failingOver reports whether some partition has no working leader now, but the controller can still elect
// one.
func (c *Cluster) failingOver() bool {
	if c.CheckQuorum() != nil {
		return false
	}
	for topic := range c.Image().Topics() {
		for i, p := range topic.Partitions {
			electable := slices.ContainsFunc(slices.Concat(p.ISR, p.ELR), func(id int32) bool { return c.checkAvailable(int(id)) == nil })
			if electable && c.LeaderReplica(replica.Key{Topic: topic.ID, Partition: int32(i)}) == nil {
				return true
			}
		}
	}
	return false
}

// CheckWhole returns an error unless every node serves and every replica is in sync.
func (c *Cluster) CheckWhole() error {
	image := c.Image()
	for _, n := range c.nodes {
		running, err := n.available()
		if err != nil {
			return err
		}
		if err := running.CheckReady(); err != nil {
			return fmt.Errorf("node %d is not ready: %w", n.id, err)
		}
		if own := n.image(); own == nil || own.Offset < image.Offset {
			return fmt.Errorf("node %d lacks the latest metadata", n.id)
		}
	}
	for topic := range image.Topics() {
		for i, p := range topic.Partitions {
			if p.Leader == meta.NoLeader || len(p.ISR) < len(p.Replicas) || reassigning(p) {
				return fmt.Errorf("partition %d of topic %q has replicas that are not in sync", i, topic.Name)
			}
		}
	}
	return nil
}

func reassigning(p *meta.Partition) bool { return len(p.AddingReplicas)+len(p.RemovingReplicas) > 0 }

// CheckDispensable returns nil if the cluster could still accept all writes while node n is down, provided
// that the other nodes are healthy.
func (c *Cluster) CheckDispensable(n *Node) error {
	if len(c.nodes) < 3 {
		return fmt.Errorf("a quorum of %d needs every node", len(c.nodes))
	}
	running, err := n.available()
	if err != nil {
		return err
	}
	image := c.Image()
	for _, p := range running.Replicas() {
		state := image.Partition(p.Key().Topic, p.Key().Partition)
		needed := max(1, int(p.Settings().MinInsyncReplicas))
		switch {
		case state == nil || len(state.ISR) > needed:
		case len(state.Replicas) == 1:
			return fmt.Errorf("node %d has the only replica of partition %d of topic %q", n.id, p.Key().Partition, p.Topic())
		default:
			return fmt.Errorf("topic %q has %d replicas and min.insync.replicas=%d", p.Topic(), len(state.Replicas), needed)
		}
	}
	return nil
}
