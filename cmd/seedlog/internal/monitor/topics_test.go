package monitor

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node"
)

func (n *testNode) client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(n.node.Addr()), kgo.DefaultProduceTopic("t"))...)
	n.must(err)
	n.Cleanup(client.Close)
	return client
}

// awaitAbsence scrapes until the text is gone.
func (n *testNode) awaitAbsence(text string) {
	n.Helper()
	for until := time.Now().Add(2 * time.Minute); strings.Contains(n.expect("/metrics", 200), text); time.Sleep(10 * time.Millisecond) {
		if time.Now().After(until) {
			n.Fatalf("the metrics still have %s", text)
		}
	}
}

func TestOnlyExistingTopicsHaveSeries(t *testing.T) {
	n := newTestNode(t, "message.max.bytes", "100")
	n.start()
	client := n.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	if client.ProduceSync(t.Context(), kgo.SliceRecord(make([]byte, 50))).FirstErr() == nil {
		t.Fatal("the large record was accepted")
	}
	_, err := client.SeedBrokers()[0].Request(t.Context(), &kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{
		{TopicID: [16]byte{9}, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: 0}, {Partition: 1}}},
	}})
	n.must(err)

	// A batch has a header of 61 bytes, and a small record takes 7 bytes besides its value.
	n.expect("/metrics", 200,
		`seedlog_topic_records_in_total{topic="t"} 5`,
		`seedlog_topic_in_bytes_total{topic="t"} 345`,
		`seedlog_topic_rejected_bytes_total{topic="t"} 118`,
		`seedlog_topic_errors_total{api="Produce",error="MESSAGE_TOO_LARGE",topic="t"} 1`,
		`seedlog_request_errors_total{api="Produce",error="UNKNOWN_TOPIC_ID"} 2`)

	_, err = kadm.NewClient(client).DeleteTopic(t.Context(), "t")
	n.must(err)
	n.awaitAbsence(`topic="`)
	n.expect("/metrics", 200, "seedlog_in_bytes_total 345")
}

func TestAReplicaWithoutALogIsOfflineOnlyIfItHasFailed(t *testing.T) {
	n := newTestNode(t, "node.id", "1")
	n.start()
	stats, _ := n.node.Stats()
	if got := countOffline(nil, nil, stats.Metadata, 1); got != 0 {
		t.Errorf("%v offline replicas before the log is created, want 0", got)
	}
	stuck := []node.StuckCondition{{Kind: "partition-failed", Subject: "partition t-0"}}
	if got := countOffline(nil, stuck, stats.Metadata, 1); got != 1 {
		t.Errorf("%v offline replicas after the creation has failed, want 1", got)
	}
}

func TestRetentionAndGroupStates(t *testing.T) {
	n := newTestNode(t, "log.retention.bytes", "1000")
	n.start("g")
	n.expect("/metrics", 200, `seedlog_partition_retention_bytes{partition="0",topic="t"} 1000`,
		`seedlog_groups{state="Empty",type="classic"} 1`, `seedlog_groups{state="Stable",type="classic"} 0`)
}

func TestAnOpenTransactionShowsBeyondTheLimitOnPartitions(t *testing.T) {
	n := newTestNode(t, "http.metrics.max.series", "1")
	n.start()
	client := n.client(kgo.TransactionalID("x"))
	_, err := kadm.NewClient(client).CreateTopics(t.Context(), 1, 1, nil, "__transaction_state", "later")
	n.must(err)
	n.must(client.BeginTransaction())
	n.must(client.ProduceSync(t.Context(), &kgo.Record{Topic: "later"}).FirstErr())
	n.expect("/metrics", 200, `seedlog_partition_last_stable_offset{partition="0",topic="later"} 0`, `seedlog_series_truncated{kind="topic"} 1`)

	n.must(client.EndTransaction(t.Context(), kgo.TryCommit))
	n.awaitAbsence(`topic="later"`)
}
