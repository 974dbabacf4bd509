package client

import (
	"bytes"
	"encoding/binary"
	"fmt"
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
type Member struct {
	Env
	Group          string
	InstanceID     string // the group.instance.id of a static member, or "" for a dynamic one
	Topics         []*Topic
	SessionTimeout time.Duration
	Commits        int // the number of commits left
	LeaveOdds      int // after each commit, with probability 1/LeaveOdds, the member leaves or lets its session expire

	conn    *Conn
	self    wire.Member
	highest joined // the highest generation seen
	moved   bool   // the connected broker is not the coordinator any more, so the member must look it up again
	era     era    // the era in which the member sent its JoinGroup; generation numbers are unique only within an era
	owned   []owned
}

// joined is the generation in a JoinGroup response, with the event number of the request.
type joined struct {
	generation int32
	asked      history.Stamp
}

type owned struct {
	topic *Topic
	index int32
	next  int64
}

// Run acts as a member of the group until m.Commits reaches 0, the fault phase ends, or the task stops.
func (m *Member) Run(t *task.T) {
	m.self.Group = m.Group
	if m.InstanceID != "" {
		m.self.Instance = &m.InstanceID
	}
	for !t.Stopping() && m.Commits > 0 && !m.Enough() {
		if m.conn == nil {
			m.conn = m.coordinator(t)
			if m.conn == nil {
				continue
			}
		}
		if err := m.runGeneration(t); err != nil || m.moved {
			m.moved = false
			m.conn.Close()
			m.conn = nil
			m.pause(t)
		}
	}
	if m.conn != nil {
		m.conn.Close()
	}
}

// coordinator finds and connects to the group's coordinator.
func (m *Member) coordinator(t *task.T) *Conn {
	conn := m.dial(t)
	if conn == nil {
		return nil
	}
	resp, _ := conn.Call(t, wire.FindCoordinator(int16(m.Rand.IntN(7)), 0, m.Group), m.deadline(t))
	addr := wire.Coordinator(resp)
	if addr != "" && m.Routes == nil {
		return conn
	}
	conn.Close()
	if addr != "" {
		return m.connect(t, addr)
	}
	m.pause(t)
	return nil
}

// runGeneration joins the group and works until the member must rejoin. After an error the connection is
// unusable.
func (m *Member) runGeneration(t *task.T) error {
	members, err := m.join(t)
	if err != nil || m.self.Generation < 0 {
		return err
	}
	if ok, err := m.sync(t, members); err != nil || !ok {
		return err
	}
	if ok, err := m.load(t); err != nil || !ok {
		return err
	}
	for m.Commits > 0 && !t.Stopping() && !m.Enough() {
		t.Sleep(t.Now().Add(time.Duration(m.Rand.Int64N(int64(m.SessionTimeout) / 4))))
		if m.Rand.IntN(4) > 0 { // sometimes skip the heartbeat, since the commit below must also keep the session alive
			if ok, err := m.heartbeat(t); err != nil || !ok {
				return err
			}
		}
		m.Commits--
		if ok, err := m.commit(t); err != nil || !ok {
			return err
		}
		if m.LeaveOdds > 0 && m.Rand.IntN(m.LeaveOdds) == 0 {
			return m.leave(t)
		}
	}
	return nil
}

func (m *Member) join(t *task.T) ([]kmsg.JoinGroupResponseMember, error) {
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
	resp, err := m.conn.Call(t, req, t.Now().Add(4*m.SessionTimeout+m.RequestTimeout))
	if err != nil {
		return nil, err
	}
	r := resp.(*kmsg.JoinGroupResponse)
	switch r.ErrorCode {
	case 0:
	case kerr.MemberIDRequired.Code:
		m.self.ID = r.MemberID
		return nil, nil
	default:
		m.handleError(t, r.ErrorCode)
		return nil, nil
	}
	m.self.ID = r.MemberID
	m.self.Generation = r.Generation
	m.Rec.Count(checker.Generations, 1)
	if m.self.Generation < m.highest.generation &&
		(m.Rec.coordinates(m.Group, m.conn.addr) || !m.Rec.Excuse(checker.Generations, checker.ReplacedLeader)) {
		m.Rec.unlessGroupLost(m.Group, m.highest.asked, checker.GenerationsIncrease, "member %s joined generation %d after generation %d",
			m.Name, m.self.Generation, m.highest.generation)
	}
	m.highest = joined{m.self.Generation, asked}
	m.Rec.generation(m.Group, m.highest)
	if r.LeaderID == r.MemberID {
		return r.Members, nil
	}
	return nil, nil
}

// handleError handles a group error code. It clears the member id if the coordinator no longer accepts it.
func (m *Member) handleError(t *task.T, code int16) {
	switch kerr.ErrorForCode(code) {
	case kerr.UnknownMemberID, kerr.FencedInstanceID:
		m.self.ID = ""
	case kerr.IllegalGeneration, kerr.RebalanceInProgress:
	case kerr.NotCoordinator, kerr.CoordinatorNotAvailable:
		m.moved = m.Routes != nil
		m.pause(t)
	default:
		m.pause(t)
	}
}

// sync sends SyncGroup and stores the member's assignment. The leader includes the assignments of all members.
func (m *Member) sync(t *task.T, members []kmsg.JoinGroupResponseMember) (bool, error) {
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
	resp, err := m.conn.Call(t, req, t.Now().Add(4*m.SessionTimeout+m.RequestTimeout))
	if err != nil {
		return false, err
	}
	r := resp.(*kmsg.SyncGroupResponse)
	if r.ErrorCode != 0 {
		m.handleError(t, r.ErrorCode)
		return false, nil
	}
	m.owned = nil
	if !m.Rec.checkAssignment(m, r.MemberAssignment) {
		return false, nil
	}
	for b := r.MemberAssignment; len(b) >= 8; b = b[8:] {
		v := binary.BigEndian.Uint64(b)
		if v>>32 >= uint64(len(m.Topics)) {
			m.Rec.Failf(checker.OneOwnerPerPartition, m.Group, "member %s got the assignment %x in generation %d, which no group leader makes",
				m.Name, b, m.self.Generation)
			return false, nil
		}
		o := owned{topic: m.Topics[v>>32], index: int32(uint32(v))}
		m.owned = append(m.owned, o)
		m.Rec.checkOwner(m, o)
	}
	return true, nil
}

// era identifies a period in which a group uses no generation number twice. Numbers can repeat after a power
// loss, which may lose the newest generations, and after the group was empty, since it may then expire and
// begin again at generation 1.
type era struct{ powerLosses, emptied int }

// GroupEmptied notes that a coordinator has removed the last member of a group.
func (r *Recorder) GroupEmptied(group string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.emptied == nil {
		r.emptied = make(map[string]int)
	}
	r.emptied[group]++
}

func (r *Recorder) currentEra(group string) era {
	r.mu.Lock()
	defer r.mu.Unlock()
	return era{r.powerLosses, r.emptied[group]}
}

// generationKey returns a map key for name within m's generation. ok is false if a new era has begun since m
// sent its JoinGroup, so that the generation is ambiguous.
func (r *Recorder) generationKey(m *Member, name string) (key string, ok bool) {
	return fmt.Sprintf("%v/%s/%d/%s", m.era, m.Group, m.self.Generation, name), m.era == era{r.powerLosses, r.emptied[m.Group]}
}

// recordAssignment records the assignment that the group's leader m gives to a member.
func (r *Recorder) recordAssignment(m *Member, memberID string, share []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.assignments == nil {
		r.assignments = make(map[string][]byte)
	}
	if key, ok := r.generationKey(m, memberID); ok {
		r.assignments[key] = share
	}
}

// checkAssignment checks that a member receives exactly the assignment that the group's leader sent for it
// (invariant I25).
func (r *Recorder) checkAssignment(m *Member, share []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	key, ok := r.generationKey(m, m.self.ID)
	r.tally.Count(checker.Generations, 1)
	if !ok {
		r.tally.Excuse(checker.Generations, checker.RestartedGroup)
	}
	want, known := r.assignments[key]
	if !ok || !known || bytes.Equal(want, share) {
		return true
	}
	r.verdict.Failf(checker.OneOwnerPerPartition, m.Group, "the group leader assigned member %s %x in generation %d, but it received %x",
		m.Name, want, m.self.Generation, share)
	return false
}

// checkOwner checks that a partition has at most one owner in each generation (invariant I25).
func (r *Recorder) checkOwner(m *Member, o owned) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.owners == nil {
		r.owners = make(map[string]string)
	}
	key, ok := r.generationKey(m, fmt.Sprintf("%s-%d", o.topic.Name, o.index))
	if !ok {
		return
	}
	// A restarted static member keeps its assignment under a new member id, so compare client names.
	if other, ok := r.owners[key]; ok && other != m.Name {
		r.verdict.Failf(checker.OneOwnerPerPartition, m.Group, "%s-%d is owned by %s and by %s in generation %d",
			o.topic.Name, o.index, other, m.Name, m.self.Generation)
	}
	r.owners[key] = m.Name
}

// generation records a generation that a member received.
func (r *Recorder) generation(group string, g joined) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.joined == nil {
		r.joined = make(map[string]joined)
	}
	r.joined[group] = g // keep the latest, not the largest: an empty group may be removed, which resets its generation
}

// newestGeneration returns the generation most recently received by any member of the group.
func (r *Recorder) newestGeneration(group string) joined {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.joined[group]
}

// load fetches the committed offsets of the member's partitions.
func (m *Member) load(t *task.T) (bool, error) {
	if len(m.owned) == 0 {
		return true, nil
	}
	invoke := int64(m.Rec.Stamp())
	var replacedAt int64
	if m.Rec.ReplacedAt != nil {
		replacedAt = int64(m.Rec.ReplacedAt(m.Group, m.conn.addr))
	}
	req := &kmsg.OffsetFetchRequest{Version: int16(1 + m.Rand.IntN(7)), Group: m.Group}
	for _, o := range m.owned {
		sameTopic := func(rt kmsg.OffsetFetchRequestTopic) bool { return rt.Topic == o.topic.Name }
		rt := wire.Entry(&req.Topics, kmsg.OffsetFetchRequestTopic{Topic: o.topic.Name}, sameTopic)
		rt.Partitions = append(rt.Partitions, o.index)
	}
	resp, err := m.conn.Call(t, req, m.deadline(t))
	if err != nil {
		return false, err
	}
	r := resp.(*kmsg.OffsetFetchResponse)
	if r.ErrorCode != 0 {
		m.handleError(t, r.ErrorCode)
		return false, nil
	}
	ret := int64(m.Rec.Stamp())
	for _, rt := range r.Topics {
		for _, rp := range rt.Partitions {
			if rp.ErrorCode != 0 {
				return false, nil
			}
			for i := range m.owned {
				if o := &m.owned[i]; o.topic.Name == rt.Topic && o.index == rp.Partition {
					o.next = max(rp.Offset, 0)
					m.Rec.Offset(linear.OffsetOp{
						Client: m.ID, Group: m.Group, Topic: rt.Topic, Partition: rp.Partition,
						Invoke: invoke, Return: ret, Offset: rp.Offset, ReplacedAt: replacedAt,
					})
				}
			}
		}
	}
	return true, nil
}

func (m *Member) heartbeat(t *task.T) (bool, error) {
	resp, err := m.conn.Call(t, m.self.Heartbeat(m.Version(3, 4)), m.deadline(t))
	if err != nil {
		return false, err
	}
	if code := resp.(*kmsg.HeartbeatResponse).ErrorCode; code != 0 {
		m.handleError(t, code)
		return false, nil
	}
	return true, nil
}

// commit commits a new, unique offset for one or all of the member's partitions.
func (m *Member) commit(t *task.T) (bool, error) {
	if len(m.owned) == 0 {
		return true, nil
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
			Client: m.ID, Group: m.Group, Topic: o.topic.Name, Partition: o.index,
			Invoke: invoke, Commit: true, Offset: o.next, Unknown: true,
		}
		wire.AddCommit(req, o.topic.Name, o.index, o.next)
	}
	resp, err := m.conn.Call(t, req, m.deadline(t))
	if err != nil {
		for _, op := range ops {
			m.Rec.Offset(op)
		}
		return false, err
	}
	ret := int64(m.Rec.Stamp())
	refused := int16(0)
	for _, op := range ops {
		op.Return = ret
		if code := m.committed(resp.(*kmsg.OffsetCommitResponse), op); code != 0 {
			refused = code
		}
	}
	if refused != 0 {
		m.handleError(t, refused)
		return false, nil
	}
	m.Rec.Count(checker.Generations, 1)
	if newest.generation > m.self.Generation {
		m.Rec.unlessGroupLost(m.Group, newest.asked, checker.OffsetsLinearizable,
			"an offset commit of member %s in generation %d was accepted after generation %d had begun",
			m.Name, m.self.Generation, newest.generation)
	}
	return true, nil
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
func (m *Member) leave(t *task.T) error {
	if m.Rand.IntN(2) == 0 {
		t.Sleep(t.Now().Add(m.SessionTimeout + m.SessionTimeout/2))
		return nil
	}
	_, err := m.conn.Call(t, m.self.Leave(3), m.deadline(t))
	m.self.ID = ""
	return err
}
