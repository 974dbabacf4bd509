// Package seedlogtest starts a real Seedlog broker or cluster inside a Go test, and injects faults into it.
//
//	c := seedlogtest.Start(t, seedlogtest.Nodes(3))
//	client, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers()...))
//
// The nodes listen on free ports of 127.0.0.1, keep their data in the test's temporary directory and
// stop when the test ends. With [InMemory] they need neither, and can run in virtual time.
//
// Inject single faults with [Node.Kill], [Node.Pause], [Cluster.Isolate], [Cluster.MoveLeader] and
// [Cluster.DropResponses], or a seeded sequence with [Chaos]. [Cluster.Report] lists the mistakes of
// clients, as far as the brokers could observe them.
//
// Any error fails the test, so call this package from the test's goroutine. [Cluster.Dial],
// [Cluster.Brokers] and the methods of a [Rule] may be called from any goroutine.
package seedlogtest

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"seedlog/cmd/internal/testkit/testbed"
	"seedlog/cmd/internal/testkit/testcluster"
)

// Cluster is a set of nodes in this process.
type Cluster struct {
	tb          testing.TB
	bed         *testbed.Bed
	inner       *testcluster.Cluster
	nodes       []*Node
	inMemory    bool
	virtual     bool // set if the cluster was started inside testing/synctest
	closed      atomic.Bool
	returned    sync.Map // the findings that Report has returned
	printedGaps sync.Map // the lines that RunService has printed as not checked
}

// Start creates a cluster and returns when every node serves clients.
func Start(tb testing.TB, opts ...Option) *Cluster {
	tb.Helper()
	o := options{
		nodes:    1,
		settings: map[string]string{},
		log:      slog.New(slog.NewTextHandler(tb.Output(), &slog.HandlerOptions{Level: slog.LevelError})),
	}
	for _, opt := range opts {
		opt(&o)
	}
	c := &Cluster{tb: tb, inMemory: o.inMemory, virtual: inVirtualTime()}
	c.must(c.create(o))
	tb.Cleanup(c.close)
	c.Start()
	if o.registry {
		c.must(c.bed.StartRegistry())
	}
	c.must(c.apply(o.applyPaths))
	if o.chaos != nil {
		c.must(c.bed.StartChaos(*o.chaos, tb.Output()))
	}
	return c
}

// close ends the faults, prints the report and stops the nodes.
func (c *Cluster) close() {
	c.tb.Helper()
	_, err := c.bed.StopChaos()
	c.check(err)
	c.printReport()
	c.closed.Store(true)
	c.check(c.bed.Close())
}

func (c *Cluster) checkUsable() error {
	switch {
	case c.closed.Load():
		return errors.New("the cluster is closed, because the test that started it has ended")
	case c.inMemory && c.virtual != inVirtualTime():
		return errors.New("start the cluster and its clients inside the same synctest.Test, or both outside")
	}
	return nil
}

func (c *Cluster) must(err error) {
	c.tb.Helper()
	if err != nil {
		c.tb.Fatalf("seedlogtest: %v", err)
	}
}

func (c *Cluster) check(err error) {
	c.tb.Helper()
	if err != nil {
		c.tb.Errorf("seedlogtest: %v", err)
	}
}

// do runs op while the fault injection of [Chaos] is suspended. An error ends the test.
func (c *Cluster) do(op func() error) {
	c.tb.Helper()
	c.must(c.checkUsable())
	c.must(c.bed.Do(op))
}

// stop runs op, which stops nodes. It differs from Cluster.do in two ways: it does nothing once the test has
// ended, and an error marks the test as failed but lets it continue.
func (c *Cluster) stop(op func() error) {
	c.tb.Helper()
	if !c.closed.Load() {
		var err error
		c.do(func() error { err = op(); return nil })
		c.check(err)
	}
}

// Brokers returns the nodes' client addresses as host:port. They stay the same after a restart.
func (c *Cluster) Brokers() []string { return c.bed.Brokers() }

// Dial connects to a node. Pass this method to the Kafka client as its dialer. That is required with
// [InMemory], and harmless otherwise.
func (c *Cluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if err := c.checkUsable(); err != nil {
		return nil, fmt.Errorf("seedlogtest: %w", err)
	}
	return c.inner.Dial(ctx, network, address)
}

// Node returns the node with the given ID. IDs start at 1.
func (c *Cluster) Node(id int) *Node {
	c.tb.Helper()
	_, err := c.inner.Node(id)
	c.must(err)
	return c.nodes[id-1]
}

// Start starts every stopped or killed node and waits until all serve.
func (c *Cluster) Start() {
	c.tb.Helper()
	c.do(func() error { return c.inner.Start(context.Background()) })
}

// Stop stops every node cleanly. The data is kept until the test ends.
func (c *Cluster) Stop() {
	c.tb.Helper()
	c.stop(c.inner.Stop)
}

// Restart stops all nodes and starts them again on the same data.
func (c *Cluster) Restart() {
	c.tb.Helper()
	c.Stop()
	c.Start()
}

// SchemaRegistryURL returns the value of schema.registry.url. It needs the option [SchemaRegistry].
func (c *Cluster) SchemaRegistryURL() string {
	c.tb.Helper()
	if c.bed.RegistryURL() == "" {
		c.must(errors.New("the cluster has no schema registry: add the option SchemaRegistry"))
	}
	return c.bed.RegistryURL()
}
