package group_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/group"
	"seedlog/node/internal/groups/consumer"
	"seedlog/node/internal/groups/grouptest"
	"seedlog/node/internal/groups/membership"
	"seedlog/node/meta"
)

// expectBeat sends a heartbeat and checks the response. The expected string is an error name, or the member
// epoch followed by the assigned partitions of each topic, as in "2 [0 1]".
func (h *host) expectBeat(req *kmsg.ConsumerGroupHeartbeatRequest, want string) {
	r := h.Beat(req)
	got := grouptest.ErrName(r.ErrorCode)
	if r.Assignment != nil {
		got = fmt.Sprint(r.MemberEpoch)
		for _, t := range r.Assignment.Topics {
			got += fmt.Sprint(" ", t.Partitions)
		}
	}
	if got != want {
		h.t.Fatalf("heartbeat of %.20s in epoch %d: got %s, want %s", req.MemberID, req.MemberEpoch, got, want)
	}
}

// commitTo commits offsets for the given number of partitions of topic "t", starting at 0, without a member
// id.
func (h *host) commitTo(id string, partitions int32) string {
	topic := kmsg.OffsetCommitRequestTopic{Topic: "t"}
	for i := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: i})
	}
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: id, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	return grouptest.ErrName(h.Ask(group.Commit{h.Ticket("commit"), req}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestMemberThatDoesNotRevokeIsRemoved(t *testing.T) {
	h := consumerHost(t)
	h.expectBeat(grouptest.BeatOf("a", 0), "2 [0 1 2 3]")
	h.expectBeat(grouptest.BeatOf("b", 0), "3")
	h.expectBeat(grouptest.BeatOf("a", 2, 0, 1, 2, 3), "2 [0 1]")
	h.Boot()
	h.Advance(9 * time.Second)
	h.expectBeat(grouptest.BeatOf("a", 2, 0, 1, 2, 3), "2 [0 1]")
	h.Refuse = grouptest.MessageTooLarge // fail the next append, which removes "a" for not revoking its partitions in time
	h.Advance(2 * time.Second)
	h.expectBeat(grouptest.BeatOf("a", 2, 0, 1), "UNKNOWN_MEMBER_ID")
	h.expectBeat(grouptest.BeatOf("b", 3), "4 [0 1 2 3]")
}

func TestAnAssignmentWithoutItsMemberRecordExpires(t *testing.T) {
	h := consumerHost(t)
	h.expectBeat(grouptest.BeatOf("a", 0), "2 [0 1 2 3]")
	h.forget(membership.Key{Type: consumer.Schema().Member, Name: "a"})
	h.expectBeat(grouptest.BeatOf("b", 0), "3")
	half := time.Duration(h.Config.Consumer.SessionTimeoutMs) * time.Millisecond / 2
	h.Advance(half)
	h.expectBeat(grouptest.BeatOf("b", 3), "3")
	h.Advance(half + time.Second)
	h.expectBeat(grouptest.BeatOf("b", 3), "4 [0 1 2 3]")
}

func TestAGroupWithoutItsEpochRecordAssignsAgain(t *testing.T) {
	h := consumerHost(t)
	h.Beat(grouptest.BeatOf("a", 0))
	h.Beat(grouptest.BeatOf("a", -1))
	h.forget(membership.Key{Type: consumer.Schema().Epoch})
	h.expectBeat(grouptest.BeatOf("b", 0), "4 [0 1 2 3]")
}

func TestAGroupWithoutBothEpochRecordsContinuesAboveItsMembers(t *testing.T) {
	h := consumerHost(t)
	h.expectBeat(grouptest.BeatOf("a", 0), "2 [0 1 2 3]")
	h.LoseAfterCompaction(func() { h.Beat(grouptest.BeatOf("b", 0)) })
	h.Beat(grouptest.BeatOf("b", 0))
	h.Beat(grouptest.BeatOf("c", 0))
	h.expectBeat(grouptest.BeatOf("a", 2, 0, 1, 2, 3), "2 [0 3]")
	h.expectBeat(grouptest.BeatOf("a", 2, 0, 3), "4 [0 3]")
}

func TestAGroupWithoutTopicsReplacesItsLostEpochRecords(t *testing.T) {
	h := consumerHost(t)
	h.Publish(&meta.RemoveTopicRecord{TopicID: grouptest.TopicT})
	h.expectBeat(grouptest.BeatOf("a", 0), "2")
	h.LoseAfterCompaction(func() { h.Beat(grouptest.BeatOf("b", 0)) })
	h.expectBeat(grouptest.BeatOf("a", 2), "3")
}

// forget removes from the log all records with key k of the consumer group "g", and reloads the shard.
func (h *host) forget(k membership.Key) {
	key := consumer.Schema().EncodeKey("g", k)
	for i := len(h.Log) - 1; i >= 0; i-- {
		if bytes.Equal(h.Log[i].Key, key) {
			h.Log, h.AppendedMs = slices.Delete(h.Log, i, i+1), slices.Delete(h.AppendedMs, i, i+1)
		}
	}
	h.Boot()
}

func TestEachRevocationGetsTheWholeRebalanceTimeout(t *testing.T) {
	h := consumerHost(t)
	h.Beat(grouptest.BeatOf("a", 0))
	h.Beat(grouptest.BeatOf("b", 0))
	h.expectBeat(grouptest.BeatOf("a", 2, 0, 1, 2, 3), "2 [0 1]")
	h.Beat(grouptest.BeatOf("c", 0))
	h.Beat(grouptest.BeatOf("d", 0))
	for range 2 {
		h.Advance(9 * time.Second)
		h.expectBeat(grouptest.BeatOf("a", 2, 0, 1), "2 [0]")
	}
}

func TestGroupConfigsApply(t *testing.T) {
	h := consumerHost(t)
	for name, value := range map[string]string{"consumer.session.timeout.ms": "55000", "consumer.assignment.interval.ms": "2000"} {
		h.Publish(&meta.ConfigRecord{ResourceType: meta.GroupResource, ResourceName: "g", Name: name, Value: &value})
	}
	h.expectBeat(grouptest.BeatOf("a", 0), "2 [0 1 2 3]")
	h.expectBeat(grouptest.BeatOf("b", 0), "2")
	h.Advance(54 * time.Second)
	h.expectBeat(grouptest.BeatOf("b", 2), "3")
	h.Advance(2 * time.Second)
	h.expectBeat(grouptest.BeatOf("b", 3), "4 [0 1 2 3]")
}

func TestRegexFollowsTopics(t *testing.T) {
	h := consumerHost(t)
	regex := func(expr string, epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
		req := grouptest.BeatOf("a", epoch)
		req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, &expr
		return req
	}
	h.expectBeat(regex(strings.Repeat("a{1000}", 100), 0), "INVALID_REGULAR_EXPRESSION")
	h.expectBeat(regex(strings.Repeat("a", 1<<15), 0), "INVALID_REQUEST")
	h.expectBeat(regex(`x|x\d`, 0), "2")
	h.CreateTopic("x1", 2, 1)
	h.CreateTopic("x12", 3, 3)
	h.expectBeat(regex(`x|x\d`, 2), "3 [0]")
	h.Publish(&meta.RemoveTopicRecord{TopicID: meta.UUID{2}})
	h.CreateTopic("x1", 4, 2)
	h.expectBeat(regex(`x|x\d`, 3), "4 [0 1]")
}

// Matching needs the compiled expression, and compiling this one allocates over a thousand times.
func TestRegexIsNotMatchedAgainWithoutANewTopic(t *testing.T) {
	h := consumerHost(t)
	var expr string
	for i := range 500 {
		expr += fmt.Sprintf("(t%d)?", i)
	}
	req := grouptest.BeatOf("a", 0)
	req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, &expr
	h.expectBeat(req, "2")
	req = grouptest.BeatOf("a", 2)
	req.SubscribedTopicNames = nil
	allocations := testing.AllocsPerRun(10, func() {
		h.Publish(&meta.NoOpRecord{})
		h.Shard.Handle(group.ConsumerHeartbeat{Ticket: 1, Req: req}, h.Now)
	})
	if allocations > 100 {
		t.Errorf("a heartbeat after an unrelated change allocates %v times", allocations)
	}
}

func TestMigrationDuringRebalanceAndFailover(t *testing.T) {
	h := consumerHost(t)
	id := h.JoinClassic("", nil, 0, 1, 2, 3).MemberID
	h.expectBeat(grouptest.BeatOf("a", 0), "2") // "a" gets nothing: the classic member has no stored assignment, but claims to own all partitions
	generation := h.JoinClassic(id, nil, 0, 1).Generation
	h.expectBeat(grouptest.BeatOf("a", 2), "2 [2 3]")
	h.expectBeat(grouptest.BeatOf("a", -1), "ok")
	h.Boot()
	got := replyText(h.Ask(group.Heartbeat{h.Ticket("heartbeat"), &kmsg.HeartbeatRequest{Group: "g", MemberID: id, Generation: generation}}))
	if got != "REBALANCE_IN_PROGRESS" {
		t.Errorf("after a downgrade and a failover the heartbeat is answered %s", got)
	}
	h.Config.Consumer.Upgrade = false
	h.Boot()
	h.expectBeat(grouptest.BeatOf("a", 0), "GROUP_ID_NOT_FOUND")
}

func TestARemovedMemberRejoinsAfterADowngrade(t *testing.T) {
	h := consumerHost(t)
	h.JoinClassic("", nil, 0, 1, 2, 3)
	h.expectBeat(grouptest.BeatOf("a", 0), "2")
	h.expectBeat(grouptest.BeatOf("a", -1), "ok")
	h.expectBeat(grouptest.BeatOf("a", 2), "UNKNOWN_MEMBER_ID")
	if code := h.Beat(grouptest.BeatOf("a", 0)).ErrorCode; code != 0 {
		t.Errorf("the new join is answered %s", grouptest.ErrName(code))
	}
}

// joinOffering sends the JoinGroup of a new static member with the given protocols.
func (h *host) joinOffering(instance, protocols string) *kmsg.JoinGroupResponse {
	req := h.joinRequest("g", args{"instance": instance, "protocols": protocols})
	r, _ := h.Ask(group.Join{Ticket: h.Ticket("join"), Req: req}).(*kmsg.JoinGroupResponse)
	return r
}

func TestMembersKeepTheirProtocolsInADowngrade(t *testing.T) {
	h := consumerHost(t)
	h.Beat(grouptest.BeatOf("a", 0))
	h.joinOffering("old", "sticky:t,range:t")
	h.expectBeat(grouptest.BeatOf("a", -1), "ok")
	h.Beat(grouptest.BeatOf("b", 0))
	if code := h.joinOffering("new", "range:t").ErrorCode; code != 0 {
		t.Errorf("a member that shares the second protocol gets %s", grouptest.ErrName(code))
	}
}

func TestAJoinThatDowngradesGetsTheProtocolOfTheGroup(t *testing.T) {
	h := consumerHost(t)
	first := grouptest.BeatOf("z", 0)
	first.InstanceID = new("z")
	h.Beat(first)
	h.joinOffering("a", "range:t")
	if r := h.joinOffering("z", "sticky:t,range:t"); r.ErrorCode != 0 || *r.Protocol != "range" {
		t.Errorf("got %s and the protocol %s, want range", grouptest.ErrName(r.ErrorCode), group.Str(r.Protocol))
	}
}

func TestConsumerOffsetsExpireFromTheLastLeave(t *testing.T) {
	h := consumerHost(t)
	h.Config.OffsetsRetentionMs, h.Config.OffsetsRetentionCheckMs = 20_000, 1000
	h.Boot()
	h.commitTo("g", 1)
	h.Beat(grouptest.BeatOf("a", 0))
	h.Advance(64 * time.Second) // 1 s less than the session timeout (45 s) plus the offset retention (20 s)
	if !strings.Contains(h.Shard.Dump(), `offset "g"`) {
		t.Error("the offset expired early")
	}
	h.Advance(2 * time.Second)
	if left := h.Shard.Dump(); left != "" {
		t.Errorf("left after the retention:\n%s", left)
	}
}

func TestMemoryLimitRefusesOnlyGrowth(t *testing.T) {
	h := consumerHost(t)
	h.commitTo("large", 2500)
	h.Beat(grouptest.BeatOf("a", 0))
	h.Config.MemoryMaxBytes = h.Shard.Bytes()
	h.Boot()
	h.expectBeat(grouptest.BeatOf("b", 0), "GROUP_MAX_SIZE_REACHED")
	h.expectBeat(grouptest.BeatOf("a", 2), "2 [0 1 2 3]")
	got := []string{grouptest.ErrName(h.JoinClassic("", nil).ErrorCode), h.commitTo("new", 1), h.commitTo("large", 5000), h.commitTo("large", 1)}
	if want := []string{"GROUP_MAX_SIZE_REACHED", "INVALID_COMMIT_OFFSET_SIZE", "INVALID_COMMIT_OFFSET_SIZE", "ok"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for _, more := range []bool{true, true, false} {
		if r := h.Ask(group.Delete{h.Ticket("delete"), "large"}).(group.DeleteReply); r.Code != 0 || r.More != more {
			t.Fatalf("deletion: %+v, want More %v", r, more)
		}
	}
	h.expectBeat(grouptest.BeatOf("b", 0), "3")
}

// joinAndSync makes a stable classic group of one member, which gets the given partitions of the topic t.
func (h *host) joinAndSync(instance *string, partitions ...int32) (member string) {
	joined := h.JoinClassic("", instance)
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: partitions}}}
	h.Ask(group.Sync{h.Ticket("sync"), &kmsg.SyncGroupRequest{
		Group: "g", MemberID: joined.MemberID, Generation: joined.Generation,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assignment.AppendTo(nil)}},
	}})
	return joined.MemberID
}

func TestAnUpgradeAloneKeepsTheEpoch(t *testing.T) {
	for want, assigned := range map[string][]int32{
		"1 [0 1 2 3]": {0, 1, 2, 3}, // as in Kafka
		"2 [0 1 2 3]": {0, 1},       // Kafka would leave two partitions without a reader
	} {
		h, successor := consumerHost(t), grouptest.BeatOf("a", 0)
		successor.InstanceID = new("i")
		h.joinAndSync(successor.InstanceID, assigned...)
		h.expectBeat(successor, want)
	}
}

func TestThePreviousAssignmentIsDescribedUntilTheLeaderSyncs(t *testing.T) {
	h := consumerHost(t)
	id := h.joinAndSync(nil, 0, 1, 2, 3)
	before := h.described("g").Group.Members[0].MemberAssignment
	h.JoinClassic(id, nil)
	if g := h.described("g").Group; g.State != "CompletingRebalance" || !bytes.Equal(g.Members[0].MemberAssignment, before) {
		t.Errorf("the group is %s with the assignment %x, want %x", g.State, g.Members[0].MemberAssignment, before)
	}
}

// As in Kafka, a change of the topics takes effect with the next heartbeat of a KIP-848 member.
func TestAClassicHeartbeatLeavesTheAssignmentToOtherMembers(t *testing.T) {
	h := consumerHost(t)
	h.expectBeat(grouptest.BeatOf("a", 0), "2 [0 1 2 3]")
	joined := h.JoinClassic("", nil)
	h.Beat(grouptest.BeatOf("a", 2))
	joined = h.JoinClassic(joined.MemberID, nil)
	heartbeat := func() string {
		req := &kmsg.HeartbeatRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation}
		return replyText(h.Ask(group.Heartbeat{h.Ticket("heartbeat"), req}))
	}
	h.Publish(&meta.PartitionRecord{TopicID: meta.UUID{1}, PartitionID: 4, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	if got := heartbeat(); got != "ok" {
		t.Errorf("before the other member's heartbeat: %s", got)
	}
	h.Beat(grouptest.BeatOf("a", joined.Generation))
	if got := heartbeat(); got != "REBALANCE_IN_PROGRESS" {
		t.Errorf("after the other member's heartbeat: %s", got)
	}
}

func TestARestartedStaticMemberProtectsTheOffsetsOfItsOldSubscription(t *testing.T) {
	h := consumerHost(t)
	h.joinAndSync(new("i"), 0, 1, 2, 3)
	other := kmsg.ConsumerMemberMetadata{Topics: []string{"other"}}
	h.Ask(group.Join{Ticket: h.Ticket("join"), Req: &kmsg.JoinGroupRequest{
		Version: 5, Group: "g", InstanceID: new("i"), SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 10_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: other.AppendTo(nil)}},
	}})
	req := &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t"}}}
	if !h.Ask(group.DeleteOffsets{h.Ticket("delete"), req}).(group.DeleteReply).Subscribed["t"] {
		t.Error("the offsets of partitions that the member still reads can be deleted")
	}
}
