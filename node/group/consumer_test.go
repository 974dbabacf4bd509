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
	"seedlog/node/group/consumer"
	"seedlog/node/group/grouptest"
	"seedlog/node/group/membership"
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

func TestOnlyANewSubscriptionAddsToAPendingRevocation(t *testing.T) {
	revoking := func() *host {
		h := consumerHost(t)
		h.Beat(grouptest.BeatOf("a", 0))
		h.Beat(grouptest.BeatOf("b", 0))
		h.expectBeat(grouptest.BeatOf("a", 2, 0, 1, 2, 3), "2 [0 1]")
		return h
	}
	unsubscribed := grouptest.BeatOf("a", 2, 0, 1, 2, 3)
	unsubscribed.SubscribedTopicNames = []string{}
	revoking().expectBeat(unsubscribed, "2")

	h := revoking()
	h.Publish(&meta.RemoveTopicRecord{TopicID: grouptest.TopicT})
	h.expectBeat(grouptest.BeatOf("a", 2, 0, 1, 2, 3), "2 [0 1]")
	h.expectBeat(grouptest.BeatOf("a", 2, 0, 1), "2")
	h.expectBeat(grouptest.BeatOf("a", 2), "4")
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

// expectCommits checks that a member can commit partition 0, with and without a transaction.
func (h *host) expectCommits(when, member string, generation int32) {
	h.Expect("a commit "+when, h.CommitAs(member, generation, 0), "ok")
	req := &kmsg.OffsetCommitRequest{Version: 10, Group: "g", MemberID: member, Generation: generation}
	h.Expect("a transactional commit "+when, grouptest.ErrName(h.Shard.CheckTxnCommit(req)), "ok")
}

func (h *host) classicHeartbeat(member string, generation int32) string {
	return replyText(h.Ask(group.Heartbeat{h.Ticket("heartbeat"), &kmsg.HeartbeatRequest{Group: "g", MemberID: member, Generation: generation}}))
}

// The new member's subscription differs from its predecessor's, which raises the group epoch. Kafka 4.4 computes no
// assignment for that epoch, and accepts the other member's commit.
func TestAJoinThatDowngradesKeepsTheGenerationOfTheOthers(t *testing.T) {
	h := consumerHost(t)
	other := h.joinAndSync(new("other"), 0, 1, 2, 3)
	static := grouptest.RegexBeatOf("none", "a", 0)
	static.InstanceID = new("i")
	h.Beat(static)
	h.FinishMatches()

	h.JoinClassic("", static.InstanceID)
	h.Expect("the group's state", h.described("g").Group.State, "PreparingRebalance")
	h.expectCommits("after the downgrade", other, 1)
	h.Boot()
	h.expectCommits("after a failover", other, 1)
	h.Expect("the heartbeat", h.classicHeartbeat(other, 1), "REBALANCE_IN_PROGRESS")
}

func TestADowngradeWaitsForAMemberWithAnOlderEpoch(t *testing.T) {
	departures := map[string]func(h *host){
		"leave":              func(h *host) { h.Beat(grouptest.BeatOf("a", -1)) },
		"session timeout":    func(h *host) { h.Advance(2 * time.Second) },
		"static replacement": func(h *host) { h.JoinClassic("", new("i")) },
	}
	for name, depart := range departures {
		t.Run(name, func(t *testing.T) {
			h := consumerHost(t)
			h.Config.Consumer.SessionTimeoutMs = 1000
			h.Shard.SetConfig(h.Config)
			classic := h.joinAndSync(nil, 0, 1, 2, 3)
			static := grouptest.BeatOf("a", 0)
			static.InstanceID = new("i")
			h.expectBeat(static, "2")
			h.expectCommits("after the upgrade", classic, 1)

			depart(h)
			h.expectCommits("after the departure", classic, 1)
			h.Boot()
			h.expectCommits("after a failover", classic, 1)

			generation := h.JoinClassic(classic, nil).Generation
			h.Expect("the group's state", h.described("g").Group.State, "PreparingRebalance")
			h.expectCommits("after the downgrade", classic, generation)
			h.Expect("a commit in the old generation", h.CommitAs(classic, 1, 0), "ILLEGAL_GENERATION")
		})
	}
}

func TestADowngradeDoesNotWaitForAMemberThatNeverRejoins(t *testing.T) {
	h := consumerHost(t)
	stuck := h.joinAndSync(nil, 0, 1, 2, 3)
	h.Beat(grouptest.BeatOf("a", 0))
	joined := h.JoinClassic("", nil)
	h.Ask(group.Sync{h.Ticket("sync"), &kmsg.SyncGroupRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation}})
	h.Config.Consumer.AssignmentIntervalMs = 60_000
	h.Shard.SetConfig(h.Config)
	h.Beat(grouptest.BeatOf("a", -1))

	h.Expect("the heartbeat", h.classicHeartbeat(stuck, 1), "REBALANCE_IN_PROGRESS")
	h.Advance(11 * time.Second) // more than the rebalance timeout
	h.Expect("the members of the classic group", len(h.described("g").Group.Members), "1")
	h.expectCommits("after the downgrade", joined.MemberID, joined.Generation)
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
	h.Config.MemoryMaxBytes = h.Shard.MemoryBytes()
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
