package group

import (
	"encoding/hex"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/share/sharegroup"
	"seedlog/node/internal/share/sharestate"
	"seedlog/node/meta"
)

// shareHost is a consumerHost with a share coordinator, whose jobs a test completes one by one.
type shareHost struct {
	*host
	jobs    []ShareJob
	states  map[sharestate.Key]sharestate.Init
	replies map[Ticket]any
	epochs  map[string]int32
}

var topicT = meta.UUID{1}

func newShareHost(t failer) *shareHost {
	h := &shareHost{host: consumerHost(t), states: map[sharestate.Key]sharestate.Init{}, replies: map[Ticket]any{}, epochs: map[string]int32{}}
	h.cfg.Share.AssignmentIntervalMs = 0
	h.shard.SetConfig(h.cfg)
	h.onReply = func(k Ticket, msg any) { h.replies[k] = msg }
	h.onFx = func(fx Effects) {
		for _, a := range fx.Actions {
			if h.jobs = append(h.jobs, a.(ShareJob)); len(h.jobs) > 1 {
				h.t.Fatalf("two jobs run at once: %+v", h.jobs)
			}
		}
	}
	return h
}

// store applies the running job to the fake share coordinator, and returns the result. The listed partitions
// get an error instead.
func (h *shareHost) store(failing ...int32) ShareJobDone {
	done := ShareJobDone{Job: h.jobs[0]}
	result := func(k sharestate.Key) *sharestate.Result {
		done.Results = append(done.Results, sharestate.Result{})
		r := &done.Results[len(done.Results)-1]
		if slices.Contains(failing, k.Partition) {
			r.Code = kerr.CoordinatorNotAvailable.Code
		}
		return r
	}
	for _, in := range done.Job.Inits {
		if r, stored := result(in.Key), h.states[in.Key].StateEpoch; in.StateEpoch < stored {
			r.Code, r.StateEpoch = kerr.FencedStateEpoch.Code, stored
		} else if r.Code == 0 {
			h.states[in.Key] = in
		}
	}
	for _, k := range done.Job.Deletes {
		if result(k).Code == 0 {
			delete(h.states, k)
		}
	}
	h.jobs = nil
	return done
}

func (h *shareHost) complete(failing ...int32) { h.do(h.store(failing...)) }

func (h *shareHost) restart() {
	h.jobs = nil
	h.boot()
	h.advance(0)
}

// heartbeat sends a ShareGroupHeartbeat that subscribes to topic "t", and remembers the member epoch of the
// response.
func (h *shareHost) heartbeat(member string, epoch int32) *kmsg.ShareGroupHeartbeatResponse {
	k := h.ticket("heartbeat")
	h.do(ShareHeartbeat{Ticket: k, Req: &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: "g", MemberID: member, MemberEpoch: epoch, SubscribedTopicNames: []string{"t"}}})
	r := h.replies[k].(*kmsg.ShareGroupHeartbeatResponse)
	h.epochs[member] = max(r.MemberEpoch, 0)
	return r
}

func (h *shareHost) assigned(member string) (partitions []int32) {
	if a := h.heartbeat(member, h.epochs[member]).Assignment; a != nil && len(a.TopicPartitions) > 0 {
		return a.TopicPartitions[0].Partitions
	}
	return nil
}

func (h *shareHost) alter(offset int64, partitions ...int32) Ticket {
	c := ShareAlter{Ticket: h.ticket("alter"), Group: "g"}
	for _, p := range partitions {
		c.Starts = append(c.Starts, sharegroup.Start{Topic: topicT, Partition: p, Offset: offset})
	}
	h.do(c)
	return c.Ticket
}

func (h *shareHost) deleteGroup() Ticket {
	k := h.ticket("delete")
	h.do(Delete{Ticket: k, Group: "g"})
	return k
}

// starts lists the stored start offsets by partition.
func (h *shareHost) starts() map[int32]int64 {
	starts := map[int32]int64{}
	for k, in := range h.states {
		starts[k.Partition] = in.StartOffset
	}
	return starts
}

func (h *shareHost) expect(what string, got any, want string) {
	if fmt.Sprint(got) != want {
		h.t.Fatalf("%s: %v, want %s", what, got, want)
	}
}

func TestAShareGroupWithoutTopicsReplacesItsLostEpochRecords(t *testing.T) {
	h := newShareHost(t)
	h.publish(&meta.RemoveTopicRecord{TopicID: topicT})
	h.expect("epoch", h.heartbeat("a", 0).MemberEpoch, "2")
	h.loseAfterCompaction(func() { h.heartbeat("b", 0) })
	h.expect("epoch after the loss", h.heartbeat("a", 2).MemberEpoch, "3")
}

func TestSharePartitionsAreAssignedOnceTheyHaveState(t *testing.T) {
	h := newShareHost(t)
	h.expect("first heartbeat", h.assigned("a"), "[]")
	h.expect("interval while waiting", h.heartbeat("a", 2).HeartbeatIntervalMillis, "500")
	h.complete(2)
	h.expect("after a partial failure", h.assigned("a"), "[]")
	h.advance(time.Second)
	h.complete()
	h.expect("after the retry", h.assigned("a"), "[0 1 2 3]")
	h.publish(&meta.PartitionRecord{TopicID: topicT, PartitionID: 4, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	h.expect("while the new partition is initializing", h.assigned("a"), "[0 1 2 3]")
	h.restart()
	h.complete()
	h.expect("start offsets", h.starts(), "map[0:-1 1:-1 2:-1 3:-1 4:0]")
	h.expect("second member", h.assigned("b"), "[3 4]")
	h.expect("first member", h.assigned("a"), "[0 1 2]")
	h.expect("old epoch", errName(h.heartbeat("a", 2).ErrorCode), "FENCED_MEMBER_EPOCH")
	h.advance(45 * time.Second)
	h.expect("members after their sessions", h.shard.shareGroup("g").Size(), "0")
	h.advance(30 * 24 * time.Hour)
	h.expect("an empty group does not expire", len(h.shard.shareGroup("g").Initialized()), "5")
}

func TestShareGroupDeletionSurvivesFailuresAndLeavesNothing(t *testing.T) {
	h := newShareHost(t)
	h.alter(7, 0, 1)
	k := h.deleteGroup()
	h.complete()
	h.expect("deletion during another job", h.replies[k].(DeleteReply).More, "true")
	k = h.deleteGroup()
	h.complete(1)
	h.expect("failed deletion", errName(h.replies[k].(DeleteReply).Code), "COORDINATOR_NOT_AVAILABLE")
	h.restart()
	h.complete()
	h.expect("deletion after the load", h.replies[h.deleteGroup()], "{0 false map[]}")
	h.expect("what is left", fmt.Sprint(h.states, h.shard.Dump(), h.shard.withShareState, h.shard.bytes), "map[]map[] 0")
}

func TestAlteredOffsetsOvercomeStateThatAnEarlierGroupLeft(t *testing.T) {
	h := newShareHost(t)
	key := sharestate.Key{Group: "g", Topic: topicT}
	h.states[key] = sharestate.Init{Key: key, StateEpoch: 40}
	k := h.alter(7, 0)
	h.complete()
	h.expect("fenced", h.replies[k].(ShareReply).Again, "true")
	h.alter(7, 0)
	h.complete()
	h.expect("state", fmt.Sprint(h.states[key].StateEpoch, h.starts()), "42 map[0:7]")
}

func TestShareGroupForgetsADeletedTopic(t *testing.T) {
	h := newShareHost(t)
	k := h.alter(7, 0)
	h.advance(shareWaitMs * time.Millisecond)
	h.expect("a job that hangs", errName(h.replies[k].(ShareReply).Err.Code), "COORDINATOR_NOT_AVAILABLE")
	h.complete()
	h.publish(&meta.RemoveTopicRecord{TopicID: topicT})
	h.do(TopicsDeleted{Topics: []string{"t"}})
	h.advance(0)
	h.expect("topics", h.shard.shareGroup("g").Topics(), "[]")
}

func TestShareGroupRefusesOffsetCommits(t *testing.T) {
	h := newShareHost(t)
	h.alter(7, 0)
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: "g", Generation: -1}
	h.expect("plain", errName(h.shard.checkCommit(req)), "GROUP_ID_NOT_FOUND")
	h.expect("transactional", errName(h.shard.checkTxnCommit(req)), "GROUP_ID_NOT_FOUND")
}

// The test replays a record that lists a partition as both initializing and initialized. Kafka leaves such a
// record if a failure interrupts its change of a start offset. The group must treat the partition as
// initialized, and start no job.
func TestInitializedPartitionIsNotInitializedAgain(t *testing.T) {
	const topic = "02" + "01000000000000000000000000000000" + "0274" + "0200000000" + "00"
	key, _ := hex.DecodeString("000f000167")
	value, _ := hex.DecodeString("0000" + topic + topic + "01" + "00")
	h := newShareHost(t)
	h.log, h.at = []Record{{key, value}}, []int64{0}
	h.restart()
	h.expect("jobs and partitions", fmt.Sprint(len(h.jobs), len(h.shard.shareGroup("g").Initialized())), "0 1")
}
