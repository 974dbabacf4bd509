package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/cmd/internal/admin/cluster"
	"seedlog/cmd/internal/harness/localnode"
	"seedlog/cmd/internal/testsize"
)

// formatExtraBroker writes the settings of an additional broker, and formats its directory with the given cluster ID.
func (d *devCluster) formatExtraBroker(id int, cluster string, settings ...string) (file, data string) {
	d.t.Helper()
	n := &localnode.Node{Dir: d.t.TempDir()}
	file, data = n.File(), n.Data()
	writeSettings(d.t, n, append([]string{
		"process.roles=broker", fmt.Sprintf("node.id=%d", id), "log.dirs=" + data,
		fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d", freePorts(d.t, 1)), "controller.listener.names=CONTROLLER",
		"controller.quorum.bootstrap.servers=" + strings.Join(d.nodes.Controllers(), ","),
		"broker.heartbeat.interval.ms=200", "initial.broker.registration.timeout.ms=500", "controller.quorum.fetch.timeout.ms=700",
	}, settings...))
	mustRunSeedlog(d.t, "storage", "format", "--config", file, "--cluster-id", cluster, "--no-initial-controllers")
	return file, data
}

// longSession is a broker session timeout so long that a stall of the test machine gets no broker fenced. It
// is for tests that depend on which brokers are active.
var longSession = fmt.Sprint("broker.session.timeout.ms=", waitTimeout.Milliseconds())

// A node that cannot join exits with code 1 and one error line, and leaves the cluster unaffected.
func TestANodeThatCannotJoinReportsOneError(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	d := startDev(t, 3, "-1s", longSession)
	clusterID := d.info().ClusterID

	const foreign = "BBBBBBBBQBCBBBBBBBBBBB"
	file, _ := d.formatExtraBroker(7, foreign)
	expectError(t, 1, []string{"start", "--config", file}, "INCONSISTENT_CLUSTER_ID", foreign)

	file, data := d.formatExtraBroker(8, clusterID)
	expectError(t, 1, []string{"start", "--config", file, "--set", "node.id=9"}, data, "has node.id 8, and this node is 9")

	for id := range 3 { // duplicate each node's id in turn, so that the quorum leader's id is covered too
		file, _ = d.formatExtraBroker(id+1, clusterID)
		expectError(t, 1, []string{"start", "--config", file}, fmt.Sprint(id+1), "give each node a node.id of its own")
	}

	file, data = d.formatExtraBroker(11, clusterID)
	props, err := os.ReadFile(filepath.Join(d.node(1).Data(), "meta.properties"))
	if err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(data, "meta.properties"), strings.Replace(string(props), "node.id=1\n", "node.id=11\n", 1))
	expectError(t, 1, []string{"start", "--config", file}, "INVALID_REGISTRATION", "check for a copied log directory")
	expectError(t, 1, []string{"start", "--config", file, "--data-dir", t.TempDir()}, "not formatted")

	d.await("healthy", func(h cluster.Health) bool { return h.Healthy })
}

// unregister takes a broker out of the cluster, as an operator does.
func (d *devCluster) unregister(id int32) {
	d.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(d.brokers...))
	if err != nil {
		d.t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(d.t.Context(), waitTimeout)
	defer cancel()
	req := kmsg.NewPtrUnregisterBrokerRequest()
	req.BrokerID = id
	// Send the request to a seed broker. The client might otherwise choose the broker that is being unregistered,
	// which the test may have paused.
	resp, err := cl.SeedBrokers()[0].Request(ctx, req)
	if err != nil || resp.(*kmsg.UnregisterBrokerResponse).ErrorCode != 0 {
		d.t.Fatalf("unregistering %d: %+v, %v", id, resp, err)
	}
}

// A paused broker is unregistered, and a successor starts from a copy of its directory. When the first broker
// resumes, it exits because another process has registered with its id.
func TestAStaleIncarnationReportsOneError(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	d := startDev(t, 1, "-1s", longSession)
	file, data := d.formatExtraBroker(7, d.info().ClusterID)
	first := startNode(t, file)
	d.await("joined by a broker", func(cluster.Health) bool { return d.active(7) })
	if err := first.Signal(syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	// The signal is asynchronous. Until all threads have stopped, one may rename a file that is being copied.
	var status syscall.WaitStatus
	if _, err := syscall.Wait4(first.PID(), &status, syscall.WUNTRACED, nil); err != nil || status.Exited() {
		t.Fatalf("the broker is not paused: status %#x, %v", status, err)
	}
	d.unregister(7)
	copied := t.TempDir()
	if err := os.CopyFS(copied, os.DirFS(data)); err != nil {
		t.Fatal(err)
	}
	second := startNode(t, file, "--data-dir", copied, "--listen", fmt.Sprintf("127.0.0.1:%d", freePorts(t, 1)))
	d.await("joined by its successor", func(cluster.Health) bool { return d.active(7) })
	if err := first.Signal(syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	code, line := first.AwaitExit(waitTimeout)
	t.Log(line)
	if code != 1 || !strings.Contains(line, "broker 7") || !strings.Contains(line, "another running broker is registered with this node.id") {
		t.Errorf("exit code %d, and it said %q", code, line)
	}
	d.await("left to its successor", func(cluster.Health) bool { return d.active(7) })
	_ = second.Signal(syscall.SIGTERM)
	if code, line := second.AwaitExit(waitTimeout); code != 0 {
		t.Errorf("the successor ended with %d: %s", code, line)
	}
}
