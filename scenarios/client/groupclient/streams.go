package groupclient

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// CreateStreams creates g as a streams group. It returns false if the cluster does not support streams groups.
// Subtopology i reads Topics[i]. Subtopology 0 also has a changelog topic, which the coordinator creates.
// In half of the groups it joins its source with a repartition topic that subtopology 1 writes.
func (g *Group) CreateStreams(t *task.T, e *client.Env) bool {
	g.streams = true
	g.repartitions = e.Rand.IntN(2) == 0
	g.History.Group = "streams" + idSuffix
	m := &thread{member: &member{link: groupLink(e, g.History.Group), g: g, ID: "first"}}
	defer m.Close()
	for !t.Stopping() && !m.succeeds(t, commitRequest(wire.Outsider(m.key), 9, 0, partition{Topic: g.Topics[0]})) {
		m.sleep(t, time.Second)
	}
	g.created = int64(e.Rec.Stamp())
	for range 30 {
		resp, code := m.call(t, m.heartbeat(true))
		if code == kerr.UnsupportedVersion.Code {
			break
		}
		if code == 0 && len(resp.(*kmsg.StreamsGroupHeartbeatResponse).ActiveTasks) > 0 {
			m.Generation = -1
			m.call(t, m.heartbeat(false))
			return true
		}
		m.sleep(t, g.Interval+200*time.Millisecond)
	}
	return false
}

// thread is a member of a streams group. It keeps its active tasks in Owned, where each task is
// represented by the partition that it reads.
type thread struct {
	*member
	process string
	// standbys are the standby tasks that the thread runs, and assignedStandbys those assigned to it.
	standbys, assignedStandbys []partition
	// delayed is a commit request that commitLate has prepared but not sent yet.
	delayed *kmsg.OffsetCommitRequest
}

// runThread runs one member with the streams protocol. Threads of different clients may share a process.
func (m *member) runThread(t *task.T) {
	th := &thread{member: m, process: fmt.Sprint("process-", m.Rand.IntN(3))}
	slowness := 1 << m.Rand.IntN(4)
	for alive := true; alive; alive = m.step(t) {
		th.commitLate(t)
		if m.OneIn(2) && m.commit(t) == unknown {
			th.audit(t)
		}
		if m.Enough() || m.OneIn(slowness) {
			m.keepOnly(th.Assigned)
			th.standbys = th.assignedStandbys
		}
		switch resp, code := m.send(t, th.heartbeat(m.Generation == 0 || m.inDoubt || !m.OneIn(3))); {
		case code == 0:
			th.receive(resp.(*kmsg.StreamsGroupHeartbeatResponse))
		case code == unknown:
			th.audit(t)
		case code == kerr.InvalidRequest.Code && m.Generation > 0:
			// A new coordinator with lagging metadata rejects a reported task whose partition it does not know yet.
			return
		default:
			m.expect(code, kerr.UnsupportedVersion, kerr.FencedMemberEpoch, kerr.UnreleasedInstanceID, kerr.GroupIDNotFound)
			th.audit(t)
			return
		}
	}
	m.Generation = -1
	if m.Instance != nil && m.OneIn(2) {
		m.Generation = -2
	}
	if !m.OneIn(5) {
		m.send(t, th.heartbeat(false))
	}
}

func (th *thread) receive(r *kmsg.StreamsGroupHeartbeatResponse) {
	th.sawEpoch(r.MemberEpoch)
	th.Generation = r.MemberEpoch
	if r.ActiveTasks != nil {
		th.Assigned = th.partitionsOf(r.ActiveTasks)
		th.assignedStandbys = th.partitionsOf(r.StandbyTasks)
		th.take()
		th.standbys = slices.DeleteFunc(slices.Clone(th.standbys), func(p partition) bool { return slices.Contains(th.Assigned, p) })
	}
}

// commitLate prepares an OffsetCommit for one of the thread's tasks. A later call sends it, once the member
// epoch in it is outdated. The response is ignored here, because package promise checks it by watching the
// network.
func (th *thread) commitLate(t *task.T) {
	switch {
	case th.delayed == nil && len(th.Owned) > 0:
		th.delayed = commitRequest(wire.Member{Group: th.key, ID: th.ID, Generation: th.Generation}, 9, 0, th.Pick(th.Owned...))
	case th.delayed != nil && th.delayed.Generation != th.Generation:
		th.call(t, th.delayed)
		th.delayed = nil
	}
}

func (th *thread) heartbeat(withTasks bool) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Version = th.Version(0, 1)
	req.Group = th.key
	req.MemberID = th.ID
	req.MemberEpoch = th.Generation
	req.InstanceID = th.Instance
	if withTasks {
		req.ActiveTasks = th.tasksOf(th.Owned)
		req.StandbyTasks = th.tasksOf(th.standbys)
		req.WarmupTasks = []kmsg.TaskIDs{}
	}
	if th.Generation != 0 {
		return req
	}
	req.RebalanceTimeoutMillis = int32(2 * th.g.Session.Milliseconds())
	req.ProcessID = &th.process
	req.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: th.process, Port: 80}
	req.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Partition: th.Rand.Int32N(4), Offset: th.Rand.Int64N(9)}}
	req.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: th.process}}
	req.Topology = new(kmsg.StreamsGroupHeartbeatRequestTopology)
	for i, topic := range th.g.Topics {
		sub := kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{SubtopologyID: strconv.Itoa(i), SourceTopics: []string{topic.Name}}
		if i == 0 {
			sub.StateChangelogTopics = []kmsg.TopicInfo{{Topic: topic.Name + "-changelog", ReplicationFactor: topic.Replication}}
		}
		req.Topology.Subtopologies = append(req.Topology.Subtopologies, sub)
	}
	if subs := req.Topology.Subtopologies; th.g.repartitions {
		const name = "streams-repartition"
		subs[1].RepartitionSinkTopics = []string{name}
		subs[0].RepartitionSourceTopics = []kmsg.TopicInfo{{Topic: name, ReplicationFactor: th.g.Topics[0].Replication}}
		subs[0].CopartitionGroups = []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{
			{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}},
		}
	}
	return req
}

func (th *thread) tasksOf(partitions []partition) []kmsg.TaskIDs {
	tasks := []kmsg.TaskIDs{}
	for _, p := range partitions {
		tasks = append(tasks, kmsg.TaskIDs{SubtopologyID: strconv.Itoa(slices.Index(th.g.Topics, p.Topic)), Partitions: []int32{p.Index}})
	}
	return tasks
}

func (th *thread) partitionsOf(tasks []kmsg.TaskIDs) (partitions []partition) {
	for _, ids := range tasks {
		for _, index := range ids.Partitions {
			partitions = append(partitions, partition{Topic: th.g.Topics[ids.SubtopologyID[0]-'0'], Index: index})
		}
	}
	return partitions
}

// audit checks that the coordinator, which may be a new one, has the epoch that the thread received.
func (th *thread) audit(t *task.T) {
	if th.Generation <= 0 {
		return
	}
	resp, code := th.read(t, th.g.Topics[0], &kmsg.StreamsGroupDescribeRequest{Version: th.Version(0, 1), Groups: []string{th.key}})
	if code != 0 {
		return
	}
	g := resp.(*kmsg.StreamsGroupDescribeResponse).Groups[0]
	th.sawEpoch(g.Epoch)
	if i := slices.IndexFunc(g.Members, func(m kmsg.StreamsGroupDescribeResponseGroupMember) bool { return m.MemberID == th.ID }); i >= 0 {
		th.sawEpoch(g.Members[i].MemberEpoch)
	}
}
