package seedlogtest

import (
	"context"
	"errors"

	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/disk/osfs"
)

// Node is one node of a [Cluster].
type Node struct {
	cluster *Cluster
	inner   *testcluster.Node
	addr    string
}

// Addr returns the node's client address as host:port.
func (n *Node) Addr() string { return n.addr }

// Dir returns the node's log directory. With [InMemory] and on Windows there is none, and the test fails.
func (n *Node) Dir() string {
	if n.cluster.inMemory || !osfs.Supported {
		n.cluster.tb.Helper()
		n.cluster.must(errors.New("a node in memory has no directory"))
	}
	return n.inner.Config().LogDirs[0]
}

// Start starts the node if it is stopped or was killed, and waits until it serves. A node can serve only if a
// majority of the nodes is running: use [Cluster.Start] to start several at once.
func (n *Node) Start() {
	n.cluster.tb.Helper()
	n.cluster.do(func() error { return n.inner.Start(context.Background()) })
}

// Stop moves the node's leaderships to other nodes and stops it, if it is running.
func (n *Node) Stop() {
	n.cluster.tb.Helper()
	n.cluster.stop(n.inner.Stop)
}

// Restart stops the node and starts it again on the same data and address.
func (n *Node) Restart() {
	n.cluster.tb.Helper()
	n.Stop()
	n.Start()
}

// Kill ends the node as kill -9 does. Its connections close, it hands over no leadership, and its disk
// keeps all that it wrote. It stays down until [Node.Start]. The node must be running.
func (n *Node) Kill() {
	n.cluster.tb.Helper()
	n.cluster.do(n.inner.Kill)
}

// PowerOff is [Node.Kill], but the disk also loses all that the node had not synced. It needs [InMemory].
func (n *Node) PowerOff() {
	n.cluster.tb.Helper()
	n.cluster.do(n.inner.PowerOff)
}

// Pause freezes the node as SIGSTOP or a long garbage collection does. Its connections stay open, and it
// answers neither clients nor other nodes until [Node.Resume]. The node must be running and not paused.
func (n *Node) Pause() {
	n.cluster.tb.Helper()
	n.cluster.do(n.inner.Pause)
}

// Resume lets a paused node continue. The node must be paused.
func (n *Node) Resume() {
	n.cluster.tb.Helper()
	n.cluster.do(n.inner.Resume)
}
