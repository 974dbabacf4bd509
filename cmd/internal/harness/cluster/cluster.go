// Package cluster runs three nodes as processes on this machine, for the long checks. Each is a broker and a voter.
package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"seedlog/cmd/internal/harness/child"
	"seedlog/cmd/port"
)

const (
	// Size is the number of nodes.
	Size      = 3
	clusterID = "c29hay1jbHVzdGVyLTAwMQ"
	// stopTimeout allows for a controlled shutdown, and for syncing thousands of logs on a busy machine.
	stopTimeout = 10 * time.Minute
)

// Program is the software that a node runs.
type Program struct {
	// Format and Start are commands that take the path of the settings as their last argument.
	Format, Start []string
	// Settings override those of the cluster.
	Settings []string
}

// Seedlog returns the program of a seedlog binary.
func Seedlog(binary string) Program {
	return Program{Format: []string{binary, "storage", "format", "--cluster-id", clusterID, "--config"}, Start: []string{binary, "start", "--config"}}
}

// Kafka returns Apache Kafka, whose jars are in a directory.
func Kafka(libs string) Program {
	java := []string{"java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-XX:-UsePerfData", "-Xms1g", "-Xmx2g", "-cp", filepath.Join(libs, "*")}
	return Program{
		Format: slices.Concat(java, []string{"kafka.tools.StorageTool", "format", "--cluster-id", clusterID, "--config"}),
		Start:  slices.Concat(java, []string{"kafka.Kafka"}),
	}
}

// Node is one member of a cluster. It keeps its addresses and its directory when its process is replaced.
type Node struct {
	ID                  int32
	Name, Data, Address string

	http     string
	files    string // the path of its settings and its log, without the extension
	settings []string
	process  atomic.Pointer[child.Process] // nil while the node is meant to be down
}

// Cluster is the nodes in the order of their IDs, which begin at 1.
type Cluster []*Node

// New chooses the ports of a cluster whose files are in dir. All listeners use the protocol. It starts nothing.
func New(dir, protocol string, settings []string) (c Cluster, err error) {
	first, err := port.Free(3 * Size)
	if err != nil {
		return nil, err
	}
	address := func(i, kind int) string { return fmt.Sprint("127.0.0.1:", first+3*i+kind) }
	var voters []string
	for i := range Size {
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address(i, 1)))
	}
	for i := range Size {
		n := &Node{ID: int32(i + 1), Name: fmt.Sprint("node", i+1), Data: fmt.Sprint(dir, "/data", i+1), Address: address(i, 0), http: address(i, 2)}
		n.files, n.settings = filepath.Join(dir, n.Name), slices.Concat([]string{
			"process.roles=broker,controller", "controller.quorum.voters=" + strings.Join(voters, ","), "controller.listener.names=CONTROLLER",
			fmt.Sprintf("listener.security.protocol.map=%s:%[1]s,CONTROLLER:%[1]s", protocol), "inter.broker.listener.name=" + protocol,
			"listeners=" + protocol + "://" + n.Address + ",CONTROLLER://" + address(i, 1), fmt.Sprint("node.id=", n.ID), "log.dirs=" + n.Data,
			"min.insync.replicas=2", "http.address=" + n.http, "http.pprof.enable=true",
		}, settings)
		c = append(c, n)
	}
	return c, nil
}

// Addresses returns the addresses for clients.
func (c Cluster) Addresses() (addresses []string) {
	for _, n := range c {
		addresses = append(addresses, n.Address)
	}
	return addresses
}

// Each calls f for all nodes at once, and waits for the results.
func (c Cluster) Each(f func(*Node) error) (err error) {
	results := make(chan error)
	for _, n := range c {
		go func() { results <- f(n) }()
	}
	for range c {
		err = errors.Join(err, <-results)
	}
	return err
}

// command writes the node's settings, and returns a command that reads them.
func (n *Node) command(args, settings []string) (*exec.Cmd, error) {
	path, text := n.files+".properties", strings.Join(slices.Concat(n.settings, settings), "\n")+"\n"
	return exec.Command(args[0], slices.Concat(args[1:], []string{path})...), os.WriteFile(path, []byte(text), 0o600)
}

// Format prepares the node's empty directory.
func (n *Node) Format(p Program) error {
	cmd, err := n.command(p.Format, p.Settings)
	if err != nil {
		return err
	}
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("formatting %s: %w\n%s", n.Name, err, output)
	}
	return nil
}

// Start starts the node's process, and does not wait until it serves.
func (n *Node) Start(p Program) error {
	cmd, err := n.command(p.Start, p.Settings)
	if err != nil {
		return err
	}
	process, err := child.Start(cmd, child.Options{Log: n.files + ".log"})
	n.process.Store(process)
	return err
}

// Stop shuts the node down if it runs, and fails unless it ends cleanly.
func (n *Node) Stop() error {
	p := n.process.Swap(nil)
	if p == nil {
		return nil
	}
	// A JVM exits with 128 plus the number of the signal.
	if err := p.Terminate(stopTimeout); err != nil && p.ExitCode() != 128+int(syscall.SIGTERM) {
		return fmt.Errorf("%s ended: %w", n.Name, err)
	}
	return nil
}

// Kill ends the node with SIGKILL if it runs. It fails if the node had already ended by itself.
func (n *Node) Kill() error {
	err := n.Crashed()
	if p := n.process.Swap(nil); p != nil {
		p.Kill()
	}
	return err
}

// Crashed fails if the node's process has ended without Stop or Kill.
func (n *Node) Crashed() error {
	if p := n.process.Load(); p != nil {
		select {
		case <-p.Exited():
			if n.process.Load() == p {
				return fmt.Errorf("%s ended by itself: %v", n.Name, p.Wait())
			}
		default:
		}
	}
	return nil
}
