package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"seedlog/cmd/internal/admin/cluster"
	"seedlog/cmd/internal/testsize"
	"seedlog/node/config"
)

func strayName(digit string) string { return "orders-0." + strings.Repeat(digit, 32) + "-stray" }

func TestSetAsideDataIsListedDumpedAndRemoved(t *testing.T) {
	t.Parallel()
	d := startDev(t, 1, "-1s")
	s, in := shell{t, d.brokers[0]}, func(names ...string) string { return filepath.Join(d.node(1).Data(), filepath.Join(names...)) }
	d.must("kept\n", "produce", "orders", "-p", "0")
	segment := segmentFile(0, ".log")
	data, err := os.ReadFile(in("orders-0", segment))
	own := []string{in(strayName("a"), segment), in(strayName("b"), segment), in("orders-0", segment+".17.damaged"), in("quorum-backup.1", "quorum-state")}
	foreign := []string{in(strayName("b"), "notes.txt"), in("my-stray", segment), in("orders-0", "my.damaged"), in("quorum-backup.mine", segment)}
	for _, path := range slices.Concat(own, foreign) {
		err = errors.Join(err, os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, 0o644))
	}
	if err != nil {
		t.Fatal(err)
	}
	requireText(t, d.must("", "cluster", "set-aside", "list"), strayName("a"), strayName("b"), own[2], "quorum-backup.1")
	s.expect(0, "", "cluster health", fmt.Sprintf("node 1 keeps %d bytes", 4*len(data)))
	s.expect(0, "", "cluster log-dirs", strayName("a"))
	requireText(t, d.metrics(1), fmt.Sprintf("seedlog_set_aside_bytes{dir=%q} %d", in(), 4*len(data)))
	for _, path := range []string{in(strayName("a")), own[2]} {
		out, _, _ := runSeedlog(t, "", "log", "dump", "--print-data-log", path)
		requireText(t, out, "payload: kept")
	}

	const remove = "cluster set-aside remove --broker 1 "
	s.expect(2, "", "cluster set-aside remove --all --execute", "--broker")
	s.expect(2, "", remove+"--execute", "--all")
	s.expect(1, "", remove+"--execute "+own[2]+" "+in("orders-0"), "nothing was removed")
	s.expect(0, "", remove+"--all", fmt.Sprintf("Would remove %d bytes", 4*len(data)))
	s.expect(0, "", remove+"--execute "+own[2], fmt.Sprintf("Removed %d bytes", len(data)))
	if err := os.Symlink(in("orders-0"), in(strayName("c"))); err != nil {
		t.Fatal(err)
	}
	s.expect(0, "", remove+"--all --execute", strayName("b")+" stays")
	for _, path := range slices.Concat(own, foreign, []string{in("orders-0", segment)}) {
		if _, err := os.Stat(path); (err != nil) != slices.Contains(own, path) {
			t.Errorf("%s after the removal: %v", path, err)
		}
	}
	s.prints("cluster set-aside list --format json", "[]\n")
	s.prints("cluster health", "Healthy\n")
}

func TestRemovingSetAsideDataNeedsAlterOnTheCluster(t *testing.T) {
	testsize.FullOnly(t)
	dir := t.TempDir()
	n := startSecured(t, "authorizer.class.name="+config.StandardAuthorizer, "super.users=User:admin", "log.dirs="+dir)
	admin, alice := n.login("admin", "s3cret,1"), n.login("alice", "s3cret")
	n.expect(admin, "user set alice", "s3cret", 0, "alice")
	if err := os.Mkdir(filepath.Join(dir, strayName("a")), 0o755); err != nil {
		t.Fatal(err)
	}
	n.expect(alice, "cluster set-aside list --broker 1", "", 1, "CLUSTER_AUTHORIZATION_FAILED")
	n.expect(admin, "acl add --allow-principal User:alice --cluster --operation describe", "", 0, "DESCRIBE")
	n.expect(alice, "cluster set-aside list", "", 0, strayName("a"))
	n.expect(alice, "cluster set-aside remove --broker 1 --all --execute", "", 1, "CLUSTER_AUTHORIZATION_FAILED")
	n.expect(admin, "cluster set-aside remove --broker 1 --all --execute", "", 0, strayName("a"))
}

// Three nodes are stuck: a broker cannot create a replica, a process with a duplicate node ID cannot register,
// and a backup fills the disk of a controller-only node.
func TestHealthNamesStuckNodesOfEveryRole(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	d := startDev(t, 1, "-1s")
	id := d.info().ClusterID
	listener := fmt.Sprint("127.0.0.1:", freePorts(t, 1))
	file, data := d.formatExtraBroker(7, id, "process.roles=controller", "listeners=CONTROLLER://"+listener)
	backup, obstacle := filepath.Join(data, "quorum-backup.1", segmentFile(0, ".log")), filepath.Join(d.node(1).Data(), "orders-0")
	var fs syscall.Statfs_t
	err := errors.Join(syscall.Statfs(data, &fs), os.Mkdir(filepath.Dir(backup), 0o755), os.Mkdir(obstacle, 0o755))
	// Make the backup as large as the file system. The file is sparse, so it uses no space.
	if err = errors.Join(err, os.Truncate(write(t, backup, ""), int64(fs.Blocks)*int64(fs.Bsize))); err != nil {
		t.Fatal(err)
	}
	write(t, filepath.Join(obstacle, "notes.txt"), "mine")
	d.must("", "topic", "create", "orders", "-p", "1")
	startNode(t, file)
	file, _ = d.formatExtraBroker(8, id)
	startNode(t, file)
	eventually(t, "broker 8 is active", func() bool { return d.active(8) })
	file, _ = d.formatExtraBroker(8, id, "initial.broker.registration.timeout.ms=600000")
	twin := startNode(t, file)

	d.await("three stuck nodes", func(h cluster.Health) bool { return len(h.Stuck) >= 3 })
	out := shell{t, d.brokers[0]}.expect(1, "", "cluster health", "Remedy:")
	t.Log(out)
	requireText(t, out, "partition-failed partition orders-0", "register this broker", "Warning: node 7 reports set-aside-fills-disk")
	requireText(t, d.metrics(1), `seedlog_stuck_seconds{kind="partition-failed"}`)

	_, errs, _ := runSeedlog(t, "", "cluster", "set-aside", "remove", "--bootstrap-controller", listener, "--all", "--execute")
	requireText(t, errs, "Removed")
	if err := errors.Join(os.RemoveAll(obstacle), twin.Signal(syscall.SIGKILL)); err != nil {
		t.Fatal(err)
	}
	d.await("healthy", func(h cluster.Health) bool { return h.Healthy && len(h.SetAside) == 0 })
}
