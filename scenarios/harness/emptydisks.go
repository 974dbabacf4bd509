package harness

// A partition whose replicas are all on empty disks waits until an operator accepts the loss. This file is that operator.

import (
	"slices"
	"time"

	"seedlog/checker/cluster"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// ElectEmptyReplicas forces the elections of such partitions from now on. Any other partition must get a leader by itself.
func (c *Cluster) ElectEmptyReplicas() {
	r := c.r
	for _, p := range c.Partitions() {
		down := func(id int32) bool { return !r.Servers[id-1].Ready() || !c.Unfenced(r.Servers[id-1]) }
		// A partition that was created during the replacement of a disk waits too, because the metadata places it on the old disk.
		replaced := func(id int32) bool { return r.Servers[id-1].Replaced }
		waits := p.Leader < 0 && !c.hasEligibleLog(p) && slices.ContainsFunc(p.Replicas, replaced) && c.allReplicasEmpty(p)
		if waits && !slices.ContainsFunc(p.Replicas, down) {
			c.forceElection(p)
		}
	}
	r.World.Sched.At(r.World.Now().Add(time.Second), c.ElectEmptyReplicas)
}

// hasEligibleLog reports whether the controller could elect a member of the ELR by itself. It cannot if each of them has reported
// that it has no log, as after a stop before the log's creation.
func (c *Cluster) hasEligibleLog(p *cluster.Partition) bool {
	if c.r.BlackBox == nil {
		return c.r.Monitor.Quorum.State.HasEligibleLog(p)
	}
	image := c.r.BlackBox.Image
	state := image.Topic(p.Topic).Partition(p.Index)
	return state == nil || slices.ContainsFunc(p.ELR, func(id int32) bool { return image.Broker(id) == nil || !state.DirLost(image.Broker(id)) })
}

// allReplicasEmpty reports whether a partition with a replica on a replaced disk has no record left. The other
// replicas may be empty because they have crashed before they could create their logs.
func (c *Cluster) allReplicasEmpty(p *cluster.Partition) bool {
	if c.r.Monitor != nil {
		return c.r.Monitor.Replicas.Empty(p)
	}
	return len(p.Replicas) == 1 || !slices.ContainsFunc(p.Replicas, func(id int32) bool { return c.r.Servers[id-1].hasRecords(p.Name()) })
}

// hasRecords reports whether the node's log of a partition ends above offset 0.
func (s *Server) hasRecords(partition string) bool {
	return slices.ContainsFunc(s.Recovery.LogDirs, func(dir string) bool { return hasFetched(s.Disk.List(dir + "/" + partition)) })
}

func (c *Cluster) forceElection(p *cluster.Partition) {
	r := c.r
	r.NoteFault("", "an operator asks for an unclean election of %s, whose disks are empty", p.Name())
	r.World.Probe("operator-elected-empty-replica")
	if r.Monitor != nil {
		r.Monitor.Replicas.Forced(p.Name())
	}

	req := wire.Elect(2, time.Second, 1, p.Topic, p.Index)
	addr := r.Servers[p.Replicas[0]-1].Addr()
	e, group := r.Env(time.Second)
	group.Go("unclean election", func(t *task.T) {
		until := t.Now().Add(e.RequestTimeout)
		if conn, err := client.Dial(t, e.Net, addr, "operator", until); err == nil {
			_, _ = conn.Call(t, req, until) // the metadata shows the outcome
			conn.Close()
		}
	})
}
