package group_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/group"
	"seedlog/node/group/grouptest"
	"seedlog/node/meta"
	"seedlog/node/meta/metatest"
)

// bare drives a shard without a host's checks, which would take longer than the work that is measured.
type bare struct {
	*group.Shard
	end int64
}

// newBare returns a shard whose metadata has the given number of topics, with one partition each.
func newBare(topics int) *bare {
	var records []meta.Body
	for i := range topics {
		id := meta.UUID{1, byte(i), byte(i >> 8)}
		records = append(records,
			&meta.TopicRecord{Name: fmt.Sprint("topic-", i), TopicID: id},
			&meta.PartitionRecord{TopicID: id, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	}
	cfg := grouptest.ConfigWithoutDelays()
	cfg.InitialRebalanceDelayMs = 1000
	cfg.Consumer.AssignmentIntervalMs = 1000
	cfg.Metadata, _ = metatest.Append(cfg.Metadata, records...)
	return &bare{Shard: group.NewShard(cfg, rand.New(rand.NewPCG(1, 1)))}
}

// do runs a command at the given wall time, with its appends and matches, and returns its replies.
func (b *bare) do(c group.Command, unixMs int64) []group.Reply {
	now := group.Now{UnixMs: unixMs}
	fx := b.Handle(c, now)
	if n := int64(len(fx.Records)); n > 0 {
		fx = b.Appended(b.end, now)
		b.end += n
	}
	for _, a := range fx.Actions {
		turn := a.(group.RegexTurn)
		turn.Match.Advance(func() bool { return false })
		b.do(turn, unixMs)
	}
	return fx.Replies
}

// expectSimilarCost fails unless a step takes less than ten times as long at the large size as at the small one. prepare
// returns the step. The fastest of several runs counts, so a busy machine does not matter.
func expectSimilarCost(t *testing.T, small, large int, prepare func(size int) (step func())) {
	t.Helper()
	fastest := func(size, runs int, enough time.Duration) time.Duration {
		best := time.Duration(math.MaxInt64)
		for ; runs > 0 && best >= enough; runs-- {
			step := prepare(size)
			began := time.Now()
			step()
			best = min(best, time.Since(began))
		}
		return best
	}
	base := fastest(small, 3, 0)
	got := fastest(large, 10, 10*base)
	t.Logf("%v at the size %d, and %v at %d", base, small, got, large)
	if got >= 10*base {
		t.Error("the cost follows the size")
	}
}

func TestListGroupsSearchesItsFilterOncePerState(t *testing.T) {
	expectSimilarCost(t, 1, 5000, func(filters int) func() {
		b := newBare(1)
		for i := range 2000 {
			b.do(group.Commit{Req: &kmsg.OffsetCommitRequest{Group: fmt.Sprint(i), Generation: -1}}, 0)
		}
		req := &kmsg.ListGroupsRequest{StatesFilter: slices.Repeat([]string{"Stable"}, filters)}
		return func() { b.do(group.List{Req: req}, 0) }
	})
}

func TestOffsetFetchDoesNotVisitOtherTransactions(t *testing.T) {
	expectSimilarCost(t, 1, 1000, func(producers int) func() {
		b := newBare(1)
		for p := range producers {
			r := group.OffsetRecord(group.OffsetKey{Group: "g", Topic: "other", Partition: int32(p)}, group.Offset{ExpireTimestampMs: -1})
			if err := b.Replay(int64(p), int64(p), r.Key, r.Value); err != nil {
				t.Fatal(err)
			}
		}
		topics := []kmsg.OffsetFetchRequestGroupTopic{{Topic: "t", Partitions: make([]int32, 5000)}}
		return func() { b.do(group.Fetch{Group: "g", Topics: topics, RequireStable: true}, 0) }
	})
}

// The group has the same size in both runs, because the one visit costs more in a larger group.
func TestLeaveGroupVisitsTheMembersOnce(t *testing.T) {
	expectSimilarCost(t, 1, 500, func(leaving int) func() {
		v := kmsg.GroupMetadataValue{Version: 3, ProtocolType: "other", Protocol: new("p"), Leader: new("0")}
		req := &kmsg.LeaveGroupRequest{Version: 3, Group: "g"}
		for i := range 30_000 {
			v.Members = append(v.Members, kmsg.GroupMetadataValueMember{MemberID: fmt.Sprint(i)})
			if i < leaving {
				req.Members = append(req.Members, kmsg.LeaveGroupRequestMember{MemberID: fmt.Sprint(i)})
			}
		}
		b := newBare(1)
		if err := b.Replay(0, -1, group.GroupKey("g"), v.AppendTo(nil)); err != nil {
			t.Fatal(err)
		}
		return func() { b.do(group.Leave{Req: req}, 0) }
	})
}

// regexGroup returns a shard with a group whose members subscribe to all topics. Its next assignment is due at the
// wall time 2000.
func regexGroup(topics, members int) *bare {
	b := newBare(topics)
	for i := range members {
		b.do(group.ConsumerHeartbeat{Req: grouptest.RegexBeatOf(".*", fmt.Sprint(i), 0)}, 1000)
	}
	return b
}

func TestAJoinOrALeaveDoesNotVisitTheSubscribedTopics(t *testing.T) {
	expectSimilarCost(t, 1, 5000, func(topics int) func() {
		b := regexGroup(topics, 2)
		return func() {
			for range 20 {
				b.do(group.ConsumerHeartbeat{Req: grouptest.RegexBeatOf(".*", "new", 0)}, 1000)
				b.do(group.ConsumerHeartbeat{Req: grouptest.BeatOf("new", -1)}, 1000)
			}
		}
	})
}

func TestAnAssignmentLooksUpTheTopicsOfARegexOnce(t *testing.T) {
	expectSimilarCost(t, 3, 2000, func(members int) func() {
		b := regexGroup(8000, members)
		return func() { b.do(group.ConsumerHeartbeat{Req: grouptest.RegexBeatOf(".*", "new", 0)}, 2000) }
	})
}

func TestAConsumerGroupRefusesAClassicSubscriptionThatNoRecordHolds(t *testing.T) {
	b := regexGroup(1, 1)
	req := &kmsg.JoinGroupRequest{
		Group: "g", SessionTimeoutMillis: 30_000, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: grouptest.Subscription(make([]string, 100_001)...)}},
	}
	if code := b.do(group.Join{Req: req}, 1000)[0].Msg.(*kmsg.JoinGroupResponse).ErrorCode; grouptest.ErrName(code) != "INCONSISTENT_GROUP_PROTOCOL" {
		t.Errorf("got %s", grouptest.ErrName(code))
	}
}
