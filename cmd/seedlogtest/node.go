package seedlogtest

import (
	"log/slog"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/livenode"
	"seedlog/node"
	"seedlog/node/config"
	"seedlog/node/meta"
	"seedlog/node/quorum"
)

const startTimeout = time.Minute

// Node is one node of a [Cluster].
type Node struct {
	tb      testing.TB
	cfg     *config.Config
	addr    string
	log     *slog.Logger
	running *incarnation // nil while stopped
}

// incarnation is one run of a node.
type incarnation struct {
	node         *node.Node
	ready, ended chan struct{}
	err          error // set before ended is closed
}

// Addr returns the node's client address as host:port.
func (n *Node) Addr() string { return n.addr }

// Dir returns the node's log directory.
func (n *Node) Dir() string { return n.cfg.LogDirs[0] }

// Start starts the node if it is stopped, and waits until it serves. That needs a majority of the
// nodes: use [Cluster.Start] to start several at once.
func (n *Node) Start() {
	n.tb.Helper()
	n.launch()
	select {
	case <-n.running.ready:
	case <-n.running.ended:
		n.Stop() // reports the error
		n.tb.FailNow()
	case <-time.After(startTimeout):
		n.tb.Fatalf("seedlogtest: node %d does not serve after %v; is a majority of the nodes running?", n.cfg.NodeID, startTimeout)
	}
}

// Stop moves the node's leaderships to other nodes and stops it, if it is running.
func (n *Node) Stop() {
	n.tb.Helper()
	r := n.running
	if r == nil {
		return
	}
	n.running = nil
	r.node.Stop()
	<-r.ended
	if r.err != nil {
		n.tb.Errorf("seedlogtest: node %d: %v", n.cfg.NodeID, r.err)
	}
}

// Restart stops the node and starts it again on the same data and address.
func (n *Node) Restart() {
	n.tb.Helper()
	n.Stop()
	n.Start()
}

// launch starts a stopped node without waiting for it.
func (n *Node) launch() {
	if n.running != nil {
		return
	}
	rt := live.New(live.Options{})
	host := livenode.Host(rt, n.log)
	objects, release, err := livenode.NodeObjectStore(n.cfg, n.log)
	if err != nil {
		n.tb.Fatalf("seedlogtest: node %d: %v", n.cfg.NodeID, err)
	}
	host.Objects = objects
	r := &incarnation{node: node.New(host, *n.cfg), ready: make(chan struct{}), ended: make(chan struct{})}
	n.running = r
	go func() {
		defer close(r.ended)
		defer release()
		live.Main(rt, func(t *task.T) {
			g := t.Group().Sub("ready")
			g.Go("ready", func(t *task.T) {
				if r.node.Ready().Wait(t, clock.Never) == task.Woken {
					close(r.ready)
				}
			})
			r.err = r.node.Run(t)
			g.Stop()
			g.Wait(t)
		})
	}()
}

func (n *Node) format(clusterID, voters string) (err error) {
	spec := quorum.FormatSpec{
		LogDirs: n.cfg.LogDirs, MetadataLogDir: n.cfg.MetadataLogDir, NodeID: n.cfg.NodeID, ClusterID: clusterID,
		Voters: quorum.InitialVoters, Entropy: livenode.Entropy, UnixMilli: time.Now().UnixMilli(),
	}
	if spec.Initial, err = quorum.ParseInitialVoters(voters, "CONTROLLER"); err != nil {
		return err
	}
	if spec.Records, err = meta.InitialRecords("", nil, true); err != nil {
		return err
	}
	rt := live.New(live.Options{})
	live.Main(rt, func(t *task.T) { _, err = quorum.Format(t, livenode.Host(rt, n.log).Disk, spec) })
	return err
}
