package libclient

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// Member is a consumer in a group. All members subscribe to the topics of the same Partitions.
type Member struct {
	*Client
	Group      string
	Partitions []Partition
	Session    time.Duration
	// ConsumerProtocol selects the protocol of KIP-848 instead of the classic one.
	ConsumerProtocol bool

	id string
	// generation is the member epoch in the consumer protocol.
	generation int32
	// target is the last assignment, which arrived on the connection joinedOn. The application works on owned.
	target, owned []Partition
	joinedOn      *client.Conn
	// known is set if the coordinator has answered the last heartbeat, and so knows the subscription and owned.
	known bool
}

func (m *Member) self() wire.Member {
	return wire.Member{Group: m.Group, ID: m.id, Generation: m.generation}
}

func (m *Member) topics() (names []string) {
	for _, p := range m.Partitions {
		if p.Index == 0 {
			names = append(names, p.Topic.Name)
		}
	}
	return names
}

// assign adds partitions of the topic with the given name or ID to m.target.
func (m *Member) assign(name string, id [16]byte, indexes []int32) {
	i := slices.IndexFunc(m.Partitions, func(p Partition) bool { return p.Topic.Name == name || p.Topic.ID == id })
	for _, index := range indexes {
		m.target = append(m.target, Partition{Topic: m.Partitions[i].Topic, Index: index})
	}
}

// Join makes one attempt to join the group, and returns the assignment. The application must have stopped working on
// its former partitions.
func (m *Member) Join(t *task.T) (assigned []Partition, ok bool) {
	if m.ConsumerProtocol {
		m.known = m.known && slices.Equal(m.owned, m.target)
		m.owned = m.target
		ok = m.Heartbeat(t) && m.known
	} else {
		ok = m.joinClassic(t)
	}
	m.joinedOn = m.answered
	return m.target, ok
}

func (m *Member) joinClassic(t *task.T) bool {
	subscription := kmsg.ConsumerMemberMetadata{Topics: m.topics()}
	resp, r := m.send(t, m.self().Join(0, m.Session, m.Session, subscription.AppendTo(nil), "roundrobin"))
	joined, _ := resp.(*kmsg.JoinGroupResponse)
	if r == rejoin && m.code == kerr.MemberIDRequired.Code {
		m.id = joined.MemberID
	}
	if r != succeed {
		return false
	}
	m.id = joined.MemberID
	m.generation = joined.Generation
	sync := m.self().Sync(0, *joined.Protocol)
	for i, member := range joined.Members {
		var share kmsg.ConsumerMemberAssignment
		for k := i; k < len(m.Partitions); k += len(joined.Members) {
			p := m.Partitions[k]
			sameTopic := func(x kmsg.ConsumerMemberAssignmentTopic) bool { return x.Topic == p.Topic.Name }
			topic := wire.Entry(&share.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: p.Topic.Name}, sameTopic)
			topic.Partitions = append(topic.Partitions, p.Index)
		}
		wire.AddAssignment(sync, member.MemberID, share.AppendTo(nil))
	}
	resp, r = m.send(t, sync)
	if r != succeed {
		return false
	}
	var own kmsg.ConsumerMemberAssignment
	if own.ReadFrom(resp.(*kmsg.SyncGroupResponse).MemberAssignment) != nil {
		m.die(kmsg.SyncGroup, kerr.CorruptMessage.Code)
	}
	m.target = nil
	for _, topic := range own.Topics {
		m.assign(topic.Topic, [16]byte{}, topic.Partitions)
	}
	return m.Alive()
}

func (m *Member) send(t *task.T, req kmsg.Request) (kmsg.Response, reaction) {
	resp, r := m.try(t, client.GroupCoordinator(m.Group), req)
	if m.code == kerr.UnknownMemberID.Code {
		m.id = ""
	}
	return resp, r
}

// Heartbeat sends a heartbeat, and returns false if the member must call Join again or has failed.
func (m *Member) Heartbeat(t *task.T) bool {
	if !m.ConsumerProtocol {
		_, r := m.send(t, m.self().Heartbeat(0))
		return r != rejoin && r != fatal
	}
	m.id = m.Name
	req := &kmsg.ConsumerGroupHeartbeatRequest{Group: m.Group, MemberID: m.id, MemberEpoch: m.generation, RebalanceTimeoutMillis: -1}
	if !m.known {
		req.RebalanceTimeoutMillis = int32(m.Session.Milliseconds())
		req.SubscribedTopicNames = m.topics()
		req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		for _, p := range m.owned {
			req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: p.Topic.ID, Partitions: []int32{p.Index}})
		}
	}
	resp, r := m.send(t, req)
	m.known = r == succeed
	if r == rejoin {
		m.generation = 0
		m.target = nil
	} else if beat, _ := resp.(*kmsg.ConsumerGroupHeartbeatResponse); m.known {
		m.generation = beat.MemberEpoch
		if beat.Assignment != nil {
			m.target = nil
			for _, topic := range beat.Assignment.Topics {
				m.assign("", topic.TopicID, topic.Partitions)
			}
		}
	}
	return r != rejoin && r != fatal && slices.Equal(m.owned, m.target)
}

// Resume returns the committed position in a partition that Join has just assigned.
func (m *Member) Resume(t *task.T, p Partition) (at *Cursor, ok bool) {
	at, ok = m.Committed(t, m.Group, p)
	if ok && m.answered == m.joinedOn {
		m.History.ops[len(m.History.ops)-1].Generation = m.generation // Committed has just recorded this operation
	}
	return at, ok
}

// Commit commits the cursor's offset for the member's group, and reports whether the commit succeeded.
func (m *Member) Commit(t *task.T, at *Cursor) bool {
	op := m.begin(contract.Op{Kind: contract.Commit, Group: m.Group, Partition: at.String(), Offset: at.Offset, Generation: max(0, m.generation)})
	req := m.self().Commit(0, at.Topic.Name, at.Offset, at.Index)
	req.Topics[0].Partitions[0].LeaderEpoch = at.epoch
	_, r := m.call(t, client.GroupCoordinator(m.Group), req)
	return m.endCommit(op, r == succeed)
}

// CommitOffset commits a position for a consumer that assigns its partitions itself.
func (c *Client) CommitOffset(t *task.T, group string, at *Cursor) bool {
	return (&Member{Client: c, Group: group, generation: -1}).Commit(t, at)
}

func (c *Client) endCommit(op *contract.Op, ok bool) bool {
	if ok {
		c.committedOn = c.answered
		c.committedAt = op.Call
	}
	return c.end(op, ok)
}

// Committed returns a group's committed position, with offset -1 if the group has none. A Client that also
// commits offsets must use one group for all commits and reads, because it remembers the time of its last
// commit but not the group.
func (c *Client) Committed(t *task.T, group string, p Partition) (at *Cursor, ok bool) {
	op := contract.Op{Kind: contract.Committed, Call: c.History.Now(), Group: group, Partition: p.String(), Current: c.FaultsOver}
	resp, r := c.call(t, client.GroupCoordinator(group), wire.OffsetFetch(0, group, p.Topic.Name, p.Index, true))
	if r != succeed {
		return nil, false
	}
	if c.answered == c.committedOn {
		op.Current = true
		op.Call = c.committedAt
	}
	found := resp.(*kmsg.OffsetFetchResponse).Groups[0].Topics[0].Partitions[0]
	op.Offset = found.Offset
	c.record(op)
	return &Cursor{Partition: p, Offset: found.Offset, epoch: found.LeaderEpoch, consumed: found.LeaderEpoch >= 0, validatedIn: -1}, true
}
