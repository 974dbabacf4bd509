package oracle

// readStart notes a log start that a node has stored. It may have crashed before it announced it.
func (g *Monitor) readStart(s *Node, name string) {
	for _, dir := range s.Recovery.LogDirs {
		g.starts[name] = max(g.starts[name], s.Recovery.ReadCheckpoint(dir + "/log-start-offset-checkpoint")[name])
		if w := g.logs[s.ID-1][dir+"/"+name]; w != nil {
			g.starts[name] = max(g.starts[name], w.Start())
		}
	}
}

// HighestStart returns the highest log start offset that a node has had for a partition, which includes
// the one that s has stored. ok is false for a partition that no client of the history uses, whose
// files a workload may have set up.
func (g *Monitor) HighestStart(s *Node, name string) (start int64, ok bool) {
	g.readStart(s, name)
	return g.starts[name], g.r.Rec.Index(name) >= 0
}

// Followed is the node from which a follower fetches a partition, or nil.
func (g *Monitor) Followed(s *Node, name string) *Node {
	c, ok := g.followers[processLog{node: s.ID, boots: s.Boots, name: name}]
	if leader := g.Replicas.LedIn(name, c.epoch); ok && leader > 0 && leader != s.ID {
		return g.r.nodes[leader-1]
	}
	return nil
}
