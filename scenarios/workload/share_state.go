package workload

import (
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/coordinator"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/tagged"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
)

// shareState is a workload that is active in an eighth of the runs. It imitates group coordinators and
// partition leaders by sending their requests directly to the share coordinator. Epochs are sometimes stale,
// and writes overlap and arrive out of order. Package scenarios/check/promise checks the responses and the
// share coordinator's log.
type shareState struct {
	rng    *rand.Rand // nil if this workload is not active in the run
	topic  *client.Topic
	admins shareAdmins
	// progress holds the approximate epochs and start offset of each of the two groups.
	progress [2]struct {
		stateEpoch, leaderEpoch, stamp int32
		start                          int64
	}
}

func (w *shareState) Configure(r *harness.Run) {
	rng := r.Rand("share-state")
	if !r.Profile.Draws(rng, harness.ShareState, 8) {
		return
	}
	w.rng = rng
	r.Set("share.coordinator.snapshot.update.records.per.snapshot", fmt.Sprint(harness.LogUniform[int64](rng, 1, 20)-1))
	r.Set("share.coordinator.cold.partition.snapshot.interval.ms", fmt.Sprint(harness.LogUniform[int64](rng, 500, 10_000)))
	r.Set("share.coordinator.state.topic.prune.interval.ms", fmt.Sprint(harness.LogUniform[int64](rng, 500, 10_000)))
}

// createShareStateTopic creates __share_group_state with few partitions and small segments, unless it exists.
func createShareStateTopic(r *harness.Run, rng *rand.Rand) (ok bool) {
	topic := &client.Topic{Name: meta.ShareStateTopic, Partitions: 1 + rng.Int32N(2), Replication: int16(min(3, len(r.BrokerNodes)))}
	segmentBytes := harness.LogUniform[int64](rng, 4096, 65536)
	if repeats(r) {
		segmentBytes = max(segmentBytes, longestGroupBytes)
	}
	return createPrivate(r, topic, [][2]string{
		{"cleanup.policy", "delete"}, {"retention.ms", "-1"}, {"retention.bytes", "-1"},
		{"min.insync.replicas", strconv.Itoa(min(int(topic.Replication), 2))},
		{"internal.segment.bytes", fmt.Sprint(segmentBytes)},
	})
}

func (w *shareState) Setup(r *harness.Run, c *Clients) {
	if w.rng == nil {
		return
	}
	w.topic = &client.Topic{Name: "share-state-keys", Partitions: 2, Replication: 1}
	if createShareStateTopic(r, w.rng) && createPrivate(r, w.topic, nil) {
		repeat(r, c, "share-state", 16, w.burst)
		repeat(r, c, "share-state", 8, w.burst)
		w.admins.setup(r, c, w.rng, w.topic)
	}
}

func (w *shareState) Check(r *harness.Run) { w.admins.checkGroups(r) }

// burst finds the coordinator of a share-partition and sends it a few requests.
func (w *shareState) burst(t *task.T, e *client.Env, addr string) {
	group := e.Rand.IntN(len(w.progress))
	partition := e.Rand.Int32N(w.topic.Partitions)
	key := coordinator.ShareKey(stateGroup(group), w.topic.ID, partition)
	link := e.NewLink(wire.Coordinator(e.Once(t, addr, wire.FindCoordinator(6, 2, key))))
	if !link.Open(t) {
		return
	}
	defer link.Close()
	for n := 1 + e.Rand.IntN(12); n > 0 && link.Connected(); n-- {
		link.Call(t, w.request(e, group, partition))
	}
}

func stateGroup(n int) string { return fmt.Sprint("state:", n) }

// nextEpoch returns the current epoch, or now and then the next or the previous one.
func nextEpoch(rng *rand.Rand, current *int32, mayRise bool) int32 {
	switch n := rng.IntN(6); {
	case n == 0:
		return max(0, *current-1)
	case n < 3 && mayRise:
		*current++
	}
	return *current
}

// nextStamp returns tagged fields with a sharestate.Stamp, which Seedlog uses to order the initializations of
// a share-partition. The stamp has metadata offset 0 and a sequence number that is sometimes stale. A quarter
// of the calls return no stamp, to imitate requests from Kafka.
func nextStamp(rng *rand.Rand, current *int32) (tags kmsg.Tags) {
	*current++
	if rng.IntN(4) > 0 {
		tagged.ShareStamp.Set(&tags, binary.BigEndian.AppendUint64(make([]byte, 8), uint64(max(1, *current-rng.Int32N(2)*4))))
	}
	return tags
}

func (w *shareState) request(e *client.Env, group int, partition int32) kmsg.Request {
	rng := e.Rand
	id := stateGroup(group)
	p := &w.progress[group]
	switch {
	case rng.IntN(6) == 0:
		return &kmsg.InitializeShareGroupStateRequest{GroupID: id, Topics: []kmsg.InitializeShareGroupStateRequestTopic{{
			TopicID: w.topic.ID, Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{
				{
					Partition: partition, StateEpoch: nextEpoch(rng, &p.stateEpoch, true),
					StartOffset: rng.Int64N(p.start+2) - 1, UnknownTags: nextStamp(rng, &p.stamp),
				},
			},
		}}}
	case e.Sometimes("read-state", 4):
		return &kmsg.ReadShareGroupStateRequest{GroupID: id, Topics: []kmsg.ReadShareGroupStateRequestTopic{{
			TopicID:    w.topic.ID,
			Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{Partition: partition, LeaderEpoch: nextEpoch(rng, &p.leaderEpoch, true)}},
		}}}
	case e.Sometimes("delete-state", 15):
		return &kmsg.DeleteShareGroupStateRequest{GroupID: id, Topics: []kmsg.DeleteShareGroupStateRequestTopic{{
			TopicID: w.topic.ID, Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{Partition: partition, UnknownTags: nextStamp(rng, &p.stamp)}},
		}}}
	case e.Sometimes("summarize-state", 7):
		return &kmsg.ReadShareGroupStateSummaryRequest{Version: int16(rng.IntN(2)), GroupID: id, Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{
			TopicID: w.topic.ID, Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{Partition: 0}, {Partition: 1}},
		}}}
	}
	p.start += rng.Int64N(3)
	write := kmsg.WriteShareGroupStateRequestTopicPartition{
		Partition: partition, StateEpoch: nextEpoch(rng, &p.stateEpoch, false), LeaderEpoch: nextEpoch(rng, &p.leaderEpoch, false),
		StartOffset: max(-1, p.start-rng.Int64N(4)), DeliveryCompleteCount: rng.Int32N(8),
	}
	for next, n := p.start, rng.IntN(4); n > 0; n-- {
		first := next + rng.Int64N(4)
		next = first + 1 + rng.Int64N(4)
		write.StateBatches = append(write.StateBatches, kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{
			FirstOffset: first, LastOffset: next - 1, DeliveryState: int8(2 * rng.IntN(3)), DeliveryCount: int16(1 + rng.IntN(4))})
	}
	return &kmsg.WriteShareGroupStateRequest{Version: int16(rng.IntN(2)), GroupID: id, Topics: []kmsg.WriteShareGroupStateRequestTopic{{
		TopicID: w.topic.ID, Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{write},
	}}}
}
