package groupmodel

import (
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
	h := streamsHost(t, model.Range[int32](t, "standbys", 0, 2))
	h.cfg.Streams.InitialRebalanceDelayMs = 100 * model.Range[int32](t, "initial delay", 0, 1)
	h.shard.SetConfig(h.cfg)
	h.commitAs("", -1, 0)
	threads := []*streamThread{{h: h, id: "a1"}, {h: h, id: "a2"}, {h: h, id: "b", instance: new("i")}, {h: h, id: "c"}}
	for range 50 {
		t.Logf("heartbeat")
		m := model.Pick(t, "thread", threads)
		req := m.request()
		h.refuse = model.Pick(t, "append", []int16{0, 0, 0, 0, refused})
		switch step := model.Range(t, "step", 0, 19); step {
		case 0:
			h.boot()
		case 1, 2:
			req.MemberEpoch, req.Topology = int32(-step), nil
		case 3:
			req.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Partition: 3, Offset: 7}}
		case 4, 5:
			h.advance(100 * time.Millisecond)
		}
		if t.Logf("  %s", m.send(req)); m.epoch < 0 {
			m.epoch, m.active, m.standby = 0, nil, nil
		}
		checkExclusive(t, threads)
		if h.refuse = 0; m.epoch > 0 {
			h.expect("the described epoch", h.memberEpochs()[m.id], fmt.Sprint(m.epoch))
		}
		m.checkStaleCommit(model.Pick(t, "other", threads))
	}
	h.advance(time.Hour)
	h.ask(group.Delete{Ticket: h.ticket("delete"), Group: "g"})
	h.checkEmpty()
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

type subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology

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
	text := fmt.Sprint(m.epoch, m.active, m.standby)
	for _, s := range r.Status {
		text += fmt.Sprint(" status ", s.StatusCode)
	}
	return text
}

// checkStaleCommit has m commit an offset for the other thread's task, using m's previous member epoch. It
// checks that the commit is refused.
func (m *streamThread) checkStaleCommit(other *streamThread) {
	if other != m && m.epoch > 1 && len(other.active) > 0 {
		m.h.expect("I28: commit in an earlier epoch", m.h.commitAs(m.id, m.epoch-1, other.active[0]), "STALE_MEMBER_EPOCH")
	}
}
