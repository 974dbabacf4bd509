package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"seedlog/cmd/internal/admin/cluster"
	"seedlog/cmd/internal/cli"
	"seedlog/cmd/internal/harness/child"
	"seedlog/cmd/internal/harness/localnode"
	"seedlog/cmd/internal/testsize"
)

// devCluster is `seedlog dev`, run as a child process of the test.
type devCluster struct {
	t       *testing.T
	dir     string
	port    int
	nodes   localnode.Cluster
	brokers []string
	proc    *child.Process // nil after stop
	stderr  syncedText
}

// newDevCluster chooses the directories and addresses of n nodes. It writes and starts nothing.
func newDevCluster(t *testing.T, n int) *devCluster {
	d := &devCluster{t: t, dir: t.TempDir()}
	d.newAddresses(n)
	return d
}

func (d *devCluster) newAddresses(n int) {
	d.port = freePorts(d.t, 2*n)
	d.nodes = localnode.NewCluster(d.dir, n, localnode.Loopback(d.port))
	d.brokers = d.nodes.Brokers()
}

func writeSettings(t *testing.T, n *localnode.Node, settings []string) {
	t.Helper()
	if err := n.WriteFile(settings); err != nil {
		t.Fatal(err)
	}
}

// startDev starts n nodes, waits until they serve, and stops them at the end of the test. `pause` is passed to
// --restart: it is the delay before a dead node is restarted, and a negative one means never.
func startDev(t *testing.T, n int, pause string, settings ...string) *devCluster {
	t.Helper()
	flags := []string{"--restart", pause}
	for _, s := range settings {
		flags = append(flags, "--set", s)
	}
	return startDevWith(t, n, flags...)
}

// startDevWith is like startDev, with any flags.
func startDevWith(t *testing.T, n int, flags ...string) *devCluster {
	t.Helper()
	d := newDevCluster(t, n)
	args := []string{"dev", "--nodes", strconv.Itoa(n), "--port", strconv.Itoa(d.port), "--data-dir", d.dir}
	cmd := seedlogCommand(context.Background(), t, append(args, flags...)...)
	cmd.Stderr = &d.stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	d.proc = launch(t, cmd)
	t.Cleanup(d.stop)
	line, err := bufio.NewReader(out).ReadString('\n')
	if want := "bootstrap.servers=" + strings.Join(d.brokers, ",") + "\n"; line != want {
		t.Fatalf("it says %q (%v), want %q", line, err, want)
	}
	return d
}

// stop stops the cluster if it is running, and expects exit code 0.
func (d *devCluster) stop() {
	if d.proc == nil {
		return
	}
	if err := d.proc.Terminate(waitTimeout); err != nil {
		d.t.Errorf("dev ended with %v", err)
	}
	d.proc = nil
	if d.t.Failed() {
		d.t.Logf("%s", &d.stderr)
		for i := range d.brokers {
			d.t.Logf("node %d:\n%s", i+1, d.log(i+1))
		}
	}
}

func (d *devCluster) node(id int) *localnode.Node { return d.nodes[id-1] }

// log returns the text that a node has logged, or the error from reading it.
func (d *devCluster) log(id int) string {
	text, err := os.ReadFile(d.node(id).Log())
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// kill sends SIGKILL to a node.
func (d *devCluster) kill(id int) {
	d.t.Helper()
	if err := syscall.Kill(d.pid(id), syscall.SIGKILL); err != nil {
		d.t.Fatal(err)
	}
}

// pid returns the process ID that `seedlog dev` last printed for a node.
func (d *devCluster) pid(id int) int {
	d.t.Helper()
	all := regexp.MustCompile(fmt.Sprintf(`(?m)^node %d: .* process (\d+),`, id)).FindAllStringSubmatch(d.stderr.String(), -1)
	if len(all) == 0 {
		d.t.Fatalf("dev does not say which process node %d is: %s", id, &d.stderr)
	}
	pid, err := strconv.Atoi(all[len(all)-1][1])
	if err != nil {
		d.t.Fatal(err)
	}
	return pid
}

// start restarts a dead node with `seedlog start`, and stops it at the end of the test.
func (d *devCluster) start(id int) {
	d.t.Helper()
	n := startNode(d.t, d.node(id).File())
	d.t.Cleanup(func() {
		_ = n.Signal(syscall.SIGTERM)
		if code, line := n.AwaitExit(waitTimeout); code != 0 {
			d.t.Errorf("node %d ended with %d: %s", id, code, line)
		}
	})
}

// active reports whether a broker is registered and not fenced.
func (d *devCluster) active(id int32) bool {
	d.t.Helper()
	return slices.ContainsFunc(d.state().Brokers, func(b cluster.Broker) bool { return b.ID == id && !b.Fenced })
}

// state returns the result of `cluster info`.
func (d *devCluster) state() (s cluster.State) {
	d.t.Helper()
	out, code := d.run("", "cluster", "info", "--format", "json")
	if out == "" && code == 1 {
		return s // no broker responds
	}
	if err := json.Unmarshal([]byte(out), &s); err != nil {
		d.t.Fatalf("%v: %s", err, out)
	}
	return s
}

// run runs a command against the cluster, and returns its output and exit code.
func (d *devCluster) run(stdin string, args ...string) (out string, code int) {
	d.t.Helper()
	out, errs, code := runSeedlog(d.t, stdin, append(args, "-b", strings.Join(d.brokers, ","))...)
	if code != 0 && args[0] != "cluster" { // tests poll the `seedlog cluster` commands, so their failures are expected
		d.t.Logf("%v: exit code %d: %s%s", args, code, out, errs)
	}
	return out, code
}

// health returns the result of `cluster health`, and checks that the exit code matches it.
func (d *devCluster) health() cluster.Health {
	d.t.Helper()
	out, code := d.run("", "cluster", "health", "--format", "json")
	var h cluster.Health
	if out == "" && code == 1 {
		return h // no broker responds
	}
	if err := json.Unmarshal([]byte(out), &h); err != nil {
		d.t.Fatalf("%v: %s", err, out)
	}
	if h.Healthy != (code == 0) {
		d.t.Fatalf("exit code %d with %s", code, out)
	}
	return h
}

// await polls `seedlog cluster health` until the result satisfies the predicate `holds`.
func (d *devCluster) await(what string, holds func(cluster.Health) bool) {
	d.t.Helper()
	began := time.Now()
	for until := began.Add(waitTimeout); ; {
		h := d.health()
		if holds(h) {
			d.t.Logf("%s after %v", what, time.Since(began).Round(time.Millisecond))
			return
		}
		if time.Now().After(until) {
			d.t.Fatalf("after %v: not %s: %+v", waitTimeout, what, h)
		}
		time.Sleep(pollMax)
	}
}

// One of three nodes is killed between two writes. No acknowledged record is lost, and `cluster health`
// reports the outage until the node returns.
func TestDevThroughAKill(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	d := startDev(t, 3, "-1s", "broker.session.timeout.ms=1500", "broker.heartbeat.interval.ms=200")
	d.await("healthy", func(h cluster.Health) bool { return h.Healthy })
	victim := d.info().Controller // the worst case, because the quorum also loses its leader
	if _, code := d.run("", "topic", "create", "t", "-p", "3", "-r", "3"); code != 0 {
		t.Fatal("no topic")
	}
	if _, code := d.run(numbered(0, 500), "produce", "t"); code != 0 {
		t.Fatal("the first records were not written")
	}
	d.kill(int(victim))
	if _, code := d.run(numbered(500, 1000), "produce", "t"); code != 0 {
		t.Error("the records after the kill were not written")
	}
	d.await("unhealthy", func(h cluster.Health) bool {
		return !h.Healthy && slices.Equal(h.FencedBrokers, []int32{victim}) && len(h.UnderReplicated) == 3 && len(h.Offline)+len(h.UnderMinISR) == 0
	})
	// Check this before the restart, after which the victim may be elected again.
	d.await("led by another controller", func(cluster.Health) bool {
		now := d.state().Controller
		if now == victim {
			t.Errorf("the controller was %d, was killed, and is %d", victim, now)
		}
		return now >= 1
	})
	d.start(int(victim))
	d.await("healthy again", func(h cluster.Health) bool { return h.Healthy })
	out, _ := d.run("", "consume", "t", "-o", "start", "-e")
	if got, want := slices.Sorted(strings.Lines(out)), slices.Sorted(strings.Lines(numbered(0, 1000))); !slices.Equal(got, want) {
		t.Errorf("%d records came back, want %d, each once", len(got), len(want))
	}
}

// Two of three nodes are killed. The remaining node reports that there is no controller.
func TestHealthWithoutAController(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	d := startDev(t, 3, "-1s", longSession)
	leader := int(d.info().Controller)
	left := leader%3 + 1
	d.kill(leader)
	d.kill(left%3 + 1)
	d.await("without a controller", func(h cluster.Health) bool { return !h.Healthy && h.NoController })
	if s := d.state(); s.Controller != -1 || len(s.Brokers) != 3 {
		t.Errorf("the cluster is %+v", s)
	}
	expectError(t, 1, []string{"quorum", "describe", "-b", d.brokers[left-1]}, "no leader")
}

// A throttled reassignment moves partitions off a broker that is down. A rejected plan leaves no throttle
// behind.
func TestReassignFromABrokerThatIsDown(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	d := startDev(t, 3, "-1s", "broker.session.timeout.ms=1500", "broker.heartbeat.interval.ms=200")
	if _, code := d.run("", "topic", "create", "t", "-r", "3"); code != 0 {
		t.Fatal("no topic")
	}
	victim := int32(d.info().Controller%3 + 1)
	d.kill(int(victim))
	d.await("fenced", func(h cluster.Health) bool { return slices.Equal(h.FencedBrokers, []int32{victim}) })
	others := slices.DeleteFunc([]int32{1, 2, 3}, func(id int32) bool { return id == victim })
	execute := func(replicas string) int {
		plan := fmt.Sprintf(`{"version":1,"partitions":[{"topic":"t","partition":0,"replicas":[%s]}]}`, replicas)
		_, code := d.run(plan, "topic", "reassign", "--execute", "--reassignment-json-file", "-", "--throttle", "1000000")
		return code
	}
	if execute("9") != 1 {
		t.Error("a broker that nobody knows was taken")
	}
	if out, _ := d.run("", "topic", "describe", "t"); strings.Contains(out, "throttled") {
		t.Errorf("a plan that was refused left its throttle: %s", out)
	}
	if execute(cli.IDList(others)) != 0 {
		t.Error("the plan was refused")
	}
	d.await("moved", func(h cluster.Health) bool { return len(h.UnderReplicated) == 0 && len(h.FencedBrokers) == 1 })
}

// numbered returns numbered input lines for `produce`.
func numbered(from, to int) string {
	var s strings.Builder
	for i := from; i < to; i++ {
		fmt.Fprintf(&s, "record %d\n", i)
	}
	return s.String()
}

// info returns the cluster's state, and checks its IDs and addresses. It first waits until there is a
// controller and no broker is fenced, because a stall of the test machine can briefly break either condition.
func (d *devCluster) info() (s cluster.State) {
	d.t.Helper()
	d.await("whole", func(cluster.Health) bool {
		s = d.state()
		return s.Controller >= 1 && !slices.ContainsFunc(s.Brokers, func(b cluster.Broker) bool { return b.Fenced })
	})
	if len(s.Brokers) != len(d.brokers) || len(s.ClusterID) != 22 {
		d.t.Fatalf("the cluster is %+v", s)
	}
	for i, b := range s.Brokers {
		if b.ID != int32(i+1) || b.Address != d.brokers[i] {
			d.t.Errorf("broker %+v", b)
		}
	}
	return s
}

// A killed node is restarted with its data and cluster ID.
func TestDevStartsANodeAgain(t *testing.T) {
	t.Parallel()
	d := startDev(t, 1, "100ms", longSession)
	if _, code := d.run(numbered(0, 10), "produce", "t"); code != 0 {
		t.Fatal("nothing was written")
	}
	before, id := d.pid(1), d.info().ClusterID
	d.kill(1)
	d.await("there again", func(h cluster.Health) bool { return h.Healthy && d.pid(1) != before })
	out, _ := d.run("", "consume", "t", "-o", "start", "-e")
	if out != numbered(0, 10) || d.info().ClusterID != id {
		t.Errorf("it came back with %q: %s", out, &d.stderr)
	}
}

func TestNodesStopWhenDevIsKilled(t *testing.T) {
	t.Parallel()
	d := startDev(t, 3, "-1s", longSession)
	d.proc.Kill()
	d.proc = nil
	stoppedCleanly := func(n *localnode.Node) bool {
		_, err := os.Stat(n.Data() + "/.kafka_cleanshutdown")
		return err == nil
	}
	deadline := time.Now().Add(waitTimeout)
	for _, n := range d.nodes {
		for !stoppedCleanly(n) {
			if time.Now().After(deadline) {
				d.kill(n.ID)
				t.Errorf("node %d outlives dev:\n%s", n.ID, d.log(n.ID))
				break
			}
			time.Sleep(20 * time.Millisecond)
		}
	}
}
