package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"seedlog/cmd/internal/admin/cluster"
	"seedlog/cmd/internal/harness/localnode"
	"seedlog/cmd/internal/testsize"
)

// startVoters starts one voter for each list of settings, with a static quorum.
func startVoters(t *testing.T, settings ...[]string) *devCluster {
	d := newDevCluster(t, len(settings))
	for i, own := range settings {
		n := d.node(i + 1)
		if slices.Contains(own, controllerOnly) {
			own = append(own, "listeners=CONTROLLER://"+n.Controller)
		}
		writeSettings(t, n, n.Settings(localnode.Static, append(own, longSession)...))
		mustRunSeedlog(t, "storage", "format", "--config", n.File(), "--cluster-id", "zones")
		d.start(n.ID)
	}
	return d
}

const controllerOnly = "process.roles=controller"

// addBroker starts a node that is only a broker, and waits until it is active.
func (s shell) addBroker(d *devCluster, id int, settings ...string) {
	file, _ := d.formatExtraBroker(id, "zones", append(settings, longRegistrationTimeout, longSession)...)
	startNode(s.t, file)
	s.await("", fmt.Sprint("config describe --broker-logger ", id), "root=")
}

func TestTheCommandThatHealthNamesMakesEveryZoneSafeToStop(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	d := startVoters(t, []string{"broker.rack=a"}, []string{"broker.rack=b"}, []string{"broker.rack=c"})
	s := d.shell()
	s.addBroker(d, 4, "broker.rack=b", "min.insync.replicas=2")
	d.await("complete", func(h cluster.Health) bool { return h.Healthy && len(d.state().Brokers) == 4 })

	// Partitions 0 and 1 are placed as if zone c had been down when they were created.
	s.expect(0, "", "topic create orders -p 3 -r 3", "")
	s.expect(0, "x\n", "produce orders -p 0", "")
	const plan = `{"partitions":[{"topic":"orders","partition":0,"replicas":[1,2,4]},{"topic":"orders","partition":1,"replicas":[4,1,2]},
		{"topic":"orders","partition":2,"replicas":[3,1,2]}]}`
	s.expect(0, plan, "topic reassign --reassignment-json-file - --execute", "")
	s.await(plan, "topic reassign --reassignment-json-file - --verify", "")
	d.await("warning", func(h cluster.Health) bool {
		return h.Healthy && slices.Equal(h.UnderSpread, []string{"orders-0", "orders-1"})
	})

	s.await("", "cluster safe-to-stop --id 2", "Node 2 is safe to stop.\n")
	s.await("", "cluster safe-to-stop --zone a", "Zone a (nodes 1) is safe to stop.\n")
	s.awaitFailure("cluster safe-to-stop --zone b", "too few of their replicas are on other nodes (2): [orders-0 orders-1]")
	s.awaitFailure("cluster safe-to-stop --ids 3,1", "The quorum would be lost")
	s.expect(1, "", "cluster safe-to-stop --zone B", `the zones are ["a" "b" "c"]`)
	s.expect(1, "", "cluster safe-to-stop --ids 1,9", "node 9 is neither a broker nor a controller")

	_, command, found := strings.Cut(s.expect(0, "", "cluster health", "fewer zones"), "Run: ")
	if !found {
		t.Fatal("the warning names no command")
	}
	paste(t, command)

	d.await("without warnings", func(h cluster.Health) bool { return h.Healthy && len(h.Warnings)+len(h.UnderSpread) == 0 })
	s.await("", "cluster safe-to-stop --zone b", "Zone b (nodes 2,4) is safe to stop.\n")
	s.await("", "cluster safe-to-stop --zone c", "is safe to stop")
	s.await("", "cluster safe-to-stop --ids 4,2 --ids 4", "Nodes 2,4 are safe to stop.\n")
	s.prints("consume orders -p 0 -o start -e", "x\n")
}

func TestAZoneIncludesItsControllersAsFarAsTheyAreKnown(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	d := startVoters(t, []string{"broker.rack=a"}, []string{controllerOnly, "broker.rack=b"}, []string{controllerOnly})
	s := shell{t, d.brokers[0]}
	s.addBroker(d, 4, "broker.rack=b")
	s.addBroker(d, 5, "broker.rack=c")

	// Zone b has voter 2. If it had voter 3 as well, the quorum would be lost.
	const unknown = "The zone of node 3 is unknown: it has no broker.rack"
	s.awaitFailure("cluster safe-to-stop --zone b", unknown)
	s.awaitFailure("cluster safe-to-stop --zone b --allow-unavoidable", "The result depends on the zone of nodes 3")
	s.awaitFailure("cluster safe-to-stop --zone b --ids 3", "The quorum would be lost")
	s.await("", "cluster safe-to-stop --zone b --ids 2", "Zone b (nodes 2,4) is safe to stop.\n"+unknown)

	// Zone c has no other voter, so it can stop wherever voter 3 is.
	s.await("", "cluster safe-to-stop --zone c", "Zone c (nodes 5) is safe to stop.\n"+unknown)

	var check cluster.StopCheck
	out, _, code := runSeedlog(t, "", s.args("cluster safe-to-stop --zone b --format json")...)
	s.must(json.Unmarshal([]byte(out), &check))
	if got := fmt.Sprint(code, check.Safe, check.ID, check.IDs, check.UnknownZones); got != "1 false -1 [2 4] [{3 it has no broker.rack}]" {
		t.Errorf("%s, from %s", got, out)
	}
}

func TestSafeToStopNeedsOneSelectionOfNodes(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]string{
		"":                  "[id ids zone] is required",
		"--zone=":           "needs the name of a zone",
		"--id 1 --zone a":   "none of the others can be",
		"--id 1 --ids 2":    "none of the others can be",
		"--zone a --zone b": "--zone is given more than once",
	} {
		expectError(t, 2, strings.Fields("cluster safe-to-stop "+flags), want)
	}
}
