package model

import (
	"bytes"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/scenarios/client/wire"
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

// as returns a member's place in the group, with the generation that it claims.
func (g *group) as(m *member, generation int32) wire.Member {
	return wire.Member{Group: g.name, ID: m.id, Instance: m.instance, Generation: generation}
}

func (g *group) joinRequest(m *member) *kmsg.JoinGroupRequest {
	return g.as(m, -1).Join(m.versionFor(0, 5, 9), g.session, 2*g.session, m.subscription, "range")
}

func (m *member) joined() *kmsg.JoinGroupResponse {
	if resp, ok := m.receive().(*kmsg.JoinGroupResponse); ok {
		return resp
	}
	return &kmsg.JoinGroupResponse{ErrorCode: noResponse}
}

func (g *group) syncRequest(m *member, generation int32) *kmsg.SyncGroupRequest {
	req := g.as(m, generation).Sync(m.versionFor(0, 3, 5), "range")
	if m.id == g.leader {
		for _, o := range g.members {
			wire.AddAssignment(req, o.id, o.assignment)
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
	return m.code(g.as(m, generation).Heartbeat(m.versionFor(0, 3, 4)))
}

func (g *group) describe(m *member) kmsg.DescribeGroupsResponseGroup {
	if resp, ok := m.ask(&kmsg.DescribeGroupsRequest{Version: g.Version(0, 5), Groups: []string{g.name}}); ok {
		return resp.Groups[0]
	}
	return kmsg.DescribeGroupsResponseGroup{ErrorCode: noResponse}
}

func (g *group) leaveGroup(m *member) int16 {
	if resp, ok := m.ask(g.as(m, -1).Leave(m.versionFor(0, 3, 5))); ok {
		return resp.ErrorCode
	}
	return noResponse
}

func (g *group) commit(m *member, generation int32) int16 {
	offset := g.Rand.Int64()
	code := m.code(g.as(m, generation).Commit(m.versionFor(2, 7, 9), g.topic, offset, 0))
	if code == 0 {
		g.offset = offset
	}
	return code
}

// fetchOffset checks that OffsetFetch on a live group returns the offset of the last commit that the
// coordinator accepted.
func (g *group) fetchOffset() {
	req := wire.OffsetFetch(g.Version(1, 9), g.name, g.topic, 0, false)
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
