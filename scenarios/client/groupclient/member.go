package groupclient

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/groups"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
)

// member is one instance of a consumer, from its first join until it leaves, dies or is fenced. Its Generation is 0
// before it has joined.
type member struct {
	*link
	client.Membership
	g      *Group
	topics []string
	leases map[partition]*groups.Lease
	// inDoubt is set after a request with an unknown outcome. Such a request lists what the member owned when it
	// was sent. If it arrives late, the coordinator concludes that the member has released any partitions that it
	// received since. The history therefore does not record the member as the owner of those partitions.
	inDoubt bool
	// protocols lists the assignors that a classic member offers. All of them assign alike.
	protocols []string
	// steps is how many more heartbeats the member lives for.
	steps int
	born  int64 // the event number at which the member started
}

// RunMember runs one consumer that restarts repeatedly. Each restart picks one of the group protocols that g
// allows.
func (g *Group) RunMember(t *task.T, e *client.Env) {
	l := groupLink(e, g.History.Group)
	defer l.Close()
	m := &member{link: l, Group: l.key, g: g}
	g.members = append(g.members, m)
	m.resubscribe()
	if m.OneIn(3) {
		m.Instance = &e.Name
	}
	maxSteps := 4 << m.Rand.IntN(5)
	for life := 0; m.running(t); life++ {
		if !m.connect(t) {
			continue
		}
		m.ID = ""
		m.leases = map[partition]*groups.Lease{}
		m.inDoubt = false
		m.steps = 1 + m.Rand.IntN(maxSteps)
		m.born = int64(m.Rec.Stamp())
		switch {
		case m.Rand.IntN(100) < g.ClassicPercent:
			m.runClassic(t)
		case g.streams:
			m.ID = fmt.Sprintf("%s-%d", e.Name, life)
			m.runThread(t)
		default:
			m.ID = fmt.Sprintf("%s-%d", e.Name, life)
			m.runConsumer(t)
		}
		m.Generation = 0
		m.Owned = nil
		m.Assigned = nil
		m.sleep(t, 4*g.Interval)
	}
}

func (m *member) running(t *task.T) bool { return !m.g.finished && !t.Stopping() }

// step waits for the next heartbeat, and reports whether the member should continue.
func (m *member) step(t *task.T) bool {
	m.sleep(t, m.g.Interval)
	if m.rarely("pause", 100) { // a pause that may outlast the session
		m.sleep(t, 2*m.g.Session)
	}
	m.steps--
	// A member normally ends, and is restarted, when m.steps runs out. Once the faults have ended it keeps running
	// instead, unless the coordinator may have lost data during the member's lifetime.
	return m.running(t) && (m.steps >= 0 || (m.Enough() && !m.Rec.LossesOfGroup(m.key).Between(m.born, int64(m.Rec.Now()))))
}

// rarely is like Sometimes, but always returns false once the faults have ended.
func (m *member) rarely(operation string, n int) bool {
	return !m.Enough() && m.Sometimes(operation, n)
}

func (m *member) resubscribe() {
	m.topics = nil
	for _, topic := range m.g.Topics {
		if m.g.streams || !m.OneIn(5) {
			m.topics = append(m.topics, topic.Name)
		}
	}
}

func (m *member) send(t *task.T, req kmsg.Request) (kmsg.Response, int16) {
	resp, code := m.call(t, req)
	m.inDoubt = m.inDoubt || code == unknown
	return resp, code
}

// take starts to consume the assigned partitions.
func (m *member) take() {
	for _, p := range m.Assigned {
		if !slices.Contains(m.Owned, p) {
			m.Owned = append(m.Owned, p)
		}
		if m.leases[p] == nil && !m.inDoubt {
			m.leases[p] = &groups.Lease{Partition: p.String(), Member: m.ID, From: int64(m.Rec.Stamp())}
			m.g.History.Leases = append(m.g.History.Leases, m.leases[p])
		}
	}
}

// keepOnly stops consuming the owned partitions that are not in the given list.
func (m *member) keepOnly(assigned []partition) {
	m.Owned = slices.DeleteFunc(m.Owned, func(p partition) bool {
		if slices.Contains(assigned, p) {
			return false
		}
		delete(m.leases, p)
		return true
	})
}

// commit commits an offset for each owned partition. Success proves that the member was still in the group.
func (m *member) commit(t *task.T) int16 {
	if len(m.Owned) == 0 {
		return 0
	}
	sent := int64(m.Rec.Stamp())
	_, code := m.send(t, commitRequest(m.Member, m.Version(9, 10), sent, m.Owned...))
	for _, p := range m.Owned {
		if lease := m.leases[p]; lease != nil && code == 0 {
			m.observe(false, func() { lease.Until = sent })
		}
	}
	return code
}

// sawEpoch records a member epoch that the coordinator reported, for a later check that it is not below
// m.Generation.
func (m *member) sawEpoch(later int32) {
	read := groups.EpochRead{Member: m.ID, Told: m.Generation, Later: later}
	m.observe(later < m.Generation, func() { m.g.History.Epochs = append(m.g.History.Epochs, read) })
}

// sawAssignment records what the coordinator believes the member to hold.
func (m *member) sawAssignment(a kmsg.Assignment) {
	read := groups.AssignmentRead{Member: m.ID}
	for _, topic := range a.TopicPartitions {
		for _, p := range client.Resolve(m.g.partitions(), topic.Topic, topic.TopicID, topic.Partitions) {
			read.Described = append(read.Described, p.String())
		}
	}
	for _, p := range m.Owned {
		if m.leases[p] != nil {
			read.Owned = append(read.Owned, p.String())
		}
	}
	m.observe(false, func() { m.g.History.Assignments = append(m.g.History.Assignments, read) })
}

func (m *member) observe(regressed bool, add func()) {
	m.g.observations = append(m.g.observations, observation{m.born, int64(m.Rec.Stamp()), add, regressed})
}
