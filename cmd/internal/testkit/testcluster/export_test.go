package testcluster

// KillWithoutStop lets a killed node end before Kill would call Stop, as it can on a busy machine.
func (n *Node) KillWithoutStop() {
	r := n.running.Load()
	r.process.Kill()
	r.node.Stop()
	<-r.ended
}
