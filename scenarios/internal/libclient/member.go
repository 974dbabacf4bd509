package libclient

import (
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/contract"
	"seedlog/clock/task"
)

// Member is a consumer in a classic group. All members subscribe to the same Partitions.
type Member struct {
	*Client
	Group      string
	Partitions []Partition
	Session    time.Duration

	id         string
	generation int32
}

// Join makes one attempt to join the group, and returns the assignment.
func (m *Member) Join(t *task.T) (assigned []Partition, ok bool) {
	subscription, ms := kmsg.ConsumerMemberMetadata{}, int32(m.Session.Milliseconds())
	for _, p := range m.Partitions {
		if p.Index == 0 {
			subscription.Topics = append(subscription.Topics, p.Topic.Name)
		}
	}
	resp, r := m.send(t, &kmsg.JoinGroupRequest{
		Group: m.Group, MemberID: m.id, SessionTimeoutMillis: ms, RebalanceTimeoutMillis: ms, ProtocolType: "consumer",
		Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "roundrobin", Metadata: subscription.AppendTo(nil)}},
	})
	joined, _ := resp.(*kmsg.JoinGroupResponse)
	if r == rejoin && m.code == kerr.MemberIDRequired.Code {
		m.id = joined.MemberID
	}
	if r != succeed {
		return nil, false
	}
	m.generation = joined.Generation
	sync := &kmsg.SyncGroupRequest{Group: m.Group, MemberID: m.id, Generation: m.generation, ProtocolType: joined.ProtocolType, Protocol: joined.Protocol}
	for i, member := range joined.Members {
		var indexes []byte
		for k := i; k < len(m.Partitions); k += len(joined.Members) {
			indexes = append(indexes, byte(k))
		}
		sync.GroupAssignment = append(sync.GroupAssignment, kmsg.SyncGroupRequestGroupAssignment{MemberID: member.MemberID, MemberAssignment: indexes})
	}
	if resp, r = m.send(t, sync); r != succeed {
		return nil, false
	}
	for _, k := range resp.(*kmsg.SyncGroupResponse).MemberAssignment {
		assigned = append(assigned, m.Partitions[k])
	}
	return assigned, true
}

func (m *Member) send(t *task.T, req kmsg.Request) (kmsg.Response, reaction) {
	resp, r := m.try(t, m.groupCoordinator(m.Group), req)
	if m.code == kerr.UnknownMemberID.Code {
		m.id = ""
	}
	return resp, r
}

// Heartbeat sends a heartbeat, and returns false if the member must rejoin or has failed.
func (m *Member) Heartbeat(t *task.T) bool {
	_, r := m.send(t, &kmsg.HeartbeatRequest{Group: m.Group, MemberID: m.id, Generation: m.generation})
	return r != rejoin && r != fatal
}

// Commit commits the cursor's offset for the member's group, and reports whether the commit succeeded.
func (m *Member) Commit(t *task.T, at *Cursor) bool {
	op := m.begin(contract.Op{Kind: contract.Commit, Group: m.Group, Partition: at.String(), Offset: at.Offset})
	_, r := m.call(t, m.groupCoordinator(m.Group), &kmsg.OffsetCommitRequest{
		Group: m.Group, MemberID: m.id, Generation: m.generation,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: at.Topic.Name, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Partition: at.Index, Offset: at.Offset, LeaderEpoch: at.epoch}},
		}},
	})
	return m.endCommit(op, r == succeed)
}

// CommitOffset commits a position for a consumer that assigns its partitions itself.
func (c *Client) CommitOffset(t *task.T, group string, at *Cursor) bool {
	return (&Member{Client: c, Group: group, generation: -1}).Commit(t, at)
}

func (c *Client) endCommit(op *contract.Op, ok bool) bool {
	if ok {
		c.committedOn, c.committedAt = c.answered, op.Call
	}
	return c.end(op, ok)
}

// Committed returns a group's committed position, with offset -1 if the group has none. A Client that also
// commits offsets must use one group for all commits and reads, because it remembers the time of its last
// commit but not the group.
func (c *Client) Committed(t *task.T, group string, p Partition) (at *Cursor, ok bool) {
	op := contract.Op{Kind: contract.Committed, Call: c.History.Now(), Group: group, Partition: p.String(), Current: c.Settled}
	resp, r := c.call(t, c.groupCoordinator(group), &kmsg.OffsetFetchRequest{RequireStable: true, Groups: []kmsg.OffsetFetchRequestGroup{{
		Group: group, MemberEpoch: -1, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: p.Topic.Name, Partitions: []int32{p.Index}}},
	}}})
	if r != succeed {
		return nil, false
	}
	if c.answered == c.committedOn {
		op.Current, op.Call = true, c.committedAt
	}
	found := resp.(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions[0]
	op.Offset = found.Offset
	c.record(op)
	return &Cursor{Partition: p, Offset: found.Offset, epoch: found.LeaderEpoch, consumed: found.LeaderEpoch >= 0, validatedIn: -1}, true
}
