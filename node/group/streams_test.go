package group

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

type subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology

// streamsHost returns a test host with the topics "t" and "log", of four partitions each. Its streams groups
// get their assignments without delay, with the given number of standby replicas per task.
func streamsHost(t failer, standbys int32) *host {
	h := consumerHost(t)
	h.cfg.Streams.InitialRebalanceDelayMs, h.cfg.Streams.AssignmentIntervalMs, h.cfg.Streams.StandbyReplicas = 0, 0, standbys
	h.createTopic("log", 2, 4)
	return h
}

// streamThread is a member that accepts every assignment. Its process id is the first letter of its member id.
type streamThread struct {
	h               *host
	id              string
	instance        *string
	epoch           int32
	active, standby []int32
	last            StreamsReply
}

func (m *streamThread) request() *kmsg.StreamsGroupHeartbeatRequest {
	req := &kmsg.StreamsGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: m.id, MemberEpoch: m.epoch, InstanceID: m.instance, RebalanceTimeoutMillis: 10_000,
		ProcessID: new(m.id[:1]), ActiveTasks: []kmsg.TaskIDs{}, StandbyTasks: []kmsg.TaskIDs{}, WarmupTasks: []kmsg.TaskIDs{},
	}
	if m.epoch == 0 {
		req.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []subtopology{
			{SubtopologyID: "0", SourceTopics: []string{"t"}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "log"}}},
		}}
	} else {
		req.ActiveTasks, req.StandbyTasks = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: m.active}}, []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: m.standby}}
	}
	return req
}

// send sends a heartbeat and summarizes the response. The summary is the error's name on failure. Otherwise it
// has the epoch, the active and standby tasks, and the status codes.
func (m *streamThread) send(req *kmsg.StreamsGroupHeartbeatRequest) string {
	m.last = m.h.call(StreamsHeartbeat{Ticket: m.h.ticket("heartbeat"), Req: req}).(StreamsReply)
	r := m.last.Response
	if r.ErrorCode != 0 {
		return errName(r.ErrorCode)
	}
	partitions := func(lists []kmsg.TaskIDs) (all []int32) {
		for _, ids := range lists {
			all = append(all, ids.Partitions...)
		}
		return all
	}
	if m.epoch = r.MemberEpoch; r.ActiveTasks != nil {
		m.active, m.standby = partitions(r.ActiveTasks), partitions(r.StandbyTasks)
	}
	text := fmt.Sprint(m.epoch, m.active, m.standby)
	for _, s := range r.Status {
		text += fmt.Sprint(" status ", s.StatusCode)
	}
	return text
}

func (m *streamThread) expect(want string, edits ...func(*kmsg.StreamsGroupHeartbeatRequest)) {
	req := m.request()
	for _, edit := range edits {
		edit(req)
	}
	if got := m.send(req); got != want {
		m.h.t.Fatalf("heartbeat of %s in epoch %d: got %s, want %s", m.id, req.MemberEpoch, got, want)
	}
}

func (m *streamThread) expectCommit(epoch, partition int32, want string) {
	req := &kmsg.OffsetCommitRequest{Version: 9, Group: "g", MemberID: m.id, Generation: epoch, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: partition}}},
	}}
	if got := errName(m.h.call(Commit{m.h.ticket("commit"), req}).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode); got != want {
		m.h.t.Fatalf("commit of %s to t-%d in epoch %d: got %s, want %s", m.id, partition, epoch, got, want)
	}
}

func leaves(req *kmsg.StreamsGroupHeartbeatRequest) { req.MemberEpoch = -1 }

func TestTasksChangeTheirRoleWithoutLosingTheirState(t *testing.T) {
	h := streamsHost(t, 1)
	a, b := &streamThread{h: h, id: "a"}, &streamThread{h: h, id: "b"}
	a.expect("2 [0 1 2 3] []")
	b.expect("3 [] [0 1]")
	a.expect("2 [0 1] [2 3]")
	a.expect("3 [0 1] [2 3]")
	b.expect("3 [2 3] [0 1]")
	a.expect("-1 [0 1] [2 3]", leaves)
	b.expect("4 [0 1 2 3] []")
}

func TestThreadWaitsForItsOwnProcess(t *testing.T) {
	h := streamsHost(t, 1)
	a, b1, b2 := &streamThread{h: h, id: "a"}, &streamThread{h: h, id: "b1"}, &streamThread{h: h, id: "b2"}
	for _, m := range []*streamThread{a, b1, a, a, b1} {
		m.send(m.request())
	}
	b2.expect("4 [] []") // b2 gets nothing yet: b1, in the same process, has every task as active or standby
	b1.expect("3 [2] [0 1]")
	b1.expect("4 [2] [0 1]")
	b2.expect("4 [3] []")
}

func TestOldEpochCommitsOnlyForTasksHeldSince(t *testing.T) {
	h := streamsHost(t, 0)
	a, b, c, d := &streamThread{h: h, id: "a"}, &streamThread{h: h, id: "b"}, &streamThread{h: h, id: "c"}, &streamThread{h: h, id: "d"}
	a.expect("2 [0 1 2 3] []")
	b.expect("3 [] []")
	a.expect("2 [0 1] []")
	a.expectCommit(2, 3, "ok")
	c.send(c.request())
	d.send(d.request())
	a.expect("3 [0] []") // thread a confirms that it has released tasks 2 and 3, and is now told to release task 1
	h.boot()
	a.expectCommit(2, 0, "ok")
	a.expectCommit(2, 1, "ok")
	a.expectCommit(2, 3, "STALE_MEMBER_EPOCH")
	a.expectCommit(1, 0, "STALE_MEMBER_EPOCH")
	a.expectCommit(4, 0, "STALE_MEMBER_EPOCH")
}

func TestLostAssignmentIsSentAgain(t *testing.T) {
	h := streamsHost(t, 0)
	a, b := &streamThread{h: h, id: "a"}, &streamThread{h: h, id: "b"}
	a.expect("2 [0 1 2 3] []")
	b.expect("3 [] []")
	lost := *a
	lost.expect("2 [0 1] []")
	a.expect("2 [0 1] []")
}

func TestAStreamsGroupWithOnlyItsTopologyAssignsAgain(t *testing.T) {
	h := streamsHost(t, 0)
	a, b := &streamThread{h: h, id: "a"}, &streamThread{h: h, id: "b"}
	a.expect("2 [0 1 2 3] []")
	h.loseAfterCompaction(func() { a.expect("-1 [0 1 2 3] []", leaves) })
	b.expect("2 [0 1 2 3] []")
}

func TestFirstAssignmentWaitsForTheInitialDelay(t *testing.T) {
	h := streamsHost(t, 0)
	h.publish(&meta.ConfigRecord{ResourceType: meta.GroupResource, ResourceName: "g", Name: "streams.initial.rebalance.delay.ms", Value: new("3000")})
	a, b := &streamThread{h: h, id: "a"}, &streamThread{h: h, id: "b"}
	a.expect("1 [] [] status 5")
	h.advance(2900 * time.Millisecond)
	b.expect("1 [] [] status 5")
	h.advance(100 * time.Millisecond)
	a.expect("3 [0 2] []")
	b.expect("3 [1 3] []")
}

func TestInitialDelayEndsWhenItIsSetToZero(t *testing.T) {
	h := streamsHost(t, 0)
	delay := func(ms string) {
		h.publish(&meta.ConfigRecord{ResourceType: meta.GroupResource, ResourceName: "g", Name: "streams.initial.rebalance.delay.ms", Value: &ms})
	}
	a := &streamThread{h: h, id: "a"}
	delay("3000000")
	a.expect("1 [] [] status 5")
	delay("0")
	a.expect("2 [0 1 2 3] []")
}

func TestInternalTopicsFollowTheirSources(t *testing.T) {
	h := streamsHost(t, 0)
	// This topology is a foreign-key join. Each side writes a repartition topic that is copartitioned with the
	// other side's source topic.
	side := func(id, source, reads, writes string) subtopology {
		return subtopology{
			SubtopologyID: id, SourceTopics: []string{source}, RepartitionSinkTopics: []string{writes},
			RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: reads}}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: "store" + id, ReplicationFactor: 2}},
			CopartitionGroups: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}},
		}
	}
	a := &streamThread{h: h, id: "a"}
	a.expect("2 [] [] status 1", func(req *kmsg.StreamsGroupHeartbeatRequest) {
		req.Topology.Subtopologies = []subtopology{side("0", "t", "responses", "requests"), side("1", "u", "requests", "responses")}
	})
	h.createTopic("u", 3, 2)
	a.expect("3 [] [] status 3")
	var created []string
	for i, topic := range a.last.Missing {
		created = append(created, fmt.Sprint(topic.Topic, " ", topic.NumPartitions, topic.ReplicationFactor))
		h.createTopic(topic.Topic, byte(10+i), topic.NumPartitions)
	}
	if got, want := strings.Join(created, ", "), "requests 2 -1, responses 4 -1, store0 4 2, store1 2 2"; got != want {
		t.Errorf("created %s, want %s", got, want)
	}
	a.expect("4 [0 1 2 3 0 1] []")
	h.publish(&meta.PartitionRecord{TopicID: meta.UUID{3}, PartitionID: 2, Replicas: []int32{1}, ISR: []int32{1}, Leader: 1})
	a.expect("4 [] [] status 2")
}

// The expected partition counts are those that Kafka 4.4's RepartitionTopics computes. It visits the
// subtopologies in the order 1, 2, 3, 4, 10.
func TestRepartitionTopicsAreSizedInKafkasOrder(t *testing.T) {
	h := streamsHost(t, 0)
	h.createTopic("u", 3, 2)
	h.createTopic("v", 4, 1)
	sub := func(id string, sources, writes []string, reads ...string) subtopology {
		s := subtopology{SubtopologyID: id, SourceTopics: sources, RepartitionSinkTopics: writes}
		for _, name := range reads {
			s.RepartitionSourceTopics = append(s.RepartitionSourceTopics, kmsg.TopicInfo{Topic: name})
		}
		return s
	}
	a := &streamThread{h: h, id: "a"}
	a.expect("2 [] [] status 3", func(req *kmsg.StreamsGroupHeartbeatRequest) {
		req.Topology.Subtopologies = []subtopology{
			sub("1", nil, []string{"c"}, "b"), sub("10", []string{"u"}, []string{"b"}, "a"), sub("2", []string{"t"}, []string{"a"}),
			sub("3", []string{"v"}, []string{"d"}, "c"), sub("4", nil, nil, "d"),
		}
	})
	sizes := map[string]int32{}
	for _, topic := range a.last.Missing {
		sizes[topic.Topic] = topic.NumPartitions
	}
	if got, want := fmt.Sprint(sizes), "map[a:4 b:4 c:4 d:1]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestInvalidTopologiesAreRefused(t *testing.T) {
	h := streamsHost(t, 0)
	reads := func(id string, topics ...string) subtopology {
		return subtopology{SubtopologyID: id, SourceTopics: topics}
	}
	outside := reads("0", "t")
	outside.CopartitionGroups = []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{SourceTopics: []int16{1}}}
	loop := subtopology{SubtopologyID: "0", RepartitionSinkTopics: []string{"r"}, RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "r"}}}
	for _, subtopologies := range [][]subtopology{{reads("0")}, {reads("0", "t"), reads("0", "log")}, {reads("0", "t"), reads("1", "t")}, {outside}, {loop}} {
		(&streamThread{h: h, id: "a"}).expect("STREAMS_INVALID_TOPOLOGY", func(req *kmsg.StreamsGroupHeartbeatRequest) { req.Topology.Subtopologies = subtopologies })
	}
	if len(h.log) > 0 {
		t.Errorf("%d records were written", len(h.log))
	}
}

func TestStaticMembersRestartAfterAShutdown(t *testing.T) {
	h := streamsHost(t, 0)
	a, b := &streamThread{h: h, id: "a", instance: new("i")}, &streamThread{h: h, id: "b", instance: new("j")}
	for _, m := range []*streamThread{a, b, a, a, b} {
		m.send(m.request())
	}
	pauses := func(req *kmsg.StreamsGroupHeartbeatRequest) { req.MemberEpoch, req.ShutdownApplication = -2, true }
	a.expect("-2 [0 1] []", pauses)
	b.expect("3 [2 3] [] status 4")
	b.expect("-2 [2 3] []", pauses)
	(&streamThread{h: h, id: "b2", instance: b.instance}).expect("3 [2 3] []")
}

func TestEndpointsMeanTheSameAfterAFailover(t *testing.T) {
	h := streamsHost(t, 0)
	a := &streamThread{h: h, id: "a"}
	a.expect("2 [0 1 2 3] []", func(req *kmsg.StreamsGroupHeartbeatRequest) {
		req.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "h", Port: 80}
	})
	first := a.last.Response
	if e := first.PartitionsByUserEndpoint; len(e) != 1 || e[0].UserEndpoint.Port != 80 || len(e[0].ActivePartitions[0].Partitions) != 4 {
		t.Fatalf("endpoints: %+v", e)
	}
	known := func(req *kmsg.StreamsGroupHeartbeatRequest) {
		req.EndpointInformationEpoch = first.EndpointInformationEpoch
	}
	h.boot()
	if a.expect("2 [0 1 2 3] []", known); a.last.Response.PartitionsByUserEndpoint != nil {
		t.Error("unchanged endpoints are sent again")
	}
	(&streamThread{h: h, id: "b"}).expect("3 [] []")
	if a.expect("2 [0 1] []", known); a.last.Response.PartitionsByUserEndpoint == nil {
		t.Error("changed endpoints are not sent")
	}
}

func TestHeartbeatRebuildsOnlyItsOwnEndpoint(t *testing.T) {
	h := streamsHost(t, 0)
	endpoint := func(req *kmsg.StreamsGroupHeartbeatRequest) {
		req.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: req.MemberID, Port: 80}
	}
	a, b := &streamThread{h: h, id: "a"}, &streamThread{h: h, id: "b"}
	a.expect("2 [0 1 2 3] []", endpoint)
	b.expect("3 [] []", endpoint)
	a.expect("2 [0 1] []")
	a.expect("3 [0 1] []")
	a.expect("3 [0 1] []")
	b.expect("3 [2 3] []")
	before, after := a.last.Response.PartitionsByUserEndpoint, b.last.Response.PartitionsByUserEndpoint
	if &before[0].ActivePartitions[0] != &after[0].ActivePartitions[0] {
		t.Error("the heartbeat of b rebuilt the endpoint of a")
	}
	if got := fmt.Sprint(after[0].ActivePartitions[0].Partitions, after[1].ActivePartitions[0].Partitions); got != "[0 1] [2 3]" {
		t.Errorf("the endpoints have %s", got)
	}
	epoch := b.last.Response.EndpointInformationEpoch
	h.boot()
	if b.expect("3 [2 3] []"); b.last.Response.EndpointInformationEpoch != epoch {
		t.Error("a new coordinator has other endpoints")
	}
}

func TestOnlyEmptyGroupsChangeBetweenClassicAndStreams(t *testing.T) {
	h := streamsHost(t, 0)
	h.commitTo("g", 1)
	id := h.joinClassic("", nil).MemberID
	a := &streamThread{h: h, id: "a"}
	a.expect("GROUP_ID_NOT_FOUND")
	h.call(Leave{h.ticket("leave"), &kmsg.LeaveGroupRequest{Group: "g", MemberID: id}})
	a.expect("3 [0 1 2 3] []")
	if got := errName(h.joinClassic("", nil).ErrorCode); got != "INCONSISTENT_GROUP_PROTOCOL" {
		t.Errorf("a classic member is answered %s", got)
	}
	h.expectBeat(beatOf("c", 0), "GROUP_ID_NOT_FOUND")
	a.send(&kmsg.StreamsGroupHeartbeatRequest{Group: "g", MemberID: "a", MemberEpoch: -1})
	if r := h.joinClassic("", nil); r.ErrorCode != 0 || r.Generation != 5 || !strings.Contains(h.shard.Dump(), `offset "g"`) {
		t.Errorf("after the conversion: %+v\n%s", r, h.shard.Dump())
	}
}

func TestARefusedLeaveKeepsTheMemoryEstimate(t *testing.T) {
	h := streamsHost(t, 0)
	a := &streamThread{h: h, id: "a"}
	a.expect("2 [0 1 2 3] []", func(req *kmsg.StreamsGroupHeartbeatRequest) {
		req.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Offset: 5}}
	})
	before := h.shard.groups["g"].size()
	h.refuse = kerr.CoordinatorNotAvailable.Code
	a.expect("COORDINATOR_NOT_AVAILABLE", leaves)
	if g := h.shard.groups["g"]; g.size() != before || g.bytes != before {
		t.Errorf("the group used %d bytes; now it uses %d, and %d are charged", before, g.size(), g.bytes)
	}
}
