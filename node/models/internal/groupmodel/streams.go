package groupmodel

import (
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/group"
	"seedlog/sim/model"
)

// Streams is the random model test of streams groups (KIP-1071).
var Streams = model.Model{
	Name: "streams-group", Doc: "no two threads hold a task, and no process holds one twice (I25, I27)", Run: runStreams, Cases: 3,
}

func runStreams(t *model.T) {
	for range 5 {
		runTopology(t)
	}
	h := streamsHost(t, model.Range[int32](t, "standbys", 0, 2))
	h.cfg.Streams.InitialRebalanceDelayMs = 100 * model.Range[int32](t, "initial delay", 0, 1)
	h.shard.SetConfig(h.cfg)
	h.commitAs("", -1, 0)
	threads := []*streamThread{{h: h, id: "a1"}, {h: h, id: "a2"}, {h: h, id: "b", instance: new("i")}, {h: h, id: "c"}}
	// beat returns a step in which a random thread sends a heartbeat, after prepare has run.
	beat := func(prepare func(*kmsg.StreamsGroupHeartbeatRequest)) func() {
		return func() {
			m := model.Pick(t, "thread", threads)
			req := m.request()
			if t.Sometimes(5, "append fails") {
				h.refuse = refused
			}
			prepare(req)
			t.Logf("  %s", m.send(req))
			if m.epoch < 0 {
				m.epoch, m.active, m.standby = 0, nil, nil
			}
			checkExclusive(t, threads)
			h.refuse = 0
			if m.epoch > 0 {
				h.expect("the described epoch", h.memberEpochs()[m.id], fmt.Sprint(m.epoch))
			}
			m.checkStaleCommit(model.Pick(t, "other", threads))
		}
	}
	type request = kmsg.StreamsGroupHeartbeatRequest
	t.Repeat(50, map[string]model.Action{
		"heartbeat":    {Weight: 14, Do: beat(func(*request) {})},
		"failover":     {Weight: 1, Do: beat(func(*request) { h.boot() })},
		"leave":        {Weight: 1, Do: beat(func(r *request) { r.MemberEpoch, r.Topology = -1, nil })},
		"static leave": {Weight: 1, Do: beat(func(r *request) { r.MemberEpoch, r.Topology = -2, nil })},
		"task offsets": {Weight: 1, Do: beat(func(r *request) { r.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Partition: 3, Offset: 7}} })},
		"wait":         {Weight: 2, Do: beat(func(*request) { h.advance(100 * time.Millisecond) })},
	}, nil)
	h.advance(time.Hour)
	h.ask(group.Delete{Ticket: h.ticket("delete"), Group: "g"})
	h.checkEmpty()
}

// runTopology joins a group with a topology that repartitions topic "a" and may join it with topic "b". The statuses,
// the internal topics and the tasks must be those of KIP-1071.
func runTopology(t *model.T) {
	t.Logf("topology")
	m, sizes := &streamThread{h: streamsHost(t, 0), id: "a"}, []int32{0, 2, 2, 3, 3}
	h, a, b, fixed := m.h, model.Pick(t, "a", sizes[1:]), model.Pick(t, "b", sizes), model.Pick(t, "repartition", []int32{0, 0, 2, 3})
	if h.createTopic("a", 3, a); b > 0 {
		h.createTopic("b", 4, b)
	}
	req, size, joins := m.request(), cmp.Or(fixed, a), t.OneIn(2, "copartitioned")
	req.Topology.Epoch, req.ClientTags = 1, []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "1"}, {Key: "rack", Value: "2"}}
	req.Topology.Subtopologies = []subtopology{{SubtopologyID: "0", SourceTopics: []string{"a"}, RepartitionSinkTopics: []string{"r"}}, {
		SubtopologyID: "1", SourceTopics: []string{"b"}, RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "r", NumPartitions: fixed}},
		StateChangelogTopics: []kmsg.TopicInfo{{Topic: "s", Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}}},
	}}
	s := &req.Topology.Subtopologies[1]
	req.Topology.Subtopologies[0].SubtopologyID = model.Pick(t, "writer", []string{"0", "2"}) // the writer may follow its reader
	h.cfg.Streams.RackAwareTags = model.Pick(t, "tags", []string{"", "zone"})
	h.shard.SetConfig(h.cfg)
	if joins {
		s.CopartitionGroups, size = []copartitionGroup{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}}, cmp.Or(fixed, b)
	}
	if want := spoilStreamsJoin(t, req, s); want != "" {
		h.expect("an invalid heartbeat", m.send(req), want)
		return
	}
	switch m.send(req); {
	case b == 0:
		m.expectStatus(missingSourceTopics)
	case joins && size != b:
		m.expectStatus(incorrectlyPartitioned)
	default:
		m.expectStatus(missingInternalTopics)
		r, log := m.last.Missing[0], m.last.Missing[1]
		h.expect("internal topics", fmt.Sprint(r.NumPartitions, r.ReplicationFactor, log.NumPartitions, len(log.Configs)), fmt.Sprint(size, -1, max(size, b), 1))
		extra := model.Pick(t, "extra partitions", []int32{0, 0, 0, 1})
		h.createTopic("r", 5, size)
		h.createTopic("s", 6, max(size, b)+extra)
		if m.send(m.request()); extra > 0 {
			m.expectStatus(incorrectlyPartitioned)
		} else {
			h.expect("tasks", len(m.active), fmt.Sprint(a+max(size, b)))
			m.checkSecondMember(req)
		}
	}
	h.memberEpochs()
}

// The status codes of KIP-1071.
const (
	staleTopology int8 = iota
	missingSourceTopics
	incorrectlyPartitioned
	missingInternalTopics
	shutdownApplication
)

func (m *streamThread) expectStatus(codes ...int8) {
	var got []int8
	for _, s := range m.last.Response.Status {
		got = append(got, s.StatusCode)
	}
	m.h.expect("error and statuses", fmt.Sprint(m.last.Response.ErrorCode, got), fmt.Sprint(0, codes))
}

// spoilStreamsJoin sometimes makes a joining heartbeat or its subtopology s invalid, and then returns the error.
func spoilStreamsJoin(t *model.T, req *kmsg.StreamsGroupHeartbeatRequest, s *subtopology) string {
	switch {
	case t.Spoil(6, func() { req.RackID = new("") }, func() { req.MemberEpoch = -3 }, func() { req.RebalanceTimeoutMillis = -1 }, func() { req.ActiveTasks = nil },
		func() { req.WarmupTasks = nil }, func() { s.SourceTopicRegex = []string{"b.*"} }, func() { req.ClientTags[1].Key = "zone" }):
		return "INVALID_REQUEST"
	case t.Spoil(6, func() { s.StateChangelogTopics[0].NumPartitions = 2 }, func() { s.SubtopologyID = req.Topology.Subtopologies[0].SubtopologyID }, func() { s.SourceTopics[0] = "a" },
		func() { s.SourceTopics, s.RepartitionSourceTopics = nil, nil }, func() { s.RepartitionSourceTopics[0].NumPartitions = -1 },
		func() { s.CopartitionGroups = []copartitionGroup{{SourceTopics: []int16{1}}} }, func() { req.Topology.Epoch = -1 }):
		return "STREAMS_INVALID_TOPOLOGY"
	}
	return ""
}

// checkSecondMember lets another member join with m's request. It may have an older topology, or ask for a shutdown.
func (m *streamThread) checkSecondMember(req *kmsg.StreamsGroupHeartbeatRequest) {
	other := &streamThread{h: m.h, id: "b"}
	req.MemberID, req.ProcessID, req.Topology.Epoch = other.id, &other.id, model.Range[int32](m.h.t, "topology epoch", 0, 2)
	req.ShutdownApplication = req.Topology.Epoch == 1
	switch got := other.send(req); req.Topology.Epoch {
	case 0:
		other.expectStatus(staleTopology)
	case 1:
		req.MemberID, req.ShutdownApplication = m.id, false
		m.send(req)
		m.expectStatus(shutdownApplication)
	case 2: // Kafka cannot update a topology yet
		m.h.expect("a new topology", got, "INVALID_REQUEST")
	}
}

func checkExclusive(t *model.T, threads []*streamThread) {
	seen := map[string]bool{}
	claim := func(what ...any) {
		if key := fmt.Sprint(what...); seen[key] {
			t.Fatalf("%s is held twice", key)
		} else {
			seen[key] = true
		}
	}
	for _, m := range threads {
		for _, p := range m.active {
			claim("active task ", p)
			claim("in process ", m.id[:1], " task ", p)
		}
		for _, p := range m.standby {
			claim("in process ", m.id[:1], " task ", p)
		}
	}
}

type (
	subtopology      = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// streamsHost returns a host that assigns tasks without delay. Its metadata has the topics "t" and "log", with
// four partitions each.
func streamsHost(t *model.T, standbys int32) *host {
	h := consumerHost(t)
	h.cfg.Streams.InitialRebalanceDelayMs, h.cfg.Streams.AssignmentIntervalMs, h.cfg.Streams.StandbyReplicas = 0, 0, standbys
	h.createTopic("log", 2, 4)
	return h
}

// streamThread is a group member that obeys its assignments. The first letter of its id serves as its process
// ID.
type streamThread struct {
	h               *host
	id              string
	instance        *string
	epoch           int32
	active, standby []int32
	last            group.StreamsReply
	heldIn          map[int32]int32 // by task, the last member epoch in which it was active here since the thread joined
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

// send sends a heartbeat and returns the response as text: either the error's name, or the member epoch, the
// active and standby tasks, and the status codes.
func (m *streamThread) send(req *kmsg.StreamsGroupHeartbeatRequest) string {
	m.last = m.h.ask(group.StreamsHeartbeat{Ticket: m.h.ticket("heartbeat"), Req: req}).(group.StreamsReply)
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
	if req.MemberEpoch <= 0 || m.heldIn == nil {
		m.heldIn = map[int32]int32{}
	}
	for _, p := range m.active {
		m.heldIn[p] = m.epoch
	}
	text := fmt.Sprint(m.epoch, m.active, m.standby)
	for _, s := range r.Status {
		text += fmt.Sprint(" status ", s.StatusCode)
	}
	return text
}

// checkStaleCommit has m commit offsets for the other thread's tasks, in m's previous member epoch and in the
// one in which m held the task. It checks that the commits are refused.
func (m *streamThread) checkStaleCommit(other *streamThread) {
	if other == m || m.epoch <= 0 {
		return
	}
	for _, p := range other.active {
		for _, epoch := range []int32{m.epoch - 1, m.heldIn[p]} {
			if epoch > 0 {
				m.h.expect("I28: commit in an earlier epoch", m.h.commitAs(m.id, epoch, p), "STALE_MEMBER_EPOCH")
			}
		}
	}
}
