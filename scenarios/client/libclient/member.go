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
	client.Membership
	Partitions []Partition
	Session    time.Duration
	// ConsumerProtocol selects the protocol of KIP-848 instead of the classic one.
	ConsumerProtocol bool

	// joinedOn is the connection on which the last assignment arrived.
	joinedOn *client.Conn
	// known is set if the coordinator has answered the last heartbeat, and so knows the subscription and the owned partitions.
	known bool
}

func (m *Member) topics() (names []string) {
	for _, p := range m.Partitions {
		if p.Index == 0 {
			names = append(names, p.Topic.Name)
		}
	}
	return names
}

// Join makes one attempt to join the group, and returns the assignment. The application must have stopped working on
// its former partitions.
func (m *Member) Join(t *task.T) (assigned []Partition, ok bool) {
	if m.ConsumerProtocol {
		m.known = m.known && slices.Equal(m.Owned, m.Assigned)
		m.Owned = m.Assigned
		ok = m.Heartbeat(t) && m.known
	} else {
		ok = m.joinClassic(t)
	}
	m.joinedOn = m.answered
	return m.Assigned, ok
}

func (m *Member) joinClassic(t *task.T) bool {
	resp, r := m.send(t, m.Member.Join(0, m.Session, m.Session, m.Subscription(0, m.topics()...), "roundrobin"))
	m.Adopt(resp)
	if r != succeed {
		return false
	}
	joined := resp.(*kmsg.JoinGroupResponse)
	sync := m.Sync(0, *joined.Protocol)
	if _, err := client.Assign(sync, joined.Members, m.Partitions, client.ByTopic); err != nil {
		m.die(kmsg.JoinGroup, kerr.CorruptMessage.Code)
	}
	resp, r = m.send(t, sync)
	if r != succeed {
		return false
	}
	if m.ReadAssignment(resp.(*kmsg.SyncGroupResponse).MemberAssignment, m.Partitions) != nil {
		m.die(kmsg.SyncGroup, kerr.CorruptMessage.Code)
	}
	return m.Alive()
}

func (m *Member) send(t *task.T, req kmsg.Request) (kmsg.Response, reaction) {
	resp, r := m.try(t, client.GroupCoordinator(m.Group), req)
	if m.code == kerr.UnknownMemberID.Code {
		m.ID = ""
	}
	return resp, r
}

// Heartbeat sends a heartbeat, and returns false if the member must call Join again or has failed.
func (m *Member) Heartbeat(t *task.T) bool {
	if !m.ConsumerProtocol {
		_, r := m.send(t, m.Member.Heartbeat(0))
		return r != rejoin && r != fatal
	}
	m.ID = m.Name
	req := m.ConsumerHeartbeat(0)
	if !m.known {
		req.RebalanceTimeoutMillis = int32(m.Session.Milliseconds())
		req.SubscribedTopicNames = m.topics()
		m.ReportOwned(req, client.Singly)
	}
	resp, r := m.send(t, req)
	m.known = r == succeed
	if r == rejoin {
		m.Generation = 0
		m.Assigned = nil
	} else if m.known {
		m.ReadHeartbeat(resp.(*kmsg.ConsumerGroupHeartbeatResponse), m.Partitions)
	}
	return r != rejoin && r != fatal && slices.Equal(m.Owned, m.Assigned)
}

// Resume returns the committed position in a partition that Join has just assigned.
func (m *Member) Resume(t *task.T, p Partition) (at *Cursor, ok bool) {
	at, ok = m.Committed(t, m.Group, p)
	if ok && m.answered == m.joinedOn {
		m.History.ops[len(m.History.ops)-1].Generation = m.Generation // Committed has just recorded this operation
	}
	return at, ok
}

// Commit commits the cursor's offset for the member's group, and reports whether the commit succeeded.
func (m *Member) Commit(t *task.T, at *Cursor) bool {
	op := m.begin(contract.Op{Kind: contract.Commit, Group: m.Group, Partition: at.String(), Offset: at.Offset, Generation: max(0, m.Generation)})
	req := m.Member.Commit(0, at.Topic.Name, at.Offset, at.Index)
	req.Topics[0].Partitions[0].LeaderEpoch = at.epoch
	_, r := m.call(t, client.GroupCoordinator(m.Group), req)
	return m.endCommit(op, r == succeed)
}

// CommitOffset commits a position for a consumer that assigns its partitions itself.
func (c *Client) CommitOffset(t *task.T, group string, at *Cursor) bool {
	return (&Member{Client: c, Group: group, Generation: -1}).Commit(t, at)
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
