package main

import (
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// expectError runs seedlog, and expects the exit code and a single error line that contains every string in want.
func expectError(t *testing.T, code int, args []string, want ...string) {
	t.Helper()
	out, errs, got := runSeedlog(t, "", args...)
	var lines []string
	for line := range strings.Lines(errs) {
		if !strings.HasPrefix(line, "time=") || strings.Contains(line, "level=ERROR") { // skips ordinary log lines
			lines = append(lines, line)
		}
	}
	if got != code {
		t.Errorf("%v: exit code %d, want %d\n%s", args, got, code, errs)
	}
	if len(lines) != 1 || out != "" {
		t.Errorf("%v: %d lines, want one\n%s%s", args, len(lines), out, errs)
		return
	}
	for _, w := range want {
		if !strings.Contains(lines[0], w) {
			t.Errorf("%v: no %q in %q", args, w, lines[0])
		}
	}
	t.Logf("%s", strings.TrimSpace(lines[0]))
}

// formattedDir returns a formatted data directory.
func formattedDir(t *testing.T) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "data")
	b, c := listeningBroker(t, nil, dir)
	c.Close()
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	return dir
}

func write(t *testing.T, path, text string) string {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestALockedDirectoryAndATakenPortReportOneError(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	b, _ := listeningBroker(t, nil, dir)
	expectError(t, 1, []string{"start", "--listen", "127.0.0.1:0", "--data-dir", dir}, dir, "lock")
	expectError(t, 1, []string{"start", "--listen", b.Addr, "--data-dir", t.TempDir()}, b.Addr, "in use")
}

func TestADamagedIdentityReportsOneError(t *testing.T) {
	dir := formattedDir(t)
	path := filepath.Join(dir, "meta.properties")
	good, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	start := []string{"start", "--listen", "127.0.0.1:0", "--data-dir", dir}
	for name, text := range map[string]string{
		"empty":      "",
		"cut":        string(good[:len(good)/2]),
		"garbage":    "\x00\xff\x00\xff garbage",
		"no node":    strings.Replace(string(good), "node.id=", "nodeid=", 1),
		"version 9":  strings.Replace(string(good), "version=1", "version=9", 1),
		"other node": strings.Replace(string(good), "node.id=1", "node.id=7", 1),
	} {
		t.Run(name, func(t *testing.T) {
			write(t, path, text)
			expectError(t, 1, start, path)
		})
	}
	write(t, path, string(good))
	expectError(t, 1, append(start, "--set", "node.id=2"), path, "2")

	// The start must fail if a second log directory belongs to another cluster.
	other := formattedDir(t)
	expectError(t, 1, append(start, "--set", "log.dirs="+dir+","+other), other)
	// The start must also fail if a second log directory was never formatted.
	empty := t.TempDir()
	expectError(t, 1, append(start, "--set", "log.dirs="+dir+","+empty), empty, "meta.properties")
}

func TestDirectoriesThatCannotBeUsedReportOneError(t *testing.T) {
	file := write(t, filepath.Join(t.TempDir(), "file"), "")
	expectError(t, 1, []string{"start", "--listen", "127.0.0.1:0", "--data-dir", file}, file)
	expectError(t, 1, []string{"start", "--listen", "127.0.0.1:0", "--data-dir", filepath.Join(file, "below")}, file)
	expectError(t, 1, []string{"start", "--listen", "127.0.0.1:0", "--data-dir", "/proc/self/fdinfo"}, "/proc/self/fdinfo")
	if os.Getuid() == 0 {
		t.Log("NOT TESTED: a directory without permission, for root may write everywhere")
		return
	}
	dir := t.TempDir()
	if err := os.Chmod(dir, 0o500); err != nil {
		t.Fatal(err)
	}
	expectError(t, 1, []string{"start", "--listen", "127.0.0.1:0", "--data-dir", dir}, dir, "permission denied")
}

func TestWrongSettingsReportOneError(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	start := func(args ...string) []string {
		return append([]string{"start", "--listen", "127.0.0.1:0", "--data-dir", dir}, args...)
	}
	expectError(t, 1, start("--set", "num.partitions=many"), "num.partitions", "many")
	expectError(t, 1, start("--set", "num.partitions=0"), "num.partitions", "at least 1")
	expectError(t, 1, start("--set", "log.segment.bytes=12"), "log.segment.bytes", "at least")
	expectError(t, 1, start("--set", "listeners=nonsense"), "listeners", "nonsense")
	expectError(t, 1, start("--set", "listeners=SSL://127.0.0.1:0"), "SSL", "ssl.keystore.location")
	expectError(t, 1, start("--set", "authorizer.class.name=com.example.Authorizer"), "ACLs", "StandardAuthorizer")
	expectError(t, 2, start("--set", "num.partitions"), "name=value")
	expectError(t, 1, []string{"start", "--listen", "127.0.0.1:99999999", "--data-dir", dir}, "99999999")
	expectError(t, 1, []string{"start", "--config", filepath.Join(dir, "nothing.properties")}, "nothing.properties")
	expectError(t, 1, []string{"start", "--config", write(t, filepath.Join(dir, "bad.properties"), "a=1\nb=\\u00\n")}, "bad.properties", "line 2")
	expectError(t, 2, []string{"begin"}, "unknown command", "begin")
	expectError(t, 1, start("now"), "now", "no such file")
	expectError(t, 2, start("a", "--config", "b"), "once")
	expectError(t, 2, start("--port", "9"), "unknown flag", "--port")

	// An unknown setting causes only a warning.
	b, c := listeningBroker(t, nil, filepath.Join(t.TempDir(), "data"), "zookeeper.connect=here")
	c.Close()
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	log, err := os.ReadFile(b.Log)
	if err != nil || !strings.Contains(string(log), "zookeeper.connect") {
		t.Errorf("no warning of an unknown setting: %v\n%s", err, log)
	}
}

// With Kafka's default offsets.topic.replication.factor of 3, a single broker cannot create
// __consumer_offsets, so it has no group coordinator.
func TestTooFewBrokersForGroupsReportsOneError(t *testing.T) {
	t.Parallel()
	b, _ := runningBroker(t, "offsets.topic.replication.factor=3")
	cl, err := kgo.NewClient(kgo.SeedBrokers(b.Addr))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKeys = []string{"billing"}
	for range 3 {
		if _, err := cl.SeedBrokers()[0].Request(t.Context(), find); err != nil {
			t.Fatal(err)
		}
	}
	if err := b.Stop(); err != nil {
		t.Fatal(err)
	}
	if log, err := os.ReadFile(b.Log); err != nil || strings.Count(string(log), "lower offsets.topic.replication.factor") != 1 {
		t.Errorf("want one line that says what to do: %v\n%s", err, log)
	}
}

// A node that is started with a properties file refuses unformatted directories. Otherwise, a node whose disk
// failed to mount could vote in the quorum with an empty log.
func TestAFileWithUnformattedDirectoriesReportsOneError(t *testing.T) {
	dir := t.TempDir()
	data := filepath.Join(dir, "data")
	if err := os.Mkdir(data, 0o755); err != nil {
		t.Fatal(err)
	}
	file := write(t, filepath.Join(dir, "server.properties"), "node.id=1\nlog.dirs="+data+"\nlisteners=PLAINTEXT://127.0.0.1:0\n")
	expectError(t, 1, []string{"start", "--config", file}, data, "meta.properties")
	left, err := os.ReadDir(data)
	for _, e := range left {
		if name := e.Name(); err != nil || (name != ".lock" && name != ".ballast") {
			t.Errorf("it left %v (%v)", left, err)
		}
	}
	mustRunSeedlog(t, "storage", "format", "--config", file)
	expectError(t, 1, []string{"storage", "format", "--config", file}, data, "formatted")
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	// Now that the directories are formatted, the node gets past that check. Give it a port that is in use, so
	// that it still exits.
	expectError(t, 1, []string{"start", "--config", file, "--listen", ln.Addr().String()}, "in use")
}

// "seedlog dev" must refuse to start two nodes of a cluster that was formatted with three. The two would wait
// for the third.
func TestDevWithOtherNodesReportsOneError(t *testing.T) {
	dir := t.TempDir()
	for i := range 3 {
		data := filepath.Join(dir, "node-"+string(rune('1'+i)), "data")
		if err := os.MkdirAll(data, 0o755); err != nil {
			t.Fatal(err)
		}
		write(t, filepath.Join(data, "meta.properties"), "version=1\n")
	}
	port := strconv.Itoa(freePorts(t, 8))
	expectError(t, 1, []string{"dev", "--nodes", "2", "--port", port, "--data-dir", dir}, "node-3", "--nodes")
	expectError(t, 1, []string{"dev", "--nodes", "4", "--port", port, "--data-dir", dir}, "node-4", "not formatted")
	expectError(t, 2, []string{"dev", "--set", "num.partitions", "--data-dir", dir}, "name=value")
}

func TestUnknownCommandsReportOneError(t *testing.T) {
	for _, family := range []string{"topic", "cluster", "quorum", "storage", "log", "bench"} {
		expectError(t, 2, []string{family, "remove", "orders"}, "unknown command", `"remove"`, family)
	}
}

func TestInvalidArgumentsAreUsageErrors(t *testing.T) {
	for want, args := range map[string][]string{
		"unknown command":           {"frobnicate"},
		"unknown flag":              {"cluster", "health", "--nope"},
		"invalid argument":          {"topic", "create", "orders", "-p", "x"},
		"needs an argument":         {"topic", "create", "orders", "-p"},
		"none of the others can be": {"storage", "format", "--standalone", "--no-initial-controllers", "--data-dir", t.TempDir()},
	} {
		expectError(t, 2, args, want)
	}
}

// Commands must report a missing broker, topic or partition instead of waiting silently.
func TestAMissingBrokerTopicOrPartitionReportsOneError(t *testing.T) {
	nobody := "127.0.0.1:" + strconv.Itoa(freePorts(t, 1))
	expectError(t, 1, []string{"produce", "orders", "-b", nobody}, "no broker answers at "+nobody)
	expectError(t, 1, []string{"consume", "orders", "-b", nobody}, "no broker answers at "+nobody)

	b, _ := runningBroker(t)
	expectError(t, 1, []string{"consume", "orders", "-b", b.Addr}, "orders", "UNKNOWN_TOPIC_OR_PARTITION")
	expectError(t, 1, []string{"consume", "orders", "-g", "billing", "-b", b.Addr}, "orders", "UNKNOWN_TOPIC_OR_PARTITION")
	// An invalid --format is rejected before the topic is created.
	expectError(t, 2, []string{"topic", "create", "orders", "--format", "yaml", "-b", b.Addr}, "--format", "yaml")
	expectError(t, 1, []string{"topic", "describe", "orders", "-b", b.Addr}, "UNKNOWN_TOPIC_OR_PARTITION")
	if out, errs, code := runSeedlog(t, "", "topic", "create", "orders", "-b", b.Addr); code != 0 {
		t.Fatalf("%s%s", out, errs)
	}
	expectError(t, 1, []string{"consume", "orders", "-p", "0,7", "-b", b.Addr}, "no partition orders-7")
	expectError(t, 1, []string{"consume", "orders", "-p", "7", "-e", "-b", b.Addr}, "no partition orders-7")
}

func TestMissingAndUnexpectedArgumentsAreNamed(t *testing.T) {
	for command, want := range map[string]string{
		"mirror remove-pattern":     "missing PATTERN; usage: seedlog mirror remove-pattern PATTERN",
		"schema register":           "missing SUBJECT and FILE;",
		"schema check orders-value": "missing FILE;",
		"group seek --to start":     "missing GROUP;",
		"group delete":              "missing GROUP;",
		"topic create orders 3":     `unexpected argument "3": for a number of partitions, pass -p`,
		"storage restore shop-1":    `unexpected argument "shop-1"; usage: seedlog storage restore`,
		"apply topics.yaml":         "put -f before each file",
		"registry skip":             `unknown command "skip"`,
	} {
		expectError(t, 2, strings.Fields(command), want)
	}
}
