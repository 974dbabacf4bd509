package seedlogtest

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/adapter/livenode"
	"seedlog/cmd/internal/adapter/stores"
	"seedlog/cmd/internal/declared"
	"seedlog/cmd/internal/testkit/chaos"
	"seedlog/cmd/internal/testkit/inmemory"
	"seedlog/cmd/internal/testkit/testcluster"
	"seedlog/cmd/port"
	"seedlog/node/config"
)

// virtualLatency is the one-way delay of the in-memory network when the cluster runs in testing/synctest.
const virtualLatency = 500 * time.Microsecond

// inVirtualTime reports whether the caller runs in a testing/synctest bubble. There, time.Now has no monotonic
// clock reading, so Round(0), which strips that reading, changes nothing.
func inVirtualTime() bool {
	now := time.Now()
	return now == now.Round(0)
}

func (o *options) check() error {
	switch {
	case o.nodes < 1:
		return fmt.Errorf("a cluster needs at least one node, not %d", o.nodes)
	case inVirtualTime() && !o.inMemory:
		return errors.New("real sockets would stop the clock of testing/synctest: add the option InMemory")
	case inVirtualTime() && o.registry:
		return errors.New("the socket of the option SchemaRegistry would stop the clock of testing/synctest")
	case o.chaosInterval != nil && o.chaos == nil:
		return errors.New("the option ChaosInterval needs the option Chaos")
	case o.chaosInterval != nil:
		o.chaos.Interval = *o.chaosInterval
	}
	for _, e := range o.expectations {
		if err := e.Check(); err != nil {
			return err
		}
	}
	return nil
}

// addresses chooses the address of each node's broker listener and controller listener.
func (o *options) addresses() (brokers, controllers []string, err error) {
	if o.inMemory {
		brokers, controllers = testcluster.InMemoryAddresses(o.nodes)
		return brokers, controllers, nil
	}
	first, err := port.Free(2 * o.nodes)
	for i := range o.nodes {
		brokers = append(brokers, fmt.Sprintf("127.0.0.1:%d", first+i))
		controllers = append(controllers, fmt.Sprintf("127.0.0.1:%d", first+o.nodes+i))
	}
	return brokers, controllers, err
}

// create configures and formats the nodes.
func (c *Cluster) create(o options) error {
	if err := o.check(); err != nil {
		return err
	}
	brokers, controllers, err := o.addresses()
	if err != nil {
		return err
	}
	spec := testcluster.Spec{NoFaults: o.noFaults, OpenStore: stores.OpenForNode}
	if o.chaos != nil {
		spec.PlacementSeed = &o.chaos.Seed
	}
	for i, addr := range brokers {
		n, err := c.configure(o, i+1, addr, controllers)
		if err != nil {
			return err
		}
		spec.Nodes = append(spec.Nodes, n)
	}
	if err := spec.Format(controllers); err != nil {
		return err
	}
	if c.virtual {
		spec.Network = inmemory.NewNetwork(virtualLatency)
		virtualClusters.Add(1)
		c.tb.Cleanup(func() { virtualClusters.Add(-1) })
	} else if o.inMemory {
		spec.Network = inmemory.NewNetwork(0)
	}
	c.inner = testcluster.New(spec)
	c.inner.Audit().Expect(o.expectations)
	for i, n := range c.inner.Nodes() {
		c.nodes = append(c.nodes, &Node{cluster: c, inner: n, addr: brokers[i]})
	}
	if o.chaos != nil {
		return chaos.Check(c.inner, *o.chaos)
	}
	return nil
}

func (c *Cluster) configure(o options, id int, addr string, controllers []string) (testcluster.NodeSpec, error) {
	n, dir := testcluster.NodeSpec{Log: o.log.With("node", id)}, "/data"
	if o.inMemory {
		n.Disk = inmemory.NewDisk()
	} else {
		dir = c.tb.TempDir()
	}
	settings := livenode.LocalSettings(id, addr, controllers, dir)
	maps.Copy(settings, o.settings)
	cfg, unknown, err := config.Parse(settings)
	if len(unknown) > 0 {
		return n, fmt.Errorf("unknown setting %s", strings.Join(unknown, ", "))
	}
	if err != nil {
		return n, err
	}
	for _, d := range cfg.Ignored() {
		c.tb.Logf("seedlogtest: setting %s has no effect: %s", d.Name, d.Reason)
	}
	n.Config = cfg
	if o.inMemory {
		err = checkInMemory(cfg)
	}
	return n, err
}

// apply applies the files of the option Apply.
func (c *Cluster) apply(paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	file, err := declared.ReadFiles(paths, nil)
	if err != nil {
		return err
	}
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Brokers()...), kgo.Dialer(c.inner.DialUnobserved))
	if err != nil {
		return err
	}
	defer cl.Close()
	_, err = file.ApplyAtStart(c.tb.Context(), cl, c.registryURL)
	return err
}

func checkInMemory(cfg *config.Config) error {
	for _, l := range cfg.Listeners {
		if cfg.Protocol(l.Name).UsesTLS() {
			return fmt.Errorf("the option InMemory does not work with TLS, which listener %s uses", l.Name)
		}
	}
	if inVirtualTime() && cfg.ObjectStore().Bucket != "" {
		return errors.New("connections to an object store would stop the clock of testing/synctest: set remote.storage.dir instead")
	}
	return nil
}
