package oracle

// Followed is the node from which a follower fetches a partition, or nil.
func (g *Monitor) Followed(s *Node, name string) *Node {
	c, ok := g.copies[processLog{node: s.ID, boots: s.Boots, name: name}]
	if leader := g.Replicas.LedIn(name, c.epoch); ok && leader > 0 && leader != s.ID {
		return g.r.nodes[leader-1]
	}
	return nil
}
