package node_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/storage/record"
	"seedlog/storage/record/recordtest"
)

func oldSegment(m *member) string { return filepath.Join(m.dir, "old-0", "00000000000000000000.log") }

// placeOldMessages stops a broker and replaces its log of partition "old-0" with compressed messages of magic
// 1, like those that Kafka 0.10 wrote. They have the offsets [0, end).
func placeOldMessages(t *testing.T, m *member, end int64) {
	requireNoError(t, m.stop())
	files, err := filepath.Glob(filepath.Join(m.dir, "old-0", "*"))
	for _, f := range files {
		if filepath.Base(f) != "partition.metadata" {
			requireNoError(t, os.Remove(f))
		}
	}
	var data []byte
	for offset := int64(0); offset < end; offset += 2 {
		data = recordtest.AppendWrapper(data, 1, record.Gzip, false, -1, []record.Record{{Offset: offset}, {Offset: offset + 1}})
	}
	requireNoError(t, err, os.WriteFile(oldSegment(m), data, 0o644))
}

// One replica has 8 messages of magic 1, followed by record batches. The other has 16 messages of magic 1 and
// nothing else, so its log has no leader epoch. Whichever replica leads, the follower must end up with the
// same bytes.
func TestReplicasWithOldMessagesBecomeEqual(t *testing.T) {
	for _, winner := range []string{"new records", "old messages"} {
		t.Run(winner, func(t *testing.T) {
			c := newCluster(t, 1, false, map[string]string{"unclean.leader.election.enable": "true"})
			ports := freePorts(t, 2)
			leader, follower := c.addBroker(2, ports[0]), c.addBroker(3, ports[1])
			c.start()
			c.createOn("old", 2, 3)
			c.await("both replicas", func() bool { return c.inSync("old", 2) })
			placeOldMessages(t, follower, 16)
			placeOldMessages(t, leader, 8)
			lead := func() {
				leader.run()
				leader.ready()
				client := c.client(kgo.SeedBrokers(leader.broker), kgo.DefaultProduceTopic("old"))
				defer client.Close()
				for range 12 {
					requireNoError(t, client.ProduceSync(timeout(t), kgo.StringRecord("new")).FirstErr())
				}
			}
			lead()
			if winner == "old messages" {
				requireNoError(t, leader.stop())
				leader, follower = follower, leader
				lead()
			}
			follower.run()
			follower.ready()
			c.await("a full ISR", func() bool { return c.inSync("old", 2) })
			want, err := os.ReadFile(oldSegment(leader))
			got, otherErr := os.ReadFile(oldSegment(follower))
			requireNoError(t, err, otherErr, follower.stop(), leader.stop())
			if !bytes.Equal(got, want) {
				t.Errorf("the follower is in sync with %d bytes that differ from the leader's %d", len(got), len(want))
			}
		})
	}
}
