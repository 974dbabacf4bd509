package node_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/node/meta"
	"seedlog/storage/record"
)

// noticesArchive holds three nodes whose metadata logs have notices of planned leader changes. A snapshot has no
// notices, so unlike the other archives this one has only the bootstrap snapshot, and a start replays them.
const noticesArchive = "leader-changes"

func writeNotices(t *testing.T, binary string, old release) {
	dir := t.TempDir()
	addr := fmt.Sprint("127.0.0.1:", old.port)
	cmd := startRelease(t, binary, dir, "dev", "--port", fmt.Sprint(old.port))
	fillRelease(t, addr, 3)

	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.MetadataMinAge(50*time.Millisecond))
	requireNoError(t, err)
	defer client.Close()
	rotateLeaders(t, client)

	requireNoError(t, cmd.Cancel(), cmd.Wait())
	packRelease(t, dir, filepath.Join(old.folder(), noticesArchive+".zip"))
}

// testNotices checks that the nodes replay a release's notices, take writes, and announce further changes.
func testNotices(t *testing.T, old release) {
	fullOnly(t)
	dir := unpackRelease(t, old.folder(), noticesArchive)
	archived := storedNotices(t, dir)
	for id := range int32(3) {
		if !slices.ContainsFunc(archived, func(n meta.HandOverNotice) bool { return n.Leader == id+1 }) {
			t.Fatalf("the archive has no notice for broker %d: %+v", id+1, archived)
		}
	}

	c := clusterOnRelease(t, dir, old.port, map[string]string{
		"offsets.retention.minutes": "52560000",
		"broker.session.timeout.ms": "9000", // see testExtendedRelease
		"metadata.max.retention.ms": "-1",   // so that the archived notices stay, however old they are
	})
	c.start()
	checkAndExtendRelease(t, c.client, releaseRecords)

	client := c.client(kgo.MetadataMinAge(50 * time.Millisecond))
	defer client.Close()
	rotateLeaders(t, client)
	checkAndExtendRelease(t, c.client, releaseRecords+1)
	c.stop()

	// A broker reports the ID of the last notice that it has answered, so a new notice needs a higher one.
	all := storedNotices(t, dir)
	if len(all) <= len(archived) || all[len(archived)].ID <= archived[len(archived)-1].ID {
		t.Errorf("the notices were %+v, and are %+v", archived, all)
	}
}

// rotateLeaders lets each of the three brokers lead partition 0 of "orders" in turn, and then the first one again.
func rotateLeaders(t *testing.T, client *kgo.Client) {
	admin := kadm.NewClient(client)
	for _, replicas := range [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}, {1, 2, 3}} {
		altered, err := admin.AlterPartitionAssignments(timeout(t), kadm.AlterPartitionAssignmentsReq{"orders": {0: replicas}})
		requireNoError(t, err, altered.Error())

		pollUntil(t, "the preferred election", func() error {
			if _, err := admin.ElectLeaders(timeout(t), kadm.ElectPreferredReplica, kadm.TopicsSet{"orders": {0: {}}}); err != nil {
				return err
			}
			topics, err := admin.ListTopics(timeout(t), "orders")
			if leader := topics["orders"].Partitions[0].Leader; err == nil && leader != replicas[0] {
				return fmt.Errorf("broker %d leads, want %d", leader, replicas[0])
			}
			return err
		})
	}
}

// storedNotices returns the notices in the metadata log of node 1, which must be stopped.
func storedNotices(t *testing.T, dir string) (notices []meta.HandOverNotice) {
	segments, err := filepath.Glob(filepath.Join(dir, "node-1/data/__cluster_metadata-0/*.log"))
	requireNoError(t, err)
	var log []byte
	for _, path := range segments {
		data, err := os.ReadFile(path)
		requireNoError(t, err)
		log = append(log, data...)
	}

	for len(log) > 0 {
		h, err := record.ParseHeader(log)
		requireNoError(t, err)
		records := record.NewRecords(log[:h.Size()], new(record.Decompressor), 1<<20)
		for !h.IsControl() && records.Next() {
			r, err := meta.ParseRecord(records.Record().Value)
			requireNoError(t, err)
			if noOp, ok := r.Body.(*meta.NoOpRecord); ok && noOp.HandOver != (meta.HandOverNotice{}) {
				notices = append(notices, noOp.HandOver)
			}
		}
		requireNoError(t, records.Err())
		log = log[h.Size():]
	}
	return notices
}
