package wire

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Member is a consumer's place in a group, and builds the requests that carry it.
type Member struct {
	Group, ID string
	// Instance is the group.instance.id of a static member, or nil.
	Instance *string
	// Generation is the member epoch in the consumer protocol.
	Generation int32
}

// Outsider returns a consumer that commits offsets without being a member of the group.
func Outsider(group string) Member { return Member{Group: group, Generation: -1} }

// Join offers the given protocols, each with the same metadata.
func (m Member) Join(version int16, session, rebalance time.Duration, metadata []byte, protocols ...string) *kmsg.JoinGroupRequest {
	req := &kmsg.JoinGroupRequest{
		Version: version, Group: m.Group, MemberID: m.ID, InstanceID: m.Instance,
		SessionTimeoutMillis: ms(session), RebalanceTimeoutMillis: ms(rebalance), ProtocolType: "consumer",
	}
	for _, name := range protocols {
		req.Protocols = append(req.Protocols, kmsg.JoinGroupRequestProtocol{Name: name, Metadata: metadata})
	}
	return req
}

// Adopt takes the member ID and generation from a response to Join, or the member epoch from one to ConsumerHeartbeat.
// It ignores errors, except that MEMBER_ID_REQUIRED has the ID with which to join again.
func (m *Member) Adopt(resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.JoinGroupResponse:
		switch r.ErrorCode {
		case 0:
			m.ID, m.Generation = r.MemberID, r.Generation
		case kerr.MemberIDRequired.Code:
			m.ID = r.MemberID
		}
	case *kmsg.ConsumerGroupHeartbeatResponse:
		if r.ErrorCode == 0 {
			m.Generation = r.MemberEpoch
		}
	}
}

// Sync asks for the member's assignment. The group's leader adds those of all members with [AddAssignment].
func (m Member) Sync(version int16, protocol string) *kmsg.SyncGroupRequest {
	return &kmsg.SyncGroupRequest{
		Version: version, Group: m.Group, MemberID: m.ID, InstanceID: m.Instance, Generation: m.Generation,
		ProtocolType: new("consumer"), Protocol: &protocol,
	}
}

// AddAssignment adds a member's assignment to a SyncGroup.
func AddAssignment(req *kmsg.SyncGroupRequest, member string, assignment []byte) {
	req.GroupAssignment = append(req.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: member, MemberAssignment: assignment})
}

// Heartbeat renews the member's session.
func (m Member) Heartbeat(version int16) *kmsg.HeartbeatRequest {
	return &kmsg.HeartbeatRequest{Version: version, Group: m.Group, MemberID: m.ID, InstanceID: m.Instance, Generation: m.Generation}
}

// ConsumerHeartbeat returns a heartbeat of the consumer protocol that reports no change.
func (m Member) ConsumerHeartbeat(version int16) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Version: version, Group: m.Group, MemberID: m.ID, InstanceID: m.Instance, MemberEpoch: m.Generation, RebalanceTimeoutMillis: -1,
	}
}

// Leave removes the member from its group.
func (m Member) Leave(version int16) *kmsg.LeaveGroupRequest {
	members := []kmsg.LeaveGroupRequestMember{{MemberID: m.ID, InstanceID: m.Instance}}
	return &kmsg.LeaveGroupRequest{Version: version, Group: m.Group, MemberID: m.ID, Members: members}
}

// NewCommit returns an OffsetCommit without offsets, for [AddCommit].
func (m Member) NewCommit(version int16) *kmsg.OffsetCommitRequest {
	return &kmsg.OffsetCommitRequest{
		Version: version, Group: m.Group, MemberID: m.ID, InstanceID: m.Instance, Generation: m.Generation, RetentionTimeMillis: -1,
	}
}

// Commit commits one offset for partitions of a topic.
func (m Member) Commit(version int16, topic string, offset int64, indexes ...int32) *kmsg.OffsetCommitRequest {
	req := m.NewCommit(version)
	for _, index := range indexes {
		AddCommit(req, topic, index, offset)
	}
	return req
}

// Commit is [Member.Commit] for an [Outsider].
func Commit(version int16, group, topic string, offset int64, indexes ...int32) *kmsg.OffsetCommitRequest {
	return Outsider(group).Commit(version, topic, offset, indexes...)
}

// AddCommit adds a partition's offset to an OffsetCommit.
func AddCommit(req *kmsg.OffsetCommitRequest, topic string, index int32, offset int64) {
	rt := Entry(&req.Topics, kmsg.OffsetCommitRequestTopic{Topic: topic}, func(t kmsg.OffsetCommitRequestTopic) bool { return t.Topic == topic })
	rt.Partitions = append(rt.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: index, Offset: offset, Timestamp: -1, LeaderEpoch: -1})
}

// OffsetFetch reads one committed offset, in a version up to 9.
func OffsetFetch(version int16, group, topic string, index int32, stable bool) *kmsg.OffsetFetchRequest {
	indexes := []int32{index}
	return &kmsg.OffsetFetchRequest{
		Version: version, RequireStable: stable, Group: group, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: indexes}},
		Groups: []kmsg.OffsetFetchRequestGroup{{
			Group: group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, Partitions: indexes}},
		}},
	}
}
