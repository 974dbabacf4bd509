package group

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/groups/consumer"
	"seedlog/node/internal/groups/membership"
	"seedlog/node/meta"
)

// consumerHost is a host whose metadata has the topic t with four partitions.
func consumerHost(t failer) *host {
	cfg := DefaultConfig()
	cfg.Metadata, cfg.InitialRebalanceDelayMs, cfg.Consumer.AssignmentIntervalMs = meta.Empty(), 0, 0
	h := newHost(t, cfg, 1)
	h.createTopic("t", 1, 4)
	return h
}

func (h *host) createTopic(name string, id byte, partitions int32) {
	h.publish(&meta.TopicRecord{Name: name, TopicID: meta.UUID{id}})
	for i := range partitions {
		h.publish(&meta.PartitionRecord{TopicID: meta.UUID{id}, PartitionID: i, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	}
}

func (h *host) publish(body meta.Body) {
	image, _, err := h.cfg.Metadata.Apply([]meta.Record{{Body: body}}, h.cfg.Metadata.Offset+1, 1)
	if err != nil {
		h.t.Fatalf("%v", err)
	}
	h.cfg.Metadata = image
	h.shard.SetConfig(h.cfg)
}

// call passes c to the shard and returns the reply, or nil if the reply is delayed. The command must carry the
// ticket that h.ticket issued last.
func (h *host) call(c Command) (reply any) {
	h.onReply = func(k Ticket, msg any) {
		if k == h.next {
			reply = msg
		}
	}
	h.do(c)
	h.advance(0)
	return reply
}

func beatOf(member string, epoch int32, owned ...int32) *kmsg.ConsumerGroupHeartbeatRequest {
	req := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: member, MemberEpoch: epoch, RebalanceTimeoutMillis: 10_000,
		SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	if len(owned) > 0 {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: meta.UUID{1}, Partitions: owned})
	}
	return req
}

func (h *host) beat(req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	return h.call(ConsumerHeartbeat{Ticket: h.ticket("heartbeat"), Req: req}).(*kmsg.ConsumerGroupHeartbeatResponse)
}

// expectBeat sends a heartbeat and checks the response. The expected string is an error name, or the member
// epoch followed by the assigned partitions of each topic, as in "2 [0 1]".
func (h *host) expectBeat(req *kmsg.ConsumerGroupHeartbeatRequest, want string) {
	r := h.beat(req)
	got := errName(r.ErrorCode)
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

func (h *host) joinClassic(member string, instance *string, owned ...int32) *kmsg.JoinGroupResponse {
	sub := kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"t"}, OwnedPartitions: []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "t", Partitions: owned}}}
	r, _ := h.call(Join{Ticket: h.ticket("join"), Req: &kmsg.JoinGroupRequest{
		Version: 3, Group: "g", MemberID: member, InstanceID: instance, SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 10_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: sub.AppendTo(nil)}},
	}}).(*kmsg.JoinGroupResponse)
	return r
}

// commitTo commits offsets for the given number of partitions of topic "t", starting at 0, without a member
// id.
func (h *host) commitTo(group string, partitions int32) string {
	topic := kmsg.OffsetCommitRequestTopic{Topic: "t"}
	for i := range partitions {
		topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: i})
	}
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: group, Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
	return errName(h.call(Commit{h.ticket("commit"), req}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

func TestMemberThatDoesNotRevokeIsRemoved(t *testing.T) {
	h := consumerHost(t)
	h.expectBeat(beatOf("a", 0), "2 [0 1 2 3]")
	h.expectBeat(beatOf("b", 0), "3")
	h.expectBeat(beatOf("a", 2, 0, 1, 2, 3), "2 [0 1]")
	h.boot()
	h.advance(9 * time.Second)
	h.expectBeat(beatOf("a", 2, 0, 1, 2, 3), "2 [0 1]")
	h.refuse = refused // fail the next append, which removes "a" for not revoking its partitions in time
	h.advance(2 * time.Second)
	h.expectBeat(beatOf("a", 2, 0, 1), "UNKNOWN_MEMBER_ID")
	h.expectBeat(beatOf("b", 3), "4 [0 1 2 3]")
}

func TestAnAssignmentWithoutItsMemberRecordExpires(t *testing.T) {
	h := consumerHost(t)
	h.expectBeat(beatOf("a", 0), "2 [0 1 2 3]")
	h.forget(membership.Key{Type: consumer.Schema().Member, Name: "a"})
	h.expectBeat(beatOf("b", 0), "3")
	half := time.Duration(h.cfg.Consumer.SessionTimeoutMs) * time.Millisecond / 2
	h.advance(half)
	h.expectBeat(beatOf("b", 3), "3")
	h.advance(half + time.Second)
	h.expectBeat(beatOf("b", 3), "4 [0 1 2 3]")
}

func TestAGroupWithoutItsEpochRecordAssignsAgain(t *testing.T) {
	h := consumerHost(t)
	h.beat(beatOf("a", 0))
	h.beat(beatOf("a", -1))
	h.forget(membership.Key{Type: consumer.Schema().Epoch})
	h.expectBeat(beatOf("b", 0), "4 [0 1 2 3]")
}

func TestAGroupWithoutBothEpochRecordsContinuesAboveItsMembers(t *testing.T) {
	h := consumerHost(t)
	h.expectBeat(beatOf("a", 0), "2 [0 1 2 3]")
	h.loseAfterCompaction(func() { h.beat(beatOf("b", 0)) })
	h.beat(beatOf("b", 0))
	h.beat(beatOf("c", 0))
	h.expectBeat(beatOf("a", 2, 0, 1, 2, 3), "2 [0 3]")
	h.expectBeat(beatOf("a", 2, 0, 3), "4 [0 3]")
}

func TestAGroupWithoutTopicsReplacesItsLostEpochRecords(t *testing.T) {
	h := consumerHost(t)
	h.publish(&meta.RemoveTopicRecord{TopicID: topicT})
	h.expectBeat(beatOf("a", 0), "2")
	h.loseAfterCompaction(func() { h.beat(beatOf("b", 0)) })
	h.expectBeat(beatOf("a", 2), "3")
}

// forget removes from the log all records with key k of the consumer group "g", and reloads the shard.
func (h *host) forget(k membership.Key) {
	key := consumer.Schema().EncodeKey("g", k)
	for i := len(h.log) - 1; i >= 0; i-- {
		if bytes.Equal(h.log[i].Key, key) {
			h.log, h.at = slices.Delete(h.log, i, i+1), slices.Delete(h.at, i, i+1)
		}
	}
	h.boot()
}

func TestEachRevocationGetsTheWholeRebalanceTimeout(t *testing.T) {
	h := consumerHost(t)
	h.beat(beatOf("a", 0))
	h.beat(beatOf("b", 0))
	h.expectBeat(beatOf("a", 2, 0, 1, 2, 3), "2 [0 1]")
	h.beat(beatOf("c", 0))
	h.beat(beatOf("d", 0))
	for range 2 {
		h.advance(9 * time.Second)
		h.expectBeat(beatOf("a", 2, 0, 1), "2 [0]")
	}
}

func TestGroupConfigsApply(t *testing.T) {
	h := consumerHost(t)
	for name, value := range map[string]string{"consumer.session.timeout.ms": "55000", "consumer.assignment.interval.ms": "2000"} {
		h.publish(&meta.ConfigRecord{ResourceType: meta.GroupResource, ResourceName: "g", Name: name, Value: &value})
	}
	h.expectBeat(beatOf("a", 0), "2 [0 1 2 3]")
	h.expectBeat(beatOf("b", 0), "2")
	h.advance(54 * time.Second)
	h.expectBeat(beatOf("b", 2), "3")
	h.advance(2 * time.Second)
	h.expectBeat(beatOf("b", 3), "4 [0 1 2 3]")
}

func TestRegexFollowsTopics(t *testing.T) {
	h := consumerHost(t)
	regex := func(expr string, epoch int32) *kmsg.ConsumerGroupHeartbeatRequest {
		req := beatOf("a", epoch)
		req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, &expr
		return req
	}
	h.expectBeat(regex(strings.Repeat("a{1000}", 100), 0), "INVALID_REGULAR_EXPRESSION")
	h.expectBeat(regex(strings.Repeat("a", 1<<15), 0), "INVALID_REQUEST")
	h.expectBeat(regex(`x|x\d`, 0), "2")
	h.createTopic("x1", 2, 1)
	h.createTopic("x12", 3, 3)
	h.expectBeat(regex(`x|x\d`, 2), "3 [0]")
	h.publish(&meta.RemoveTopicRecord{TopicID: meta.UUID{2}})
	h.createTopic("x1", 4, 2)
	h.expectBeat(regex(`x|x\d`, 3), "4 [0 1]")
}

// Matching needs the compiled expression, and compiling this one allocates over a thousand times.
func TestRegexIsNotMatchedAgainWithoutANewTopic(t *testing.T) {
	h := consumerHost(t)
	var expr string
	for i := range 500 {
		expr += fmt.Sprintf("(t%d)?", i)
	}
	req := beatOf("a", 0)
	req.SubscribedTopicNames, req.SubscribedTopicRegex = nil, &expr
	h.expectBeat(req, "2")
	req = beatOf("a", 2)
	req.SubscribedTopicNames = nil
	allocations := testing.AllocsPerRun(10, func() {
		h.publish(&meta.NoOpRecord{})
		h.shard.Handle(ConsumerHeartbeat{Ticket: 1, Req: req}, h.now)
	})
	if allocations > 100 {
		t.Errorf("a heartbeat after an unrelated change allocates %v times", allocations)
	}
}

func TestMigrationDuringRebalanceAndFailover(t *testing.T) {
	h := consumerHost(t)
	id := h.joinClassic("", nil, 0, 1, 2, 3).MemberID
	h.expectBeat(beatOf("a", 0), "2") // "a" gets nothing: the classic member has no stored assignment, but claims to own all partitions
	generation := h.joinClassic(id, nil, 0, 1).Generation
	h.expectBeat(beatOf("a", 2), "2 [2 3]")
	h.expectBeat(beatOf("a", -1), "ok")
	h.boot()
	got := replyText(h.call(Heartbeat{h.ticket("heartbeat"), &kmsg.HeartbeatRequest{Group: "g", MemberID: id, Generation: generation}}))
	if got != "REBALANCE_IN_PROGRESS" {
		t.Errorf("after a downgrade and a failover the heartbeat is answered %s", got)
	}
	h.cfg.Consumer.Upgrade = false
	h.boot()
	h.expectBeat(beatOf("a", 0), "GROUP_ID_NOT_FOUND")
}

func TestARemovedMemberRejoinsAfterADowngrade(t *testing.T) {
	h := consumerHost(t)
	h.joinClassic("", nil, 0, 1, 2, 3)
	h.expectBeat(beatOf("a", 0), "2")
	h.expectBeat(beatOf("a", -1), "ok")
	h.expectBeat(beatOf("a", 2), "UNKNOWN_MEMBER_ID")
	if code := h.beat(beatOf("a", 0)).ErrorCode; code != 0 {
		t.Errorf("the new join is answered %s", errName(code))
	}
}

// joinOffering sends the JoinGroup of a new static member with the given protocols.
func (h *host) joinOffering(instance, protocols string) *kmsg.JoinGroupResponse {
	req := h.joinRequest("g", args{"instance": instance, "protocols": protocols})
	r, _ := h.call(Join{Ticket: h.ticket("join"), Req: req}).(*kmsg.JoinGroupResponse)
	return r
}

func TestMembersKeepTheirProtocolsInADowngrade(t *testing.T) {
	h := consumerHost(t)
	h.beat(beatOf("a", 0))
	h.joinOffering("old", "sticky:t,range:t")
	h.expectBeat(beatOf("a", -1), "ok")
	h.beat(beatOf("b", 0))
	if code := h.joinOffering("new", "range:t").ErrorCode; code != 0 {
		t.Errorf("a member that shares the second protocol gets %s", errName(code))
	}
}

func TestAJoinThatDowngradesGetsTheProtocolOfTheGroup(t *testing.T) {
	h := consumerHost(t)
	first := beatOf("z", 0)
	first.InstanceID = new("z")
	h.beat(first)
	h.joinOffering("a", "range:t")
	if r := h.joinOffering("z", "sticky:t,range:t"); r.ErrorCode != 0 || *r.Protocol != "range" {
		t.Errorf("got %s and the protocol %s, want range", errName(r.ErrorCode), str(r.Protocol))
	}
}

func TestConsumerOffsetsExpireFromTheLastLeave(t *testing.T) {
	h := consumerHost(t)
	h.cfg.OffsetsRetentionMs, h.cfg.OffsetsRetentionCheckMs = 20_000, 1000
	h.boot()
	h.commitTo("g", 1)
	h.beat(beatOf("a", 0))
	h.advance(64 * time.Second) // 1 s less than the session timeout (45 s) plus the offset retention (20 s)
	if !strings.Contains(h.shard.Dump(), `offset "g"`) {
		t.Error("the offset expired early")
	}
	h.advance(2 * time.Second)
	if left := h.shard.Dump(); left != "" {
		t.Errorf("left after the retention:\n%s", left)
	}
}

func TestMemoryLimitRefusesOnlyGrowth(t *testing.T) {
	h := consumerHost(t)
	h.commitTo("large", 2500)
	h.beat(beatOf("a", 0))
	h.cfg.MemoryMaxBytes = h.shard.bytes
	h.boot()
	h.expectBeat(beatOf("b", 0), "GROUP_MAX_SIZE_REACHED")
	h.expectBeat(beatOf("a", 2), "2 [0 1 2 3]")
	got := []string{errName(h.joinClassic("", nil).ErrorCode), h.commitTo("new", 1), h.commitTo("large", 5000), h.commitTo("large", 1)}
	if want := []string{"GROUP_MAX_SIZE_REACHED", "INVALID_COMMIT_OFFSET_SIZE", "INVALID_COMMIT_OFFSET_SIZE", "ok"}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	for _, more := range []bool{true, true, false} {
		if r := h.call(Delete{h.ticket("delete"), "large"}).(DeleteReply); r.Code != 0 || r.More != more {
			t.Fatalf("deletion: %+v, want More %v", r, more)
		}
	}
	h.expectBeat(beatOf("b", 0), "3")
}

// joinAndSync makes a stable classic group of one member, which gets the given partitions of the topic t.
func (h *host) joinAndSync(instance *string, partitions ...int32) (member string) {
	joined := h.joinClassic("", instance)
	assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: partitions}}}
	h.call(Sync{h.ticket("sync"), &kmsg.SyncGroupRequest{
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
		h, successor := consumerHost(t), beatOf("a", 0)
		successor.InstanceID = new("i")
		h.joinAndSync(successor.InstanceID, assigned...)
		h.expectBeat(successor, want)
	}
}

func TestThePreviousAssignmentIsDescribedUntilTheLeaderSyncs(t *testing.T) {
	h := consumerHost(t)
	id := h.joinAndSync(nil, 0, 1, 2, 3)
	before := h.described("g").Group.Members[0].MemberAssignment
	h.joinClassic(id, nil)
	if g := h.described("g").Group; g.State != "CompletingRebalance" || !bytes.Equal(g.Members[0].MemberAssignment, before) {
		t.Errorf("the group is %s with the assignment %x, want %x", g.State, g.Members[0].MemberAssignment, before)
	}
}

// As in Kafka, a change of the topics takes effect with the next heartbeat of a KIP-848 member.
func TestAClassicHeartbeatLeavesTheAssignmentToOtherMembers(t *testing.T) {
	h := consumerHost(t)
	h.expectBeat(beatOf("a", 0), "2 [0 1 2 3]")
	joined := h.joinClassic("", nil)
	h.beat(beatOf("a", 2))
	joined = h.joinClassic(joined.MemberID, nil)
	heartbeat := func() string {
		return replyText(h.call(Heartbeat{h.ticket("heartbeat"), &kmsg.HeartbeatRequest{Group: "g", MemberID: joined.MemberID, Generation: joined.Generation}}))
	}
	h.publish(&meta.PartitionRecord{TopicID: meta.UUID{1}, PartitionID: 4, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	if got := heartbeat(); got != "ok" {
		t.Errorf("before the other member's heartbeat: %s", got)
	}
	h.beat(beatOf("a", joined.Generation))
	if got := heartbeat(); got != "REBALANCE_IN_PROGRESS" {
		t.Errorf("after the other member's heartbeat: %s", got)
	}
}

func TestARestartedStaticMemberProtectsTheOffsetsOfItsOldSubscription(t *testing.T) {
	h := consumerHost(t)
	h.joinAndSync(new("i"), 0, 1, 2, 3)
	other := kmsg.ConsumerMemberMetadata{Topics: []string{"other"}}
	h.call(Join{Ticket: h.ticket("join"), Req: &kmsg.JoinGroupRequest{
		Version: 5, Group: "g", InstanceID: new("i"), SessionTimeoutMillis: 30_000, RebalanceTimeoutMillis: 10_000,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: other.AppendTo(nil)}},
	}})
	req := &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: "t"}}}
	if !h.call(DeleteOffsets{h.ticket("delete"), req}).(DeleteReply).Subscribed["t"] {
		t.Error("the offsets of partitions that the member still reads can be deleted")
	}
}
