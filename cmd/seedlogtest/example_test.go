package seedlogtest_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/seedlogtest"
)

// t stands in for the *testing.T of the test into which an example would be copied. Example functions have
// none of their own.
var t *testing.T

// connect returns a producer for the topic "orders".
func connect(t *testing.T, cluster *seedlogtest.Cluster, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(cluster.Brokers()...), kgo.Dialer(cluster.Dial),
		kgo.DefaultProduceTopic("orders"), kgo.AllowAutoTopicCreation())...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	return client
}

func order(t *testing.T, client *kgo.Client, item string) {
	if err := client.ProduceSync(t.Context(), kgo.StringRecord(item)).FirstErr(); err != nil {
		t.Fatal(err)
	}
}

// A minute of faults takes a fraction of a second in virtual time. Run it with go test -tags synctests.
func ExampleChaos() {
	synctest.Test(t, func(t *testing.T) {
		cluster := seedlogtest.Start(t, seedlogtest.Nodes(3), seedlogtest.InMemory(), seedlogtest.Chaos(7))
		client := connect(t, cluster)
		for i := range 60 {
			order(t, client, fmt.Sprint("item ", i))
			time.Sleep(time.Second)
		}
		cluster.StopChaos()
		for _, finding := range cluster.Report() {
			t.Error(finding)
		}
	})
}

func ExampleInMemory() {
	cluster := seedlogtest.Start(t, seedlogtest.InMemory())
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Brokers()...), kgo.Dialer(cluster.Dial))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
}

func ExampleNode_Kill() {
	cluster := seedlogtest.Start(t, seedlogtest.Nodes(3))
	client := connect(t, cluster)
	order(t, client, "tea")

	leader := cluster.Node(cluster.Leader("orders", 0))
	leader.Kill()
	order(t, client, "milk") // goes to the new leader
	leader.Start()
}

func ExampleCluster_Isolate() {
	cluster := seedlogtest.Start(t, seedlogtest.Nodes(3))
	client := connect(t, cluster, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
	order(t, client, "tea")

	cluster.Isolate(cluster.Leader("orders", 0))
	order(t, client, "milk") // the isolated leader acknowledges this record, but no follower receives it
	for _, finding := range cluster.Report() {
		t.Log(finding) // lost-records: client "kgo" ... Fix: set acks=all on the producer.
	}
}

func ExampleCluster_DropResponses() {
	cluster := seedlogtest.Start(t)
	rule := cluster.DropResponses(seedlogtest.Requests{API: "Produce", Topic: "orders", Count: 1})

	order(t, connect(t, cluster), "tea") // the record is stored, but the response is dropped, so the client sends it again
	if rule.Hits() != 1 || len(cluster.Report()) > 0 {
		t.Errorf("%d responses were dropped, and the report is %v", rule.Hits(), cluster.Report())
	}
}

func ExampleCluster_FailResponses() {
	cluster := seedlogtest.Start(t)
	rule := cluster.FailResponses(seedlogtest.Requests{API: "OffsetCommit", ClientID: "shipping"}, "REQUEST_TIMED_OUT")
	defer rule.Remove()
	// The commits of "shipping" are stored, but the client receives a timeout.
}
