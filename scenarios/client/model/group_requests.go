package model

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
)

func (g *group) findCoordinator() bool {
	conn := g.dialAny()
	defer conn.close()
	g.coordinator = conn.findCoordinator(g.name)
	return g.coordinator != ""
}

// versionFor returns a random request version between oldest and newest. For a static member, the lower bound
// is the static argument: the first version that carries the group instance ID.
func (m *member) versionFor(oldest, static, newest int16) int16 {
	if m.instance != nil {
		oldest = static
	}
	return m.Version(oldest, newest)
}

func (g *group) joinRequest(m *member) *kmsg.JoinGroupRequest {
	session := int32(g.session.Milliseconds())
	return &kmsg.JoinGroupRequest{
		Version: m.versionFor(0, 5, 9), Group: g.name, MemberID: m.id, InstanceID: m.instance,
		SessionTimeoutMillis: session, RebalanceTimeoutMillis: 2 * session,
		ProtocolType: "consumer", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: m.subscription}},
	}
}

func (m *member) joined() *kmsg.JoinGroupResponse {
	if resp, ok := m.receive().(*kmsg.JoinGroupResponse); ok {
		return resp
	}
	return &kmsg.JoinGroupResponse{ErrorCode: noResponse}
}

func (g *group) syncRequest(m *member, generation int32) *kmsg.SyncGroupRequest {
	req := &kmsg.SyncGroupRequest{
		Version: m.versionFor(0, 3, 5), Group: g.name, Generation: generation, MemberID: m.id, InstanceID: m.instance,
		ProtocolType: kmsg.StringPtr("consumer"), Protocol: kmsg.StringPtr("range"),
	}
	if m.id == g.leader {
		for _, o := range g.members {
			req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: o.id, MemberAssignment: o.assignment})
		}
	}
	return req
}

func (g *group) synced(m *member) int16 {
	resp, ok := m.receive().(*kmsg.SyncGroupResponse)
	if !ok {
		return noResponse
	}
	valid := resp.ErrorCode != 0 || bytes.Equal(resp.MemberAssignment, m.assignment)
	g.must(valid, checker.OneOwnerPerPartition, "a member is assigned %q instead of %q", resp.MemberAssignment, m.assignment)
	return resp.ErrorCode
}

func (g *group) syncAgain(m *member, generation int32) int16 {
	m.send(g.syncRequest(m, generation))
	return g.synced(m)
}

func (g *group) heartbeat(m *member, generation int32) int16 {
	req := &kmsg.HeartbeatRequest{Version: m.versionFor(0, 3, 4), Group: g.name, Generation: generation, MemberID: m.id, InstanceID: m.instance}
	if resp, ok := m.ask(req); ok {
		return resp.ErrorCode
	}
	return noResponse
}

func (g *group) describe(m *member) kmsg.DescribeGroupsResponseGroup {
	if resp, ok := m.ask(&kmsg.DescribeGroupsRequest{Version: g.Version(0, 5), Groups: []string{g.name}}); ok {
		return resp.Groups[0]
	}
	return kmsg.DescribeGroupsResponseGroup{ErrorCode: noResponse}
}

func (g *group) leaveGroup(m *member) int16 {
	req := &kmsg.LeaveGroupRequest{
		Version: m.versionFor(0, 3, 5), Group: g.name, MemberID: m.id,
		Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id, InstanceID: m.instance}},
	}
	if resp, ok := m.ask(req); ok {
		return resp.ErrorCode
	}
	return noResponse
}

func (g *group) commit(m *member, generation int32) int16 {
	req := kmsg.NewPtrOffsetCommitRequest()
	offset := g.Rand.Int64()
	req.Version = m.versionFor(2, 7, 9)
	req.Group = g.name
	req.Generation = generation
	req.MemberID = m.id
	req.InstanceID = m.instance
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: g.topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}}}}
	resp, ok := m.ask(req)
	if !ok {
		return noResponse
	}
	code := resp.Topics[0].Partitions[0].ErrorCode
	if code == 0 {
		g.offset = offset
	}
	return code
}

// fetchOffset checks that OffsetFetch on a live group returns the offset of the last commit that the
// coordinator accepted.
func (g *group) fetchOffset() {
	req := &kmsg.OffsetFetchRequest{
		Version: g.Version(1, 9), Group: g.name, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: g.topic, Partitions: []int32{0}}},
		Groups: []kmsg.OffsetFetchRequestGroup{{
			Group: g.name, MemberEpoch: -1,
			Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: g.topic, Partitions: []int32{0}}},
		}},
	}
	resp, ok := g.members[0].ask(req)
	code := noResponse
	offset := int64(0)
	switch {
	case !ok || resp.ErrorCode != 0:
	case req.Version < 8:
		code = resp.Topics[0].Partitions[0].ErrorCode
		offset = resp.Topics[0].Partitions[0].Offset
	case resp.Groups[0].ErrorCode == 0:
		p := resp.Groups[0].Topics[0].Partitions[0]
		code = p.ErrorCode
		offset = p.Offset
	}
	g.must(code != 0 || offset == g.offset, checker.OffsetsLinearizable, "the committed offset is %d instead of %d", offset, g.offset)
}
