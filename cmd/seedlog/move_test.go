package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"

	"seedlog/cmd/internal/admin/cluster"
	"seedlog/cmd/internal/testsize"
)

// awaitLoad waits until the cluster is healthy and the brokers' replica and leader counts match `want`. For
// example, "4/2 4/2" means two brokers that each have 4 replicas and lead 2 partitions.
func (d *devCluster) awaitLoad(want string) {
	d.t.Helper()
	var got []string
	defer func() {
		if d.t.Failed() {
			d.t.Logf("the brokers have %v replicas/leaders", got)
		}
	}()
	d.await("the load "+want, func(h cluster.Health) bool {
		got = nil
		for _, b := range d.info().Brokers {
			got = append(got, fmt.Sprintf("%d/%d", b.Replicas, b.Leaders))
		}
		return h.Healthy && strings.Join(got, " ") == want
	})
}

// interrupt starts command and waits until it prints `text` to standard error. It then calls meanwhile(),
// sends SIGINT, and returns the exit code.
func (s shell) interrupt(command, text string, meanwhile func()) (code int) {
	s.t.Helper()
	cmd := seedlogCommand(s.t.Context(), s.t, s.args(command)...)
	errs, err := cmd.StderrPipe()
	if err != nil || cmd.Start() != nil {
		s.t.Fatalf("%s does not start: %v", command, err)
	}
	lines := bufio.NewScanner(errs)
	for lines.Scan() && !strings.Contains(lines.Text(), text) {
	}
	meanwhile()
	_ = cmd.Process.Signal(os.Interrupt)
	for lines.Scan() {
	}
	_ = cmd.Wait() // the exit code is returned below
	return cmd.ProcessState.ExitCode()
}

func TestDecommissionRebalanceAndReplicationFactor(t *testing.T) {
	t.Parallel()
	d := startDev(t, 3, "1s")
	s := shell{t, d.brokers[0]}
	s.expect(0, "", "topic create orders -p 6 -r 2 -c min.insync.replicas=2", "")
	s.expect(0, numbers(1, 600), "produce orders", "")
	d.awaitLoad("4/2 4/2 4/2")

	s.expect(1, "", "cluster decommission --id 7", "there is no broker 7")
	s.expect(1, "", "cluster decommission --id 2,3", "too few brokers would remain for the replicas of orders")
	s.expect(2, "", "cluster decommission --id 3 --throttle 50", "bytes a second")
	s.expect(1, "", "topic alter orders -r 4", "too few brokers")
	s.expect(1, "", "topic alter orders -r 1", "min.insync.replicas=2")
	s.expect(1, "", "topic alter missing -r 2", `no topic "missing"`)
	s.expect(2, "", "topic alter orders -p 9 --dry-run", "needs --replication-factor")
	s.expect(0, "", "cluster decommission --id 3 --dry-run", "Would change 4 partitions, copying 4 replicas")
	s.expect(0, "", "cluster rebalance", "Changed 0 partitions")

	s.expect(0, "", "cluster decommission --id 3 --max-moves 3", "Changed 4 partitions, copying 4 replicas")
	s.expect(0, "", "cluster decommission --id 3", "Broker 3 has no replicas")
	s.expect(1, "", "topic create wide -r 3", "cordoned")
	s.await("", "cluster log-dirs", "cordoned")
	s.expect(0, "", "cluster rebalance", "Broker 3 is cordoned")
	d.awaitLoad("6/3 6/3 0/0")

	s.expect(0, "", "config alter --broker 3 --delete-config cordoned.log.dirs", "")
	s.await("", "cluster rebalance --dry-run", "copying 4 replicas")
	var made struct{ CopiedReplicas int }
	if out := s.expect(0, "", "cluster rebalance --format json", "Moved "); json.Unmarshal([]byte(out), &made) != nil || made.CopiedReplicas != 4 {
		t.Errorf("rebalance prints %s", out)
	}
	d.awaitLoad("4/2 4/2 4/2")

	s.expect(0, "", "topic alter orders -r 3", "copying 6 replicas")
	d.awaitLoad("6/2 6/2 6/2")
	s.expect(0, "", "topic alter orders -r 1 --force", "copying 0 replicas")
	d.awaitLoad("2/2 2/2 2/2")
	if got := strings.Count(s.expect(0, "", "consume orders -o start -e", ""), "\n"); got != 600 {
		t.Errorf("%d of 600 records are left", got)
	}
}

func TestAnInterruptedMoveResumesAndRemovesOnlyItsThrottle(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	d := startDev(t, 2, "1s", "replica.fetch.max.bytes=1")
	s := shell{t, d.brokers[0]}
	s.expect(0, "", "topic create big -p 1 -r 1 -c min.insync.replicas=1", "")
	// Make the throttled move below slow. With replica.fetch.max.bytes=1, each fetch copies one of these batches,
	// and each batch then blocks throttled replication for eleven seconds.
	for range 8 {
		s.expect(0, strings.Repeat("x", 100_000)+"\n", "produce big", "")
	}
	s.expect(0, "", "config alter --broker-defaults -c reassignment.throttled.rate=900000000 -c leader.replication.throttled.rate=77777", "")
	code := s.interrupt("topic alter big -r 2 --throttle 1024", "Moved 0 of 1 partitions", func() { s.await("", "topic reassign --list", "big-0") })
	if code != 130 {
		t.Errorf("Ctrl-C gives exit code %d", code)
	}
	s.expect(0, "", "config describe --broker-defaults", "reassignment.throttled.rate.override=1024")
	s.await("", "cluster health", "Warning: --throttle limits all reassignments to 1024 bytes")
	s.expect(0, "", "topic create other -p 1 -r 2", "")
	plan := s.expect(0, "", "topic reassign --generate --topics other --broker-list 1,2", "")
	s.expect(0, plan, "topic reassign --execute --reassignment-json-file -", "other reassignments are in progress")
	s.expect(0, "", "topic alter big -r 2 --throttle 800000000", "Waiting for 1 reassignments")
	s.prints("topic reassign --list", "No reassignments are in progress.\n")
	left := s.expect(0, "", "config describe --broker-defaults", "reassignment.throttled.rate=900000000")
	if strings.Contains(left, "override") || !strings.Contains(left, "=77777") {
		t.Errorf("the settings are now %s", left)
	}
}

func TestCordoningByPath(t *testing.T) {
	t.Parallel()
	d := startDev(t, 2, "1s", "broker.heartbeat.interval.ms=100")
	s := shell{t, d.brokers[0]}
	var dirs []struct {
		Broker int
		LogDir string
	}
	if out := s.expect(0, "", "cluster log-dirs --format json", ""); json.Unmarshal([]byte(out), &dirs) != nil || len(dirs) != 2 {
		t.Fatalf("log-dirs prints %s", out)
	}
	s.expect(0, "", "feature upgrade --metadata 4.4", "")
	s.expect(1, "", "config alter --broker 2 -c cordoned.log.dirs=/nowhere", "not an entry of log.dirs")
	s.expect(0, "", "config alter --broker 2 -c cordoned.log.dirs="+dirs[1].LogDir, "")
	if t.Failed() {
		t.FailNow()
	}
	// Poll by creating topics, because the controller learns that the log directory is cordoned only from a
	// heartbeat, for which the command waits just briefly.
	n := 0
	creates := func() bool {
		n++
		_, errs, _ := runSeedlog(t, "", s.args(fmt.Sprintf("topic create t%d -r 2", n))...)
		return !strings.Contains(errs, "cordoned")
	}
	eventually(t, "broker 2 takes no new replicas", func() bool { return !creates() })
	s.expect(0, "", "config alter --broker 2 --delete-config cordoned.log.dirs", "")
	eventually(t, "broker 2 takes replicas again", creates)
}
