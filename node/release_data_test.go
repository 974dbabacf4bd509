package node_test

import (
	"archive/zip"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// These constants describe the data that the archives of every release hold. TestWriteRelease produces the archives.
const (
	releasePartitions = 2
	releaseRecords    = 50 // per partition
	releaseLogStart   = 3  // the log start offset of partition 0 of "orders"
)

var (
	// releaseTopics have settings under which no record ever expires.
	releaseTopics = map[string]map[string]string{
		"orders":   {"retention.ms": "-1", "max.message.bytes": "2000000", "segment.ms": "15000"},
		"accounts": {"cleanup.policy": "compact", "compression.type": "zstd"},
	}
	releaseBrokerConfigs = map[string]string{"message.max.bytes": "3000000"}
	// A group's partition of __consumer_offsets depends on Java's hashCode of its ID, so the IDs cover each kind
	// of hash: positive for the first two groups, MinInt32 for the last, and negative for the others.
	releaseGroups = []string{"hello", "payments", "my-group", "orders", "billing", "analytics", "polygenelubricants"}
)

func releaseRecord(topic string, partition int32, offset int64) *kgo.Record {
	return &kgo.Record{
		Topic: topic, Partition: partition, Offset: offset, Timestamp: time.Unix(1_700_000_000+offset, 0),
		Key: fmt.Appendf(nil, "key-%d", offset), Value: fmt.Appendf(nil, "%s-%d-%0100d", topic, partition, offset),
		Headers: []kgo.RecordHeader{{Key: "h", Value: []byte{byte(offset)}}},
	}
}

// releaseOffsets returns the offsets that releaseGroups[group] commits when the partitions have the given end
// offset.
func releaseOffsets(group int, end int64) (offsets kadm.Offsets) {
	for p := range int32(releasePartitions) {
		offsets.Add(kadm.Offset{Topic: "orders", Partition: p, At: end - int64(2*group) - int64(p), LeaderEpoch: -1, Metadata: releaseGroups[group]})
	}
	return offsets
}

// testBasicRelease starts nodes on each archive of a release, checks the data, adds to it, restarts and checks again.
func testBasicRelease(t *testing.T, old release) {
	settings := map[string]string{"offsets.retention.minutes": "52560000"} // 100 years, so that the archived offset commits do not expire
	for _, name := range []string{"single", "single-killed"} {
		t.Run(name, func(t *testing.T) {
			dir := unpackRelease(t, old.folder(), name)
			for restarts := range int64(2) {
				func() {
					r := start(t, dir, settings, nil)
					defer r.stop()
					checkAndExtendRelease(t, r.client, releaseRecords+restarts)
				}()
			}
		})
	}
	t.Run("three-nodes", func(t *testing.T) {
		c := clusterOnRelease(t, unpackRelease(t, old.folder(), "three-nodes"), old.port, settings)
		for restarts := range int64(2) {
			c.start()
			checkAndExtendRelease(t, c.client, releaseRecords+restarts)
			c.stop()
		}
	})
}

// clusterOnRelease returns a cluster that uses the data directories in dir, which "seedlog dev" wrote when it
// ran with the given --port.
func clusterOnRelease(t *testing.T, dir string, port int, settings map[string]string) *cluster {
	c := newCluster(t, 3, false, settings)
	c.moved = map[string]string{}
	for i, m := range c.members {
		m.settings["log.dirs"] = filepath.Join(dir, fmt.Sprint("node-", m.id), "data")
		c.moved[fmt.Sprint("127.0.0.1:", port+2*i)] = m.broker
		c.moved[fmt.Sprint("127.0.0.1:", port+2*i+1)] = m.control
	}
	return c
}

// redirectingNetwork dials a node's new address in place of the one in stored metadata.
type redirectingNetwork struct {
	net.Network
	moved map[string]string
}

func (n redirectingNetwork) Dial(t *task.T, addr string, until clock.Instant) (net.Conn, error) {
	if to, ok := n.moved[addr]; ok {
		addr = to
	}
	return n.Network.Dial(t, addr, until)
}

func requireNoError(t *testing.T, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func unpackRelease(t *testing.T, folder, name string) string {
	archive, err := zip.OpenReader(filepath.Join(folder, name+".zip"))
	requireNoError(t, err)
	defer archive.Close()
	dir := t.TempDir()
	requireNoError(t, os.CopyFS(dir, archive))
	return dir
}

func checkAndExtendRelease(t *testing.T, connect func(...kgo.Opt) *kgo.Client, end int64, otherTopics ...string) {
	client := connect(kgo.ConsumeTopics("orders", "accounts"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	checkReleaseRecords(t, client, end)
	admin := kadm.NewClient(client)
	checkReleaseConfigs(t, admin, otherTopics)
	same := func(a, b kadm.Offset) bool { return a.At == b.At && a.Metadata == b.Metadata }
	for i, group := range releaseGroups {
		// Right after a start, a broker may not know yet that the coordinator's partition has a leader again.
		var got kadm.OffsetResponses
		pollUntil(t, "the offsets of "+group, func() (err error) {
			got, err = admin.FetchOffsets(timeout(t), group)
			if !kerr.IsRetriable(err) {
				requireNoError(t, err, got.Error())
			}
			return err
		})
		if got, want := got.Offsets()["orders"], releaseOffsets(i, end)["orders"]; !maps.EqualFunc(got, want, same) {
			t.Errorf("group %s has offsets %v, want %v", group, got, want)
		}
	}
	extendRelease(t, client, end, end+1)
}

func checkReleaseRecords(t *testing.T, client *kgo.Client, end int64) {
	format := func(r *kgo.Record) string {
		return fmt.Sprintf("%d %d %q %q %v", r.Offset, r.Timestamp.UnixMilli(), r.Key, r.Value, r.Headers)
	}
	next := map[string]int64{"orders-0": releaseLogStart}
	for left := int64(len(releaseTopics))*releasePartitions*end - releaseLogStart; left > 0; {
		fetches := client.PollFetches(timeout(t))
		requireNoError(t, fetches.Err())
		for _, r := range fetches.Records() {
			partition := fmt.Sprint(r.Topic, "-", r.Partition)
			if got, want := format(r), format(releaseRecord(r.Topic, r.Partition, next[partition])); got != want {
				t.Fatalf("%s has %s, want %s", partition, got, want)
			}
			next[partition]++
			left--
		}
	}
}

func checkReleaseConfigs(t *testing.T, admin *kadm.Client, otherTopics []string) {
	check := func(resource kadm.ResourceConfig, want map[string]string) {
		got := map[string]string{}
		for _, c := range resource.Configs {
			if _, ok := want[c.Key]; ok {
				got[c.Key] = c.MaybeValue()
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("settings of %q are %v (%v), want %v", resource.Name, got, resource.Err, want)
		}
	}
	for topic, want := range releaseTopics {
		described, err := admin.DescribeTopicConfigs(timeout(t), topic)
		requireNoError(t, err)
		check(described[0], want)
	}
	described, err := admin.DescribeBrokerConfigs(timeout(t))
	requireNoError(t, err)
	check(described[0], releaseBrokerConfigs)
	topics, err := admin.ListTopics(timeout(t))
	if err != nil || len(topics) != len(releaseTopics)+len(otherTopics) {
		t.Errorf("topics: %v, %v", topics.Names(), err)
	}
}

// extendRelease appends the records with offsets [begin, end) to every partition, and commits offsets for
// every group.
func extendRelease(t *testing.T, client *kgo.Client, begin, end int64) {
	var records []*kgo.Record
	for topic := range releaseTopics {
		for p := range int32(releasePartitions) {
			for offset := begin; offset < end; offset++ {
				records = append(records, releaseRecord(topic, p, offset))
			}
		}
	}
	requireNoError(t, client.ProduceSync(timeout(t), records...).FirstErr())
	for i, group := range releaseGroups {
		requireNoError(t, kadm.NewClient(client).CommitAllOffsets(timeout(t), group, releaseOffsets(i, end)))
	}
}
