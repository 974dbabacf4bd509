package testcluster

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/internal/testkit/faulthost"
	"seedlog/net"
	"seedlog/node"
	"seedlog/node/config"
)

const startTimeout = time.Minute

var errRealDisk = errors.New("a real disk cannot lose power: start the cluster with InMemory")

// Node is one node of a Cluster.
type Node struct {
	cluster   *Cluster
	id        int
	spec      NodeSpec
	launching sync.Mutex
	running   atomic.Pointer[incarnation] // nil while stopped
}

// incarnation is one run of a node, from its start until it stops or is killed.
type incarnation struct {
	node         *node.Node
	process      *faulthost.Process // nil in a cluster without faults
	stopping     atomic.Bool
	ready, ended chan struct{}
	err          error // set before the channel `ended` is closed
}

func (r *incarnation) paused() bool { return r.process != nil && r.process.Paused() }

func (r *incarnation) killed() bool { return r.process != nil && r.process.Dead() }

// meantToEnd reports whether the end of the node is no failure. A killed node may end before it is asked to stop.
func (r *incarnation) meantToEnd() bool { return r.stopping.Load() || r.killed() }

func (r *incarnation) requestStop() {
	r.stopping.Store(true)
	if r.process != nil {
		r.process.Resume()
	}
	r.node.Stop()
}

// ID returns the node's ID.
func (n *Node) ID() int { return n.id }

// Config returns the node's static settings.
func (n *Node) Config() *config.Config { return n.spec.Config }

// Running reports whether the node was started, and not stopped or killed since.
func (n *Node) Running() bool { return n.running.Load() != nil }

// Available reports whether the node runs, and is neither paused nor isolated.
func (n *Node) Available() bool {
	_, err := n.available()
	return err == nil
}

// Failure returns why the node has ended by itself, or nil.
func (n *Node) Failure() error {
	r := n.running.Load()
	if r == nil || r.meantToEnd() {
		return nil
	}
	select {
	case <-r.ended:
		return errors.Join(fmt.Errorf("node %d has ended by itself", n.id), r.err)
	default:
		return nil
	}
}

// Start starts the node if it is stopped, and waits until it serves.
func (n *Node) Start(ctx context.Context) error {
	if err := n.launch(false); err != nil {
		return err
	}
	r := n.running.Load()
	if r == nil {
		return fmt.Errorf("node %d was stopped while it started", n.id)
	}
	if r.paused() {
		return fmt.Errorf("node %d is paused, not stopped: call Resume", n.id)
	}
	select {
	case <-r.ready:
		return nil
	case <-r.ended:
		return errors.Join(fmt.Errorf("node %d ended while it started", n.id), n.Stop())
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(startTimeout):
		return fmt.Errorf("node %d does not serve after %v; is a majority of the nodes running?", n.id, startTimeout)
	}
}

// Rejoin is like [Node.Start], for nodes that return one by one after an outage. No node can serve without a majority, so
// Rejoin does not wait while most nodes are stopped. The node that completes the majority also
// waits for those that came before it.
func (n *Node) Rejoin(ctx context.Context) error {
	if err := n.launch(false); err != nil {
		return err
	}
	running := slices.DeleteFunc(slices.Clone(n.cluster.nodes), func(other *Node) bool { return !other.Running() })
	if n.Available() && 2*len(running) <= len(n.cluster.nodes) {
		return nil
	}

	if err := n.Start(ctx); err != nil {
		return err
	}
	for _, other := range n.cluster.availableNodes() {
		if err := other.Start(ctx); err != nil {
			return err
		}
	}
	return nil
}

// launch starts a stopped node without waiting for it. If headStart is set, the node begins a quorum election
// at once.
func (n *Node) launch(headStart bool) error {
	n.launching.Lock()
	defer n.launching.Unlock()
	if n.Running() {
		return nil
	}
	if n.cluster.links.Isolated(n.id) {
		return fmt.Errorf("node %d cannot start while it is isolated: call Heal first", n.id)
	}
	objects, release, err := n.cluster.openStore(n.spec.Config, n.spec.Log)
	if err != nil {
		return fmt.Errorf("node %d: %w", n.id, err)
	}
	rt := live.New(live.Options{})
	host, process := n.host(rt, headStart)
	host.Objects = objects
	r := &incarnation{node: node.New(host, *n.spec.Config), process: process, ready: make(chan struct{}), ended: make(chan struct{})}
	n.running.Store(r)
	task.NewGroup(host.RT, "main").Go("main", func(t *task.T) {
		r.run(t)
		release()
		if !r.meantToEnd() {
			select {
			case n.cluster.failed <- struct{}{}:
			default:
			}
		}
		close(r.ended)
	})
	return nil
}

func (n *Node) host(rt *live.Runtime, headStart bool) (node.Host, *faulthost.Process) {
	c := n.cluster
	host := livenode.Host(rt, n.spec.Log)
	host.StopsPromptly = true
	if headStart {
		host.RT = &headStartRuntime{Runtime: rt, left: 2 * time.Duration(n.spec.Config.ControllerElectionTimeoutMs) * time.Millisecond}
	}
	if n.spec.Disk != nil {
		host.Disk = n.spec.Disk.Mount(rt)
	}
	if c.network != nil {
		host.Net = c.network
	}
	if c.placementSeed != nil {
		host.PlacementRand = func(topic string) *rand.Rand {
			return rand.New(rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, *c.placementSeed, "/", topic))))
		}
	}
	if c.noFaults != nil {
		return host, nil
	}
	if c.observeTLS {
		decryptFirst(&host, n.spec.Config)
	}
	process := faulthost.Wrap(&host, n.id, c.links, func(conn net.Conn) faulthost.ClientConn { return c.interceptor.Wrap(n.id, conn) })
	return host, process
}

// run runs the node in a subgroup of t's group. It returns when the node and all its tasks have ended.
func (r *incarnation) run(t *task.T) {
	g := t.Group().Sub("node")
	g.Go("ready", func(t *task.T) {
		if r.node.Ready().Wait(t, clock.Never) == task.Woken {
			close(r.ready)
		}
	})
	g.Go("node", func(t *task.T) {
		if err := r.node.Run(t); !r.killed() {
			r.err = err
		}
		g.Stop()
	})
	g.Wait(t)
	if r.process != nil {
		r.process.CloseFiles(t)
	}
}

// Stop stops the node cleanly if it is running. It returns the node's failure, if there was one.
func (n *Node) Stop() error {
	r := n.running.Load()
	if r == nil {
		return nil
	}
	r.requestStop()
	<-r.ended
	if n.running.CompareAndSwap(r, nil) && r.err != nil {
		return fmt.Errorf("node %d: %w", n.id, r.err)
	}
	return nil
}

// process returns the node's process, or an error if faults cannot be injected into it.
func (n *Node) process() (*faulthost.Process, error) {
	r := n.running.Load()
	switch {
	case n.cluster.noFaults != nil:
		return nil, n.cluster.noFaults
	case r == nil:
		return nil, fmt.Errorf("node %d is not running", n.id)
	}
	return r.process, nil
}

// Kill ends the node as kill -9 does.
func (n *Node) Kill() error {
	p, err := n.process()
	if err != nil {
		return err
	}
	n.cluster.Image() // make the cluster cache the metadata now, because there may be no running node to ask afterwards
	p.Kill()
	return n.Stop()
}

// PowerOff kills the node and discards the writes that it had not synced to disk.
func (n *Node) PowerOff() error {
	if n.spec.Disk == nil {
		return errRealDisk
	}
	if err := n.Kill(); err != nil {
		return err
	}
	n.spec.Disk.PowerOff()
	return nil
}

// Pause stops the node as SIGSTOP does.
func (n *Node) Pause() error {
	p, err := n.process()
	if err == nil && !p.Pause() {
		err = fmt.Errorf("node %d is already paused", n.id)
	}
	return err
}

// Resume ends a pause.
func (n *Node) Resume() error {
	p, err := n.process()
	if err == nil && !p.Resume() {
		err = fmt.Errorf("node %d is not paused", n.id)
	}
	return err
}

// available returns the node, or an error if it is stopped, paused or isolated.
func (n *Node) available() (*node.Node, error) {
	r := n.running.Load()
	switch {
	case r == nil || r.killed():
		return nil, fmt.Errorf("node %d is not running", n.id)
	case r.paused():
		return nil, fmt.Errorf("node %d is paused", n.id)
	case n.cluster.links.Isolated(n.id):
		return nil, fmt.Errorf("node %d is isolated", n.id)
	}
	return r.node, nil
}
