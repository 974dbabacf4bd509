package oracle

// HighestStart returns the highest log start offset that a node has had for a partition. ok is false
// for a partition that no client of the history uses, whose files a workload may have set up.
func (g *Monitor) HighestStart(name string) (start int64, ok bool) {
	return g.starts[name], g.r.Rec.Index(name) >= 0
}

// Followed is the node from which a follower fetches a partition, or nil.
func (g *Monitor) Followed(s *Node, name string) *Node {
	c, ok := g.copies[processLog{node: s.ID, boots: s.Boots, name: name}]
	if leader := g.Replicas.LedIn(name, c.epoch); ok && leader > 0 && leader != s.ID {
		return g.r.nodes[leader-1]
	}
	return nil
}
