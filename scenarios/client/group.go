package client

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/history"
	"seedlog/checker/linear"
	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// Member is a member of a classic consumer group. It joins, heartbeats, fetches its committed offsets and
// commits higher ones. As the group's leader it assigns partitions round-robin. Now and then it leaves and
// rejoins.
//
// Its subscriptions and assignments are not in the format of [Membership], because a coordinator must also pass on bytes
// that it cannot decode.
type Member struct {
	Env
	Group          string
	InstanceID     string // the group.instance.id of a static member, or "" for a dynamic one
	Topics         []*Topic
	SessionTimeout time.Duration
	Commits        int // the number of commits left
	LeaveOdds      int // after each commit, with probability 1/LeaveOdds, the member leaves or lets its session expire

	link    *Link
	self    wire.Member
	highest joined // the highest generation seen
	era     era    // the era in which the member sent its JoinGroup; generation numbers are unique only within an era
	owned   []owned
}

// joined is the generation in a JoinGroup response, with the event number of the request.
type joined struct {
	generation int32
	asked      history.Stamp
}

type owned struct {
	Partition
	next int64
}

// Run acts as a member of the group until m.Commits reaches 0, the fault phase ends, or the task stops.
func (m *Member) Run(t *task.T) {
	m.self.Group = m.Group
	if m.InstanceID != "" {
		m.self.Instance = &m.InstanceID
	}
	m.link = m.NewCoordinatorLink(GroupCoordinator(m.Group))
	defer m.link.Close()
	for m.running(t) {
		if m.link.Open(t) {
			m.runGeneration(t)
		}
		if !m.link.Connected() {
			m.pause(t)
		}
	}
}

func (m *Member) running(t *task.T) bool { return m.Commits > 0 && !t.Stopping() && !m.Enough() }

// runGeneration joins the group and works until the member must rejoin. Each step reports whether the member can go on.
func (m *Member) runGeneration(t *task.T) {
	members, ok := m.join(t)
	if !ok || !m.sync(t, members) || !m.load(t) {
		return
	}
	for m.running(t) {
		t.Sleep(t.Now().Add(time.Duration(m.Rand.Int64N(int64(m.SessionTimeout) / 4))))
		// Sometimes skip the heartbeat, since the commit below must also keep the session alive.
		if !m.OneIn(4) && !m.heartbeat(t) {
			return
		}
		m.Commits--
		if !m.commit(t) {
			return
		}
		if m.OneIn(m.LeaveOdds) {
			m.leave(t)
			return
		}
	}
}

// await sends a request whose response waits for the other members, and returns the response or nil.
func (m *Member) await(t *task.T, req kmsg.Request) kmsg.Response {
	return m.link.callWithin(t, req, 4*m.SessionTimeout+m.RequestTimeout)
}

// join sends JoinGroup. It returns the members of the group if this one is the leader.
func (m *Member) join(t *task.T) (members []kmsg.JoinGroupResponseMember, ok bool) {
	m.self.Generation = -1
	if m.self.ID == "" {
		m.highest = joined{} // an empty group may have been removed, which resets its generation
	}
	req := m.self.Join(m.Version(5, 9), m.SessionTimeout, 0, []byte(m.Name), "turns")
	// Sometimes choose a rebalance timeout below the session timeout. A rebalance can then complete while a silent
	// static member is still in the group but has not rejoined.
	req.RebalanceTimeoutMillis = req.SessionTimeoutMillis/2 + m.Rand.Int32N(3*req.SessionTimeoutMillis/2)

	m.era = m.Rec.currentEra(m.Group)
	asked := m.Rec.Now()
	r, ok := m.await(t, req).(*kmsg.JoinGroupResponse)
	if !ok {
		return nil, false
	}
	m.self.Adopt(r)
	if !m.succeeded(t, r.ErrorCode) {
		return nil, false
	}
	m.Rec.Count(checker.Generations, 1)
	if m.self.Generation < m.highest.generation &&
		(m.Rec.coordinates(m.Group, m.link.Addr) || !m.Rec.Excuse(checker.Generations, checker.ReplacedLeader)) {
		m.Rec.unlessGroupLost(m.Group, m.highest.asked, checker.GenerationsIncrease, "member %s joined generation %d after generation %d",
			m.Name, m.self.Generation, m.highest.generation)
	}
	m.highest = joined{m.self.Generation, asked}
	m.Rec.generation(m.Group, m.highest)
	if r.LeaderID == r.MemberID {
		return r.Members, true
	}
	return nil, true
}

// succeeded reports whether code is 0, and otherwise handles the error. It clears the member id if the coordinator no
// longer accepts it.
func (m *Member) succeeded(t *task.T, code int16) bool {
	switch kerr.ErrorForCode(code) {
	case nil, kerr.MemberIDRequired, kerr.IllegalGeneration, kerr.RebalanceInProgress:
	case kerr.UnknownMemberID, kerr.FencedInstanceID:
		m.self.ID = ""
	case kerr.NotCoordinator, kerr.CoordinatorNotAvailable:
		m.pause(t)
		if m.Routes != nil {
			m.link.Reset()
		}
	default:
		m.pause(t)
	}
	return code == 0
}

// sync sends SyncGroup and stores the member's assignment. The leader includes the assignments of all members.
func (m *Member) sync(t *task.T, members []kmsg.JoinGroupResponseMember) bool {
	req := m.self.Sync(m.Version(3, 5), "turns")
	shares := make([][]byte, len(members))
	n := 0
	for ti, topic := range m.Topics {
		for i := range topic.Partitions {
			if len(members) > 0 {
				shares[n%len(members)] = binary.BigEndian.AppendUint64(shares[n%len(members)], uint64(ti)<<32|uint64(i))
				n++
			}
		}
	}
	for i, o := range members {
		m.Rec.recordAssignment(m, o.MemberID, shares[i])
		wire.AddAssignment(req, o.MemberID, shares[i])
	}
	r, ok := m.await(t, req).(*kmsg.SyncGroupResponse)
	if !ok || !m.succeeded(t, r.ErrorCode) {
		return false
	}
	m.owned = nil
	if !m.Rec.checkAssignment(m, r.MemberAssignment) {
		return false
	}
	for b := r.MemberAssignment; len(b) >= 8; b = b[8:] {
		v := binary.BigEndian.Uint64(b)
		if v>>32 >= uint64(len(m.Topics)) {
			m.Rec.Failf(checker.OneOwnerPerPartition, m.Group, "member %s got the assignment %x in generation %d, which no group leader makes",
				m.Name, b, m.self.Generation)
			return false
		}
		o := owned{Topic: m.Topics[v>>32], Index: int32(uint32(v))}
		m.owned = append(m.owned, o)
		m.Rec.checkOwner(m, o.Partition)
	}
	return true
}

// load fetches the committed offsets of the member's partitions.
func (m *Member) load(t *task.T) bool {
	if len(m.owned) == 0 {
		return true
	}
	invoke := int64(m.Rec.Stamp())
	var replacedAt int64
	if m.Rec.ReplacedAt != nil {
		replacedAt = int64(m.Rec.ReplacedAt(m.Group, m.link.Addr))
	}
	req := &kmsg.OffsetFetchRequest{Version: int16(1 + m.Rand.IntN(7)), Group: m.Group}
	for _, o := range m.owned {
		sameTopic := func(rt kmsg.OffsetFetchRequestTopic) bool { return rt.Topic == o.Topic.Name }
		rt := wire.Entry(&req.Topics, kmsg.OffsetFetchRequestTopic{Topic: o.Topic.Name}, sameTopic)
		rt.Partitions = append(rt.Partitions, o.Index)
	}
	r, ok := m.link.Ask(t, req)
	if !ok || !m.succeeded(t, r.ErrorCode) {
		return false
	}
	ret := int64(m.Rec.Stamp())
	for _, rt := range r.Topics {
		for _, rp := range rt.Partitions {
			if rp.ErrorCode != 0 {
				return false
			}
			for i := range m.owned {
				if o := &m.owned[i]; o.Topic.Name == rt.Topic && o.Index == rp.Partition {
					o.next = max(rp.Offset, 0)
					m.Rec.Offset(linear.OffsetOp{
						Client: m.ID, Group: m.Group, Topic: rt.Topic, Partition: rp.Partition,
						Invoke: invoke, Return: ret, Offset: rp.Offset, ReplacedAt: replacedAt,
					})
				}
			}
		}
	}
	return true
}

func (m *Member) heartbeat(t *task.T) bool {
	r, ok := m.link.Ask(t, m.self.Heartbeat(m.Version(3, 4)))
	return ok && m.succeeded(t, r.ErrorCode)
}

// commit commits a new, unique offset for one or all of the member's partitions.
func (m *Member) commit(t *task.T) bool {
	if len(m.owned) == 0 {
		return true
	}
	moving := m.owned
	if m.Rand.IntN(2) == 0 {
		i := m.Rand.IntN(len(m.owned))
		moving = m.owned[i : i+1]
	}
	newest := m.Rec.newestGeneration(m.Group)
	req := m.self.NewCommit(m.Version(7, 9))
	invoke := int64(m.Rec.Stamp())
	ops := make([]linear.OffsetOp, len(moving))
	for i := range moving {
		o := &moving[i]
		o.next += int64(1 + m.Rand.IntN(9))
		ops[i] = linear.OffsetOp{
			Client: m.ID, Group: m.Group, Topic: o.Topic.Name, Partition: o.Index,
			Invoke: invoke, Commit: true, Offset: o.next, Unknown: true,
		}
		wire.AddCommit(req, o.Topic.Name, o.Index, o.next)
	}
	resp, ok := m.link.Ask(t, req)
	if !ok {
		for _, op := range ops {
			m.Rec.Offset(op)
		}
		return false
	}
	ret := int64(m.Rec.Stamp())
	refused := int16(0)
	for _, op := range ops {
		op.Return = ret
		if code := m.committed(resp, op); code != 0 {
			refused = code
		}
	}
	if !m.succeeded(t, refused) {
		return false
	}
	m.Rec.Count(checker.Generations, 1)
	if newest.generation > m.self.Generation {
		m.Rec.unlessGroupLost(m.Group, newest.asked, checker.OffsetsLinearizable,
			"an offset commit of member %s in generation %d was accepted after generation %d had begun",
			m.Name, m.self.Generation, newest.generation)
	}
	return true
}

// committed records the outcome of one partition's commit, and returns its error code.
func (m *Member) committed(resp *kmsg.OffsetCommitResponse, op linear.OffsetOp) int16 {
	for _, rt := range resp.Topics {
		for _, p := range rt.Partitions {
			if rt.Topic != op.Topic || p.Partition != op.Partition {
				continue
			}
			switch kerr.ErrorForCode(p.ErrorCode) {
			case kerr.IllegalGeneration, kerr.UnknownMemberID, kerr.RebalanceInProgress, kerr.FencedInstanceID, kerr.CoordinatorLoadInProgress:
				// These errors mean that nothing was written. NOT_COORDINATOR is not among them, because a coordinator can
				// return that error after it has written the commit.
			default:
				op.Unknown = p.ErrorCode != 0
				m.Rec.Offset(op)
			}
			return p.ErrorCode
		}
	}
	m.Rec.Failf(checker.TimelyResponses, m.Group, "the OffsetCommit response to member %s lacks %s-%d", m.Name, op.Topic, op.Partition)
	return 0
}

// leave sends LeaveGroup, or stays silent until the session expires.
func (m *Member) leave(t *task.T) {
	if m.Rand.IntN(2) == 0 {
		t.Sleep(t.Now().Add(m.SessionTimeout + m.SessionTimeout/2))
		return
	}
	m.link.Call(t, m.self.Leave(3))
	m.self.ID = ""
}
