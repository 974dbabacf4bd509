package group_test

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/group"
)

// Even with long group ids, batches of tombstones fit Kafka's default max.message.bytes, both after a topic
// deletion and on expiry.
func TestLongGroupIDsAreSweptInSmallBatches(t *testing.T) {
	for _, c := range []struct {
		name  string
		sweep func(h *host)
	}{
		{"the topic is deleted", func(h *host) { h.Do(group.TopicsDeleted{Topics: []string{"t"}}); h.Advance(15 * time.Minute) }},
		{"the time is up", func(h *host) { h.Advance(2 * time.Hour) }},
	} {
		cfg := group.DefaultConfig()
		cfg.OffsetsRetentionMs = time.Hour.Milliseconds()
		h := newHost(t, cfg)
		h.commitMany(strings.Repeat("g", group.TextMax), "t", 40)
		largest := 0
		h.OnEffects = func(fx group.Effects) {
			bytes := 0
			for _, r := range fx.Records {
				bytes += len(r.Key) + len(r.Value)
			}
			largest = max(largest, bytes)
		}
		c.sweep(h)
		if n := len(h.Shard.Groups()); n != 0 {
			t.Errorf("%s: %d groups are left", c.name, n)
		}
		if largest == 0 || largest > 1<<20-1<<10 {
			t.Errorf("%s: the largest batch has %d bytes", c.name, largest)
		}
	}
}

// commitOf returns an OffsetCommit for one partition, from a client that is not a member of the group.
func commitOf(id, topic string, partition int32) *kmsg.OffsetCommitRequest {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version = 7
	req.Group = id
	req.Generation = -1
	rp := kmsg.NewOffsetCommitRequestTopicPartition()
	rp.Partition, rp.Offset = partition, 5
	rt := kmsg.NewOffsetCommitRequestTopic()
	rt.Topic = topic
	rt.Partitions = append(rt.Partitions, rp)
	req.Topics = append(req.Topics, rt)
	return req
}
