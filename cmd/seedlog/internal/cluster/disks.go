package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/partition"
)

// DamagedReplica is a range of offsets that one replica cannot read.
type DamagedReplica struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Broker      int32  `json:"broker"`
	FirstOffset int64  `json:"firstOffset"`
	LastOffset  int64  `json:"lastOffset"`
}

// logDirsTimeout bounds the wait for a broker that is down and not fenced yet.
const logDirsTimeout = 3 * time.Second

// readDisks asks every broker for its replicas, their damage and its full directories.
func (h *Health) readDisks(ctx context.Context, cl *kgo.Client) {
	ctx, cancel := context.WithTimeout(ctx, logDirsTimeout)
	defer cancel()
	h.Damaged, h.FullDirs, h.UncheckedBrokers = []DamagedReplica{}, []string{}, []int32{}
	h.StuckUploads, h.StoreProblems = []StuckUpload{}, []StoreProblem{}
	h.online = map[replicaID]bool{}
	shards := cl.RequestSharded(ctx, kmsg.NewPtrDescribeLogDirsRequest())
	slices.SortFunc(shards, func(a, b kgo.ResponseShard) int { return cmp.Compare(a.Meta.NodeID, b.Meta.NodeID) })
	for _, shard := range shards {
		resp, _ := shard.Resp.(*kmsg.DescribeLogDirsResponse)
		if shard.Err != nil || kerr.ErrorForCode(resp.ErrorCode) != nil {
			h.UncheckedBrokers = append(h.UncheckedBrokers, shard.Meta.NodeID)
			continue
		}
		h.addTiering(shard.Meta.NodeID, resp)
		for i := range resp.Dirs {
			h.addDir(shard.Meta.NodeID, &resp.Dirs[i])
		}
	}
}

func (h *Health) addDir(broker int32, dir *kmsg.DescribeLogDirsResponseDir) {
	dir.UnknownTags.Each(func(tag uint32, _ []byte) {
		if tag == partition.FullTag {
			h.FullDirs = append(h.FullDirs, fmt.Sprintf("%d:%s", broker, dir.Dir))
		}
	})
	for _, topic := range dir.Topics {
		for _, p := range topic.Partitions {
			id := replicaID{topic.Topic, p.Partition, broker}
			h.online[id] = h.online[id] || !p.IsFuture
			p.UnknownTags.Each(func(tag uint32, value []byte) {
				if tag == partition.DamageTag {
					h.online[id] = false
					partition.EachDamage(value, func(from, to int64) {
						h.Damaged = append(h.Damaged, DamagedReplica{topic.Topic, p.Partition, broker, from, to - 1})
					})
				}
			})
		}
	}
}
