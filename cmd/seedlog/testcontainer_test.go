package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/testsize"
)

// testContainer runs the commands of the test image with the variables that Java's Kafka module of Testcontainers sets.
type testContainer struct {
	t         *testing.T
	variables []string
	address   string
	log       syncedText
}

func newTestContainer(t *testing.T, variables ...string) *testContainer {
	port := freePorts(t, 3)
	tmp, err := os.MkdirTemp("", "") // the path of t.TempDir can be too long for a socket
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(tmp) })
	return &testContainer{t: t, address: fmt.Sprint("127.0.0.1:", port), variables: append([]string{
		"TMPDIR=" + tmp, "KAFKA_LOG_DIRS=" + t.TempDir(), "KAFKA_NODE_ID=1", "KAFKA_PROCESS_ROLES=broker,controller",
		fmt.Sprintf("KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:%d,BROKER://127.0.0.1:%d,CONTROLLER://127.0.0.1:%d", port, port+1, port+2),
		"KAFKA_LISTENER_SECURITY_PROTOCOL_MAP=BROKER:PLAINTEXT,PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"KAFKA_INTER_BROKER_LISTENER_NAME=BROKER", "KAFKA_CONTROLLER_LISTENER_NAMES=CONTROLLER",
		fmt.Sprint("KAFKA_CONTROLLER_QUORUM_VOTERS=1@localhost:", port+2), "KAFKA_CREATE_TOPICS=orders:3:1",
	}, variables...)}
}

func (c *testContainer) command(args ...string) *exec.Cmd {
	cmd := seedlogCommand(c.t.Context(), c.t, args...)
	cmd.Env = append(os.Environ(), c.variables...)
	return cmd
}

// start returns when the node has printed the line that the modules wait for.
func (c *testContainer) start() *exec.Cmd {
	node := c.command("testcontainer")
	node.Stderr = &c.log
	c.t.Cleanup(func() {
		if c.t.Failed() {
			c.t.Logf("the log of the node at %s:\n%s", c.address, &c.log)
		}
	})
	out, err := node.StdoutPipe()
	if err != nil || node.Start() != nil {
		c.t.Fatal("cannot start the node: ", err)
	}
	c.t.Cleanup(func() { _, _ = node.Process.Kill(), node.Wait() })
	for lines := bufio.NewScanner(out); lines.Scan(); {
		if strings.Contains(lines.Text(), "Transitioning from RECOVERY to RUNNING") {
			return node
		}
	}
	c.t.Fatal("the node ended: ", &c.log)
	return nil
}

func (c *testContainer) expect(code int, want string, args ...string) {
	c.t.Helper()
	cmd := c.command(args...)
	if out, _ := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), want) {
		c.t.Errorf("%v: %v, want exit code %d and %q:\n%s", args, cmd.ProcessState, code, want, out)
	}
}

func TestTheTestContainerIsReadyAfterItsTopics(t *testing.T) {
	t.Parallel()
	c := newTestContainer(t)
	c.expect(1, "no node of the test image is ready", "testcontainer", "report")
	node := c.start()
	c.expect(0, "orders", "topic", "list", "-b", c.address)
	c.expect(1, "runs without SEEDLOG_CHAOS", "testcontainer", "report")
	c.expect(1, "another node uses", "testcontainer")
	_, _ = node.Process.Kill(), node.Wait()

	// A published port cannot be reached from inside a container. The killed node has also left its socket.
	c.variables = append(c.variables, "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://published.invalid:1,BROKER://published.invalid:2", "KAFKA_CREATE_TOPICS=more:1:1")
	c.start()
}

func TestTheTestContainerRegistersDeclaredSchemas(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, filepath.Join(dir, "order.avsc"), `"string"`)
	file := write(t, filepath.Join(dir, "cluster.yaml"), "schemas: [{subject: orders-value, file: order.avsc}]")
	for _, seed := range []string{"", "7"} {
		address := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
		c := newTestContainer(t, "SEEDLOG_REGISTRY="+address, "SEEDLOG_APPLY="+file, "SEEDLOG_CHAOS="+seed)
		c.start()
		c.expect(0, "orders-value", "schema", "list", "--schema-registry", "http://"+address)
	}
}

func TestTheTestContainerReportsDuplicates(t *testing.T) {
	t.Parallel()
	c := newTestContainer(t, "SEEDLOG_CHAOS=7", "SEEDLOG_CHAOS_FAULTS=lost-responses", "SEEDLOG_CHAOS_INTERVAL=50ms")
	node := c.start()
	c.expect(0, "no fault yet", "testcontainer", "report")
	client, err := kgo.NewClient(kgo.SeedBrokers(c.address), kgo.ClientID("checkout"), kgo.DisableIdempotentWrite(), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for i, until := 0, time.Now().Add(waitTimeout); strings.Count(c.log.String(), `Produce response to client "checkout"`) < 2; i++ {
		if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Key: fmt.Append(nil, i)}).FirstErr(); err != nil || time.Now().After(until) {
			t.Fatal(err, &c.log)
		}
		time.Sleep(10 * time.Millisecond)
	}
	c.expect(1, `duplicate-records: client "checkout"`, "testcontainer", "report")
	c.expect(1, `topic "invoices" does not exist`, "testcontainer", "report", "--expect-at-least-once", "orders:invoices", "--wait", "10ms")
	_ = node.Process.Signal(syscall.SIGTERM)
	_ = node.Wait()
	if node.ProcessState.ExitCode() != 1 {
		t.Errorf("the node ended with %v: %s", node.ProcessState, &c.log)
	}
}

func TestContainersRefuseFaultsThatCannotWork(t *testing.T) {
	t.Parallel()
	newTestContainer(t, "SEEDLOG_CHAOS=7").expect(2, "only the test image injects faults", "container")
	for variable, want := range map[string]string{
		"SEEDLOG_CHAOS=true":         "must be a number",
		"SEEDLOG_CHAOS_FAULTS=kills": "kills need at least 3 nodes",
		"SEEDLOG_CHAOS_SEED=7":       "has no effect",
		"SEEDLOG_CHAOS_INTERVAL=5":   "must be a duration",
		"KAFKA_CONTROLLER_QUORUM_VOTERS=1@127.0.0.1:1,2@127.0.0.1:2": "needs a cluster of one node",
	} {
		newTestContainer(t, "SEEDLOG_CHAOS=7", variable).expect(2, want, "testcontainer")
	}
}

func TestTheTestContainerFitsAProductionFileToOneNode(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	file := write(t, filepath.Join(t.TempDir(), "cluster.yaml"), "topics: [{name: jobs, replicas: 3, settings: {min.insync.replicas: 2}}]")
	c := newTestContainer(t, "SEEDLOG_APPLY="+file, "KAFKA_CREATE_TOPICS=orders:1:3", "KAFKA_OFFSETS_TOPIC_NUM_PARTITIONS=2",
		"KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1")
	c.start()
	if _, errs, code := runSeedlog(t, "wash\n", "produce", "jobs", "-b", c.address); code != 0 {
		t.Fatal(errs)
	}
	c.expect(0, "", "config", "alter", "--group", "workers", "--add-config", "share.auto.offset.reset=earliest", "-b", c.address)
	c.expect(0, "wash", "consume", "jobs", "--share-group", "workers", "-n", "1", "-b", c.address)
	out, _, _ := runSeedlog(t, "", "config", "describe", "--broker", "1", "--all", "-b", c.address)
	for _, want := range []string{
		`group.initial.rebalance.delay.ms\W+0\b`,
		`transaction.state.log.num.partitions\W+3\b`,
		`offsets.topic.num.partitions\W+2\b`,
	} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("the settings lack %s:\n%s", want, out)
		}
	}
}

func TestTheTestContainerAddsTheDeclaredReplicasWhenABrokerJoinsLate(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	file := write(t, filepath.Join(t.TempDir(), "cluster.yaml"), "settings: {topic.policy.min.replication.factor: 2}\ntopics: [{name: jobs, replicas: 2}]")
	first := newTestContainer(t, "SEEDLOG_APPLY="+file, "KAFKA_OFFSETS_TOPIC_REPLICATION_FACTOR=1")
	first.start()
	s := shell{t, first.address}
	s.expect(0, "wash\n", "produce jobs", "")
	s.expect(0, "", "topic describe jobs", "Replicas: [1]")
	time.Sleep(2 * time.Second) // the node looks for other brokers each second, and its first look is to find none

	voters := slices.IndexFunc(first.variables, func(v string) bool { return strings.HasPrefix(v, "KAFKA_CONTROLLER_QUORUM_VOTERS=") })
	port := freePorts(t, 2)
	newTestContainer(t, first.variables[voters], "KAFKA_NODE_ID=2", "KAFKA_PROCESS_ROLES=broker", "KAFKA_CREATE_TOPICS=",
		fmt.Sprintf("KAFKA_LISTENERS=PLAINTEXT://127.0.0.1:%d,BROKER://127.0.0.1:%d", port, port+1)).start()
	s.await("", "topic describe jobs", "Isr: [1 2]")
	s.await("", "config describe --broker-defaults", "topic.policy.min.replication.factor=2")
	s.prints("consume jobs -o start -e", "wash\n")
}

func TestTheTestContainerTakesTheVariablesOfTheDotNetModule(t *testing.T) {
	t.Parallel()
	c := newTestContainer(t, "KAFKA_ZOOKEEPER_CONNECT=localhost:2181")
	c.variables = slices.DeleteFunc(c.variables, func(v string) bool {
		return strings.HasPrefix(v, "KAFKA_PROCESS_ROLES=") || strings.HasPrefix(v, "KAFKA_CONTROLLER_LISTENER_NAMES=")
	})
	c.variables = append(c.variables, "KAFKA_ADVERTISED_LISTENERS=PLAINTEXT://"+c.address+",BROKER://published.invalid:2,")
	c.start()
	c.expect(0, "orders", "topic", "list", "-b", c.address)
}
