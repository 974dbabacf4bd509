package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"seedlog/checker/logfile"
)

// The newest versions of Fetch that these libraries have. Neither gets past an empty batch, and kafka-go delivers markers.
const (
	kafkaGoFetch = 10
	kafkaJSFetch = 11
)

// position is a fetch offset in partition 0 of a topic.
type position struct {
	topic  string
	offset int64
}

// fetchAs sends one Fetch without a session. It returns the batches for each position, and the time until the response.
func (s shell) fetchAs(version int16, wait time.Duration, maxBytes int32, from ...position) (batches [][]logfile.Batch, took time.Duration) {
	s.t.Helper()
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis = int32(wait.Milliseconds())
	req.MinBytes = 1
	for _, at := range from {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset = at.offset
		p.PartitionMaxBytes = maxBytes
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: at.topic, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}

	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Fetch), version)
	broker := s.client(kgo.MaxVersions(versions)).SeedBrokers()[0]
	began := time.Now()
	resp, err := req.RequestWith(s.t.Context(), broker)
	took = time.Since(began)
	s.must(err)

	for _, topic := range resp.Topics {
		p := topic.Partitions[0]
		if p.ErrorCode != 0 {
			s.t.Fatalf("Fetch version %d from %s: error code %d", version, topic.Topic, p.ErrorCode)
		}
		found, _, _ := logfile.Scan(p.RecordBatches)
		batches = append(batches, found)
	}
	return batches, took
}

// looksOrdinary checks that kafka-go, from the start of a gap, gets the given number of records and nothing else. Without
// records, its request must last longer than it has asked for, or kafka-go takes the response for a broken one.
func (s shell) looksOrdinary(topic string, gapStart int64, records int32) {
	s.t.Helper()
	const wait = 200 * time.Millisecond
	batches, took := s.fetchAs(kafkaGoFetch, wait, 1<<20, position{topic, gapStart})
	got := int32(0)
	for _, b := range batches[0] {
		got += b.Count
		if b.Count == 0 || b.IsControl() {
			s.t.Errorf("%s: kafka-go gets a batch without records at offset %d", topic, b.Base)
		}
	}
	if got != records || (records == 0 && took < wait+time.Millisecond) {
		s.t.Errorf("%s: kafka-go gets %d records after %v, want %d", topic, got, took, records)
	}
}

func TestAnIdleGapHoldsNoClientUp(t *testing.T) {
	const (
		gap     = 1000
		forever = 5 * time.Minute // longer than the test may take
	)
	d := startDev(t, 1, "-1s", lastingBackup(t.TempDir())...)
	s := d.shell()
	s.runAll("topic create idle -p 1", "topic create busy -p 1")
	s.expect(0, "only\n", "produce idle", "")
	s.expect(0, strings.Repeat("large", 1000)+"\n", "produce busy -z none", "")
	s.runAll("cluster backup")
	d.stop()
	s.must(os.RemoveAll(d.node(1).Data()))
	d.restoreWithGap("gapped", gap)
	d.resume()
	s = d.shell()
	s.prints("consume idle -o start -e -f %v,", "only,")
	s.looksOrdinary("idle", 1, 0)

	describe := func(batches [][]logfile.Batch) (text string) {
		for _, partition := range batches {
			for _, b := range partition {
				text += fmt.Sprintf("%d-%d:%d ", b.Base, b.Last, b.Count)
			}
		}
		return text
	}
	const end, wait = "1000-1000:0 ", 200 * time.Millisecond
	idle := position{"idle", 1}
	if got, _ := s.fetchAs(12, forever, 1<<20, idle); describe(got) != end {
		t.Errorf("a current client must reach the end offset at once, and gets %q", describe(got))
	}
	if got, took := s.fetchAs(kafkaJSFetch, wait, 1<<20, idle); describe(got) != end || took < wait {
		t.Errorf("an older client must reach the end offset after its wait, and gets %q after %v", describe(got), took)
	}
	if got, _ := s.fetchAs(kafkaJSFetch, forever, 100, idle, position{"busy", 0}); describe(got) != end+"0-0:1 " {
		t.Errorf("a batch above the size limit must follow the empty one at once, but the client gets %q", describe(got))
	}
}
