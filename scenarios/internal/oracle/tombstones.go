package oracle

import (
	"slices"
	"strconv"

	"seedlog/checker"
	"seedlog/node/meta"
)

// expiredRecord is a tombstone or marker that was permitted to expire on some replica.
type expiredRecord struct {
	offset int64
	// holders had synced it by then, and have not copied that part of the log again.
	holders []int32
}

// checkExpired is I23 for the tombstones and markers that a swap removes for their age: every other
// replica has them, or it could keep a deleted key or an open transaction for good.
func (c *Cleanup) checkExpired(s *Node, name string, p *pass) {
	expired := c.r.archives[name].Expired()
	if c.r.Monitor == nil || len(expired) == 0 {
		return
	}
	c.r.Monitor.Refresh()
	m := c.r.Monitor.Quorum.State.Named(name)
	if m == nil {
		return
	}
	ends, durable := c.r.Monitor.Replicas.Ends(name), map[int32]int64{}
	for _, id := range m.Replicas {
		o := c.r.nodes[id-1]
		if i := slices.IndexFunc(o.Recovery.Dirs(), func(dir string) bool { return Base(dir) == name }); i >= 0 && m.Member(id) {
			dir := o.Recovery.Dirs()[i]
			durable[id] = durableEnd(o, dir, o.Recovery.ParseLogs(dir).Stored())
		}
	}
	for _, offset := range expired {
		e := expiredRecord{offset: offset}
		for _, id := range m.Replicas {
			if offset < durable[id] {
				e.holders = append(e.holders, id)
			}
			if id == s.ID {
				continue
			}
			if c.r.Count(checker.Expiries, 1); offset < ends[id] {
				continue
			}
			if !slices.ContainsFunc(p.images, func(image *meta.Image) bool { return !lags(image, name, id) }) {
				c.r.Failf("I23", name, "node %d expires the tombstone or marker at offset %d, but node %d ends at %d and was outside the ISR throughout",
					s.ID, offset, id, ends[id])
				c.r.Found = true
				return
			}
			c.r.Excuse(checker.Expiries, checker.MissedExpiry)
		}
		c.expired[name] = append(c.expired[name], e)
	}
}

// lags reports whether an image shows a broker as a replica of a partition that is not in the ISR.
func lags(image *meta.Image, partition string, id int32) bool {
	topic := image.Topic(topicOf(partition))
	index, _ := strconv.Atoi(partition[len(topicOf(partition))+1:])
	if topic == nil || topic.Partition(int32(index)) == nil {
		return false
	}
	p := topic.Partition(int32(index))
	return slices.Contains(p.Replicas, id) && !slices.Contains(p.ISR, id)
}

// copiesAgain notes that a replica's log now ends at an offset. It may copy the rest from replicas that
// were compacted differently.
func (c *Cleanup) copiesAgain(s *Node, name string, end int64) {
	for i, e := range c.expired[name] {
		if e.offset >= end {
			c.expired[name][i].holders = slices.DeleteFunc(e.holders, func(id int32) bool { return id == s.ID })
		}
	}
}

// missed lists the expired records that a replica need not have seen.
func (c *Cleanup) missed(s *Node, dir string) (offsets []int64) {
	for _, e := range c.expired[Base(dir)] {
		// A repair copies a range from another replica.
		if !slices.Contains(e.holders, s.ID) || s.Disk.HadFlaws(dir) {
			offsets = append(offsets, e.offset)
		}
	}
	return offsets
}
