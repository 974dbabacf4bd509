package seedlogtest_test

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"seedlog/cmd/internal/testsize"
	"seedlog/node/mirror"
)

// Followers with full disks hold up the copying, and need the source's deletions to recover. A stopped one stands in for them.
func TestAMirrorFollowsDeletionsWhileItWaitsForItsFollowers(t *testing.T) {
	testsize.FullOnly(t)
	const (
		recordBytes = 900_000
		// A mirror copies two windows of 32 MiB ahead of its followers.
		copiedAhead = 64 << 20 / recordBytes
	)
	src, dst := startSites(t, 3)
	producer, large := src.connect(kgo.ProducerBatchCompression(kgo.NoCompression())), strings.Repeat("x", recordBytes)
	src.check(nil, src.produce(producer, large, large))
	create := request(mirror.Create)
	create.ReplicationFactor, create.Configs = 3, map[string]string{"min.insync.replicas": "3", "segment.bytes": "1048576"}
	dst.ask(create)
	dst.await(mirror.Copying, 0, 2)
	dst.MoveLeader("t", 0, 1)
	dst.repeat(request(mirror.Status), func(m mirror.Topic) bool { return m.Partitions[0].Leader == 1 && m.Partitions[0].HighWatermark == 2 })
	dst.Node(3).Stop()

	for range copiedAhead + 10 {
		src.check(nil, src.produce(producer, large))
	}
	dst.repeat(request(mirror.Status), func(m mirror.Topic) bool { return m.Partitions[0].LogEnd >= 2+copiedAhead })

	// The first deletion frees a committed segment, and the second passes the mirror's end.
	for _, start := range []int64{1, copiedAhead + 10} {
		src.deleteBelow(start)
		dst.repeat(request(mirror.Status), func(m mirror.Topic) bool { return m.Partitions[0].LogStart == start })
	}
}
