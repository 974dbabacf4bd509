//go:build linux

package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/harness/localnode"
	"seedlog/cmd/port"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/dev"
	"seedlog/cmd/seedlog/internal/rig"
)

type clusterBenchFlags struct {
	comparison
	requests int
	window   time.Duration
}

func benchClusterCommand() *cobra.Command {
	var f clusterBenchFlags
	c := &cobra.Command{
		Use:   "cluster",
		Short: "Compare a cluster of three nodes on this machine with one node",
		Long: `Compare a cluster of three nodes on this machine with one node, in alternating rounds:

  throughput  acks=all, three replicas, min.insync.replicas=2, against the node's acks=1
  latency     the same with one request in flight
  follower    the throughput of a node's other partitions while one partition's follower is paused

All nodes are child processes of this one, with their data in memory. The client sends
prebuilt requests.`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	f.register(c, 128<<20)
	fl := c.Flags()
	fl.StringVar(&f.memory, "memory-dir", "/dev/shm", "a directory on tmpfs, so that a shared disk does not limit the three replicas")
	fl.IntVar(&f.requests, "requests", 2000, "requests per round of the latency test")
	fl.DurationVar(&f.window, "window", 2*time.Second, "duration of each measurement in the follower test")
	fl.StringSliceVar(&f.only, "only", []string{"throughput", "latency", "follower"}, "what to measure")
	return c
}

// clusterBench holds the state of one run of `seedlog bench cluster`.
type clusterBench struct {
	clusterBenchFlags
	ctx    context.Context
	out    io.Writer
	single *rig.Broker
	nodes  []*rig.Broker
}

func (f *clusterBenchFlags) run(c *cobra.Command) error {
	if err := f.checkFormat(); err != nil {
		return err
	}
	ctx, stop := cli.SignalContext(c.Context())
	defer stop()
	r := &clusterBench{clusterBenchFlags: *f, ctx: ctx, out: c.OutOrStdout()}
	dir, remove, err := rig.TempDir(f.memory)
	if err != nil {
		return err
	}
	defer remove()
	defer r.kill()
	if err := r.start(dir); err != nil {
		return err
	}
	fmt.Fprintf(r.out, "%s, %d cores, %d rounds, records of %d bytes, no codec\n", runtime.GOOS+"/"+runtime.GOARCH, runtime.NumCPU(), r.rounds, r.recordSize)
	if err := f.runSelected([]measurement{{"throughput", r.throughput}, {"latency", r.latency}, {"follower", r.follower}}); err != nil {
		return err
	}
	return r.stop()
}

// start starts both setups, a standalone node and a three-node cluster, with default timeouts.
func (r *clusterBench) start(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	var err error
	if r.single, err = rig.StartBroker(filepath.Join(dir, "one")); err != nil {
		return err
	}
	at, err := port.Free(6)
	if err != nil {
		return err
	}
	f := dev.Flags{Nodes: 3, Dir: dir, Port: at}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	nodes, err := f.Prepare(self)
	if err != nil {
		return err
	}
	for _, n := range nodes {
		b, err := rig.RunBroker(n.Broker, n.Dir, n.Command(self, "start", "--config"))
		if err != nil {
			return err
		}
		r.nodes = append(r.nodes, b)
	}
	metadata := func(n *localnode.Node) (*kmsg.MetadataResponse, error) { return r.metadata(r.nodes[n.ID-1]) }
	return r.until("every node is ready and knows all others", func() (bool, error) { return nodes.CheckReady(metadata) == nil, nil })
}

func (r *clusterBench) stop() error {
	var failed error
	for _, b := range append(slices.Clone(r.nodes), r.single) {
		failed = errors.Join(failed, b.Stop())
	}
	return failed
}

// kill kills the brokers that are still running.
func (r *clusterBench) kill() {
	for _, b := range append(slices.Clone(r.nodes), r.single) {
		if b != nil {
			b.Kill()
		}
	}
}

// until polls a condition for up to two minutes.
func (r *clusterBench) until(what string, cond func() (bool, error)) error {
	for end := time.Now().Add(2 * time.Minute); ; {
		ok, err := cond()
		if ok || err != nil {
			return err
		}
		if time.Now().After(end) {
			return fmt.Errorf("%s: not within two minutes", what)
		}
		if !backoff.Sleep(r.ctx, 20*time.Millisecond) {
			return r.ctx.Err()
		}
	}
}

// metadata requests the metadata of all topics from one node, on a new connection.
func (r *clusterBench) metadata(b *rig.Broker) (*kmsg.MetadataResponse, error) {
	c, err := b.Dial(r.ctx)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	req := kmsg.NewPtrMetadataRequest()
	req.Version = 12
	resp, err := c.Request(req)
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.MetadataResponse), nil
}

// create creates a topic with one partition on the given replicas. It waits until the first replica leads and
// all are in sync.
func (r *clusterBench) create(topic string, settings [][2]string, replicas ...int32) error {
	c, err := r.nodes[0].Dial(r.ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	if err := c.CreateTopicOn(replicas, topic, slices.Concat([][2]string{{"min.insync.replicas", "2"}}, benchTopicSettings, settings)...); err != nil {
		return err
	}
	return r.until(topic+" has a full ISR", func() (bool, error) { return r.inSync(topic, replicas[0], replicas...) })
}

// inSync reports whether the broker with ID `leader` sees itself as the leader of the topic's partition, with
// exactly the given replicas in the ISR.
func (r *clusterBench) inSync(topic string, leader int32, replicas ...int32) (bool, error) {
	m, err := r.metadata(r.nodes[leader-1])
	if err != nil {
		return false, err
	}
	for _, t := range m.Topics {
		if *t.Topic == topic && len(t.Partitions) == 1 {
			isr := slices.Sorted(slices.Values(t.Partitions[0].ISR))
			return t.Partitions[0].Leader == leader && slices.Equal(isr, slices.Sorted(slices.Values(replicas))), nil
		}
	}
	return false, nil
}

func (r *clusterBench) remove(topic string) error {
	c, err := r.nodes[0].Dial(r.ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.DeleteTopic(topic)
}
