package node_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Broker 3 is down while records are deleted, and loses a segment with some of them. It is then elected, and no
// replica can supply that segment.
func TestARepairSkipsRecordsThatWereDeletedMeanwhile(t *testing.T) {
	fullOnly(t)
	c := newCluster(t, 3, false, nil)
	c.start()
	c.createOn("t", 2, 3)
	first := c.members[0]
	leader := c.members[1]
	follower := c.members[2]
	r := &running{t: t, addr: leader.broker}
	r.workQueue("t").configure(kmsg.ConfigResourceTypeTopic, "t", "min.insync.replicas=2", "internal.segment.bytes=4000")
	segments := func() []string {
		paths, err := filepath.Glob(filepath.Join(follower.dir, "t-0", "*.log"))
		requireNoError(t, err)
		return paths
	}
	var end int64
	for ; len(segments()) < 2; end++ {
		r.produce("t", strings.Repeat("v", 1000), 1)
	}
	requireNoError(t, follower.stop())
	requireNoError(t, os.Remove(segments()[0]))

	admin := kadm.NewClient(r.client())
	defer admin.Close()
	deleted, err := admin.DeleteRecords(timeout(t), kadm.Offsets{"t": {0: {Topic: "t", At: end}}})
	requireNoError(t, errors.Join(err, deleted.Error()))
	requireNoError(t, leader.stop())

	follower.run()
	follower.ready()
	earliest := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1, Topics: []kmsg.ListOffsetsRequestTopic{{
		Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -2}},
	}}}
	c.await("the election", func() bool { return first.partitions("t")[0].Leader == follower.id })
	c.await("the repair", func() bool {
		got := follower.request(earliest).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
		return got.ErrorCode == 0 && got.Offset == end
	})
}
