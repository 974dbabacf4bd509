package oracle

// readStart raises g.starts[name] to the partition's log start offset on the disk of s. Watching the node's
// reports is not enough, since it may have crashed after storing the offset and before reporting it.
func (g *Monitor) readStart(s *Node, name string) {
	for _, dir := range s.Recovery.LogDirs {
		g.starts[name] = max(g.starts[name], s.Recovery.ReadCheckpoint(dir + "/log-start-offset-checkpoint")[name])
		if w := g.logs[s.ID-1][dir+"/"+name]; w != nil {
			g.starts[name] = max(g.starts[name], w.Start())
		}
	}
}

// restarting records that s begins to empty its log and to restart it at offset. Until it has done so, its files end
// below that offset. That loses nothing as far as some replica has deleted the records before.
func (g *Monitor) restarting(s *Node, name string, offset int64) {
	g.Replicas.Starts(s.ID, name, min(offset, g.starts[name]))
}

// HighestStart returns the highest log start offset that any node has had for the named partition, including
// the offset now on the disk of s. ok is false if the partition is not in the clients' history. The result is
// unreliable then, because a workload may have written that partition's files directly.
func (g *Monitor) HighestStart(s *Node, name string) (start int64, ok bool) {
	g.readStart(s, name)
	return g.starts[name], g.r.Rec.Index(name) >= 0
}

// Followed returns the leader from which node s fetches the named partition, or nil if s follows none.
func (g *Monitor) Followed(s *Node, name string) *Node {
	c, ok := g.followers[processLog{node: s.ID, boots: s.Boots, name: name}]
	if leader := g.Replicas.LedIn(name, c.epoch); ok && leader > 0 && leader != s.ID {
		return g.r.nodes[leader-1]
	}
	return nil
}
