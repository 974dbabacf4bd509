package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/declared"
	"seedlog/cmd/internal/harness/child"
	"seedlog/cmd/internal/harness/localnode"
	"seedlog/cmd/seedlog/internal/cli"
	"seedlog/cmd/seedlog/internal/devchaos"
	"seedlog/cmd/seedlog/internal/schemas"
	"seedlog/cmd/seedlog/internal/ui"
	"seedlog/net/tcp"
	"seedlog/node/config"
)

// DevFlags holds the flags of `seedlog dev`, which runs a cluster on this machine.
type DevFlags struct {
	Nodes   int
	Dir     string
	Port    int
	set     []string
	restart time.Duration
	http    string
	ui      string
	chaos   devchaos.Flags

	applyPaths []string
	declared   *declared.File // nil without --apply

	registry    schemas.Flag
	decoder     *schemas.Decoder // for the console
	ownRegistry embeddedRegistry
}

// DevCommand returns `seedlog dev`.
func DevCommand() *cobra.Command {
	var f DevFlags
	c := &cobra.Command{
		Use:   "dev [flags] [--chaos -- COMMAND...]",
		Short: "Run a cluster on this machine",
		Long: `Run a cluster on this machine. Each node is a process on the loopback interface, is both broker and
controller, and has its own directory below --data-dir.

Node 1 listens on --port for clients and on the next port for the quorum, node 2 on the two
after these, and so on. The nodes are formatted on the first start. A node that dies, by
kill -9 or by itself, is started again after --restart; Ctrl-C stops all of them cleanly.

The HTTP ports count up from --http. Without that flag, if --port is given or the default ports
are taken, each node picks a free loopback port and logs it.

With --chaos, the nodes run inside this process, and suffer a sequence of faults that a correct
application must survive. Each fault is printed. The seed fixes the faults, not the scheduling of
your application. Ctrl-C prints a report of the mistakes of clients; the exit code is 1 if it has any.

With --chaos and a command after --, the command runs against a temporary cluster on free ports,
whose address is in $SEEDLOG_BOOTSTRAP_SERVERS. The exit code is 1 if the command fails, exceeds
--timeout or never connects, or if the report has findings.

A service does not exit, so name a command that feeds it with --input. When the input has ended and
the service has caught up, the service gets SIGTERM.`,
		Example: "  seedlog dev --nodes 3\n  seedlog dev --nodes 5 --port 19092 --data-dir /tmp/five --set min.insync.replicas=2\n  seedlog dev --chaos --seed 7\n" +
			"  seedlog dev --chaos --seeds 1-20 --kill-program 2 --expect-exactly-once orders:invoices -- python billing.py\n" +
			"  seedlog dev --chaos --input 'python orders.py' --expect-at-least-once orders:invoices --junit faults.xml -- python service.py",
		Args: cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c) },
	}
	c.Flags().IntVar(&f.Nodes, "nodes", 3, "number of nodes")
	c.Flags().StringVar(&f.Dir, "data-dir", "seedlog-dev", "parent directory of the nodes' data")
	c.Flags().IntVar(&f.Port, "port", 9092, "the first port; each node uses two")
	c.Flags().StringArrayVar(&f.set, "set", nil, "a setting of every node, name=value; may be repeated")
	c.Flags().DurationVar(&f.restart, "restart", time.Second, "delay before a dead node is restarted; negative: never")
	c.Flags().StringVar(&f.http, "http", devHTTPAddress, "host:port of node 1's metrics and health checks; empty: none")
	c.Flags().StringVar(&f.ui, "ui", ui.DefaultAddress, "loopback host:port of the web console, or a free port if that one is taken; empty: none")
	c.Flags().StringArrayVar(&f.applyPaths, "apply", nil, "a YAML file for seedlog apply; the cluster is ready once it is applied; may be repeated")
	c.Flags().StringVar(&f.ownRegistry.address, "registry", devRegistryAddress, "loopback host:port of the built-in schema registry; empty, or with --schema-registry: none")
	f.registry.Register(c)
	f.chaos.Register(c)
	return c
}

func (f *DevFlags) run(c *cobra.Command) (err error) {
	if f.Nodes < 1 || f.Port < 1 || f.Port+2*f.Nodes > 65536 {
		return cli.Usagef("--nodes %d and --port %d are invalid: at least one node is needed, and each uses two ports from 1 to 65535", f.Nodes, f.Port)
	}
	for _, kv := range f.set {
		name, value, err := cli.SplitSetting(kv)
		if err != nil {
			return err
		}
		if _, unknown, _ := config.Parse(map[string]string{name: value}); len(unknown) > 0 { // the nodes log only to files
			c.PrintErrf("warning: unknown setting %q is ignored\n", name)
		}
	}
	if err := cmp.Or(f.chaos.Check(c, f.Nodes), f.checkRegistryFlag(c)); err != nil {
		return err
	}
	if f.decoder, err = f.registry.Decoder(&cli.ClientFlags{}); err != nil {
		return err
	}
	if paths := namedFiles(f.applyPaths); len(paths) > 0 {
		if f.declared, err = declared.ReadFiles(paths, nil); err != nil {
			return err
		}
	}
	if c.Flags().NArg() > 0 {
		return f.chaos.RunProgram(c, f.chaosHost())
	}
	if f.chaos.On() {
		f.http = ""
	} else if !c.Flags().Changed("http") && (c.Flags().Changed("port") || !f.httpPortsFree()) {
		f.http = anyLoopbackPort // use any free port, so that several clusters can run side by side
	}
	if err := f.checkPorts(); err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	ctx, stop := cli.SignalContext(c.Context()) // before Prepare, because a partly formatted cluster cannot start
	defer stop()
	nodes, err := f.Prepare(self)
	if err != nil || ctx.Err() != nil {
		return err
	}
	defer f.ownRegistry.stop()
	if f.chaos.On() {
		context.AfterFunc(ctx, stop) // stop catching signals after the first, so that a second one ends the process
		return f.chaos.RunCluster(ctx, c, &chaosSite{*f, nodes})
	}
	var running sync.WaitGroup
	stderr := &syncPrinter{w: c.ErrOrStderr()}
	failures := make([]error, len(nodes))
	for i, n := range nodes {
		running.Go(func() {
			failures[i] = supervise(ctx, self, n, stderr, f.restart)
			if failures[i] != nil {
				stop() // one failed node stops the whole cluster
			}
		})
	}
	if err := f.announce(ctx, c, stderr, nodes); err != nil && ctx.Err() == nil {
		stop()
		failures = append(failures, err)
	} else if err == nil {
		defer f.startConsole(c, stderr, nodes, ui.Config{})()
	}
	running.Wait()
	return errors.Join(failures...)
}

// checkPorts fails if another program listens on a node's port. If that is a cluster, announce would take it for this one.
func (f *DevFlags) checkPorts() error {
	for port := f.Port; port < f.Port+2*f.Nodes; port++ {
		ln, err := tcp.ListenExclusive(fmt.Sprint("127.0.0.1:", port))
		if errors.Is(err, tcp.ErrnoInUse) {
			return fmt.Errorf("port %d is in use, and the nodes need %d to %d: stop the other program, or choose another --port", port, f.Port, f.Port+2*f.Nodes-1)
		} else if err == nil {
			ln.Close()
		}
	}
	return nil
}

// Prepare writes each node's settings, and formats the nodes of a new cluster.
func (f *DevFlags) Prepare(self string) (localnode.Cluster, error) {
	http, err := httpAddresses(f.http, f.Nodes)
	if err != nil {
		return nil, err
	}
	nodes := localnode.NewCluster(f.Dir, f.Nodes, localnode.Loopback(f.Port))
	more := localnode.Dir(f.Dir, f.Nodes+1)
	if isFormatted(more) {
		return nil, fmt.Errorf("%s is formatted, so this cluster has more nodes: raise --nodes, or use another --data-dir", more)
	}
	var unformatted localnode.Cluster
	for i, n := range nodes {
		if err := n.WriteFile(devSettings(n, http[i], f.set)); err != nil {
			return nil, err
		}
		if !isFormatted(n.Dir) {
			unformatted = append(unformatted, n)
		}
	}
	switch len(unformatted) {
	case 0:
		return nodes, nil
	case len(nodes):
		if err := checkSuperUsers(nodes); err != nil {
			return nil, err
		}
		return nodes, nodes.Format(self, localnode.Dynamic)
	}
	return nil, fmt.Errorf("%s is not formatted and other nodes are: restore its directory, or use another --data-dir", unformatted[0].Dir)
}

// isFormatted reports whether a node has a meta.properties file. An inaccessible file counts as present.
func isFormatted(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, "data", "meta.properties"))
	return !errors.Is(err, os.ErrNotExist)
}

// devSettings returns the lines of a node's properties file. The values of --set come last.
func devSettings(n *localnode.Node, http string, set []string) []string {
	own := laptopSettings(runtime.GOOS)
	if http != "" {
		own = append(own, "http.address="+http)
	}
	return slices.Concat([]string{"# Written by seedlog dev at each start."}, n.Settings(localnode.Dynamic, own...), set)
}

// supervise runs the node until ctx ends. If the node dies, supervise waits for `pause` and restarts it.
func supervise(ctx context.Context, self string, n *localnode.Node, stderr *syncPrinter, pause time.Duration) error {
	for {
		began := time.Now()
		err := runOnce(ctx, self, n, stderr)
		switch {
		case ctx.Err() != nil:
			return err
		case err != nil && exitSignal(err) == 0 && time.Since(began) < time.Second: // it would only fail again
			return fmt.Errorf("node %d exited during startup (%v): see %s", n.ID, err, n.Log())
		case pause < 0:
			stderr.printf("node %d ended: %s; it stays down\n", n.ID, describeExit(err))
			<-ctx.Done()
			return nil
		}
		stderr.printf("node %d ended: %s; it starts again in %v\n", n.ID, describeExit(err), pause)
		if !backoff.Sleep(ctx, pause) {
			return nil
		}
	}
}

func describeExit(err error) string {
	if err == nil {
		return "stopped cleanly"
	}
	return err.Error()
}

// exitSignal returns the signal that killed a process, or 0.
func exitSignal(err error) syscall.Signal {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return 0
	}
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return status.Signal()
	}
	return 0
}

// runOnce runs the node's process until it exits. When ctx ends, it stops the process cleanly.
func runOnce(ctx context.Context, self string, n *localnode.Node, stderr *syncPrinter) error {
	cmd := n.Command(self, "start", "--dev", "--config")
	cmd.SysProcAttr = child.Attributes(0) // Ctrl-C reaches only this process, which then stops the node
	input, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	defer input.Close()
	p, err := child.Start(cmd, child.Options{Log: n.Log()})
	if err != nil {
		return err
	}
	stderr.printf("node %d: %s, process %d, log in %s\n", n.ID, n.Broker, p.PID(), n.Log())
	select {
	case <-p.Exited():
		return p.Wait()
	case <-ctx.Done():
	}
	input.Close() // see stopWithDev
	err = p.Wait()
	if exitSignal(err) == syscall.SIGTERM {
		return nil // the node died before it installed its signal handler, so it had not opened any data yet
	}
	return err
}

// announce waits until every broker's metadata lists all brokers. It starts the registry and applies the file of --apply, with
// clients that have the given options. It then prints the bootstrap.servers value for clients.
func (f *DevFlags) announce(ctx context.Context, c *cobra.Command, stderr *syncPrinter, nodes localnode.Cluster, opts ...kgo.Opt) error {
	brokers := nodes.Brokers()
	connection := cli.ClientFlags{Brokers: brokers}
	cl, err := connection.Client(kgo.RequestRetries(0))
	if err != nil {
		return err
	}
	defer cl.Close()
	metadata := func(n *localnode.Node) (*kmsg.MetadataResponse, error) {
		req := kmsg.NewPtrMetadataRequest()
		req.Topics = []kmsg.MetadataRequestTopic{}
		return req.RequestWith(ctx, cl.SeedBrokers()[n.ID-1])
	}
	began, reports := time.Now(), time.NewTicker(devReportEvery)
	defer reports.Stop()
	for ctx.Err() == nil {
		if nodes.CheckReady(metadata) == nil {
			if err := f.startRegistry(c, stderr, brokers, opts...); err != nil {
				return err
			}
			if err := f.applyDeclared(ctx, stderr, brokers, opts...); err != nil {
				return err
			}
			_, err = fmt.Fprintf(c.OutOrStdout(), "bootstrap.servers=%s\n", strings.Join(brokers, ","))
			return err
		}
		select {
		case <-ctx.Done():
		case <-reports.C:
			reportNotReady(stderr, nodes, time.Since(began))
		case <-time.After(20 * time.Millisecond):
		}
	}
	return ctx.Err()
}

// syncPrinter serializes the output of several goroutines.
type syncPrinter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *syncPrinter) printf(format string, args ...any) {
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(l.w, format, args...)
}
