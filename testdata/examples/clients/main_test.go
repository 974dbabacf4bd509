//go:build synctests

// Package clients_test runs Go's Kafka clients against an in-memory cluster, through seedlogtest.Cluster.Dial,
// in real and in virtual time.
package clients_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"seedlog/cmd/seedlogtest"

	"seedlog-examples/expect"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// A client writes the values to the topic "orders", calls between(), and then reads the values back in a
// consumer group.
type client func(t *testing.T, cluster *seedlogtest.Cluster, values []string, between func()) (read []string)

// inBothTimes runs a test in virtual and in real time.
func inBothTimes(t *testing.T, test func(*testing.T)) {
	t.Run("virtual time", func(t *testing.T) { synctest.Test(t, test) })
	t.Run("real time", test)
}

// worksThroughDial returns a test in which a client writes, and reads after the leader was killed.
func worksThroughDial(run client) func(*testing.T) {
	return func(t *testing.T) {
		cluster := seedlogtest.Start(t, seedlogtest.Nodes(3), seedlogtest.InMemory())
		values := []string{"tea", "milk", "bread"}
		read := run(t, cluster, values, func() {
			cluster.Node(cluster.Leader("orders", 0)).Kill()
			cluster.Leader("orders", 0)
		})
		if fmt.Sprint(read) != fmt.Sprint(values) {
			t.Errorf("read %v, want %v", read, values)
		}
		for _, finding := range cluster.Report() {
			t.Error(finding)
		}
	}
}

// reportsRetry drops one response to a producer without idempotence, and checks that Cluster.Report lists the
// duplicate that the retry has stored, with a remedy for the library.
func reportsRetry(t *testing.T, clientID, remedy string, produce func(*testing.T, *seedlogtest.Cluster, ...string)) {
	cluster := seedlogtest.Start(t, seedlogtest.InMemory())
	cluster.DropResponses(seedlogtest.Requests{API: "Produce", Count: 1})
	produce(t, cluster, "tea")
	report := cluster.Report()
	if !expect.OneFinding(report, seedlogtest.DuplicateRecords, clientID, "stored 1 record") || !strings.Contains(report[0].Remedy, remedy) {
		t.Errorf("the report is %v", report)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
