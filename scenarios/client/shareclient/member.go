package shareclient

import (
	"slices"
	"time"

	"seedlog/checker/queue"
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// Reaction is what a member does when it has a poison record.
type Reaction string

// The reactions to a poison record. The last two affect all records that the member has, from any broker.
const (
	ReleaseRecord Reaction = "release"
	ReleasePoll   Reaction = "release-poll"
	Die           Reaction = "die"
)

// Member consumes the group's partitions. It accepts most records, and releases, rejects, renews or abandons others.
type Member struct {
	client.Env
	Group *Group
	// With probability 1/TroubleOdds, a record is not accepted at once. A record with offset%PoisonOdds == 1 is
	// a poison record, and is never accepted.
	TroubleOdds, PoisonOdds int
	OnPoison                Reaction
	// Think is the longest pause between two rounds. In a round, the member sends one request to each leader.
	Think time.Duration

	coordinator *client.Link
	epoch       int32
	heartbeatAt clock.Instant
	sessions    []*session
	draining    bool
}

// Run consumes until the faults end. Half of the members then leave without closing their sessions.
func (m *Member) Run(t *task.T) {
	m.open()
	defer m.close(t)
	for rounds := 0; rounds < 400 && !m.Enough() && !t.Stopping(); rounds++ {
		m.heartbeat(t)
		m.round(t)
		t.Sleep(t.Now().Add(1 + time.Duration(m.Rand.Int64N(int64(m.Think)))))
	}
}

func (m *Member) oneIn(n int) bool { return !m.draining && m.Rand.IntN(n) == 0 }

func (m *Member) sometimes(operation string, n int) bool {
	return m.Repertoire.Has(operation) && m.oneIn(n)
}

func (m *Member) open() { m.coordinator = m.NewCoordinatorLink(client.GroupCoordinator(m.Group.ID)) }

func (m *Member) close(t *task.T) {
	for _, s := range m.sessions {
		if s.epoch > 0 && !m.oneIn(2) {
			s.acknowledge(t, true)
		}
		s.close()
	}
	m.coordinator.Close()
	m.CloseRoutes()
}

// round sends one request to each leader, and reports whether records have arrived.
func (m *Member) round(t *task.T) (delivered bool) {
	for _, s := range m.sessions {
		s.wanted = nil
	}
	for _, p := range m.Group.Partitions {
		if addr, _ := m.Find(t, p.Topic, p.Index); addr != "" && p.assigned && !m.oneIn(16) {
			s := m.sessionAt(addr)
			s.wanted = append(s.wanted, p)
		}
	}
	for _, s := range m.sessions {
		switch {
		case len(s.wanted)+len(s.partitions)+len(s.held) == 0:
		case s.epoch > 0 && m.sometimes("acknowledge-alone", 6):
			s.acknowledge(t, m.oneIn(6))
		case m.sometimes("close-session", 50):
			s.close()
			s.reset()
		case m.sometimes("drop-session", 50):
			s.reset()
		default:
			delivered = s.fetch(t) || delivered
		}
	}
	m.reactToPoison()
	return delivered
}

func (m *Member) isPoison(h held) bool { return !h.gap && h.first%int64(m.PoisonOdds) == 1 }

// reactToPoison treats the records of all sessions as one poll, as the Java client does.
func (m *Member) reactToPoison() {
	if !slices.ContainsFunc(m.sessions, func(s *session) bool { return slices.ContainsFunc(s.held, m.isPoison) }) {
		return
	}
	for _, s := range m.sessions {
		switch m.OnPoison {
		case ReleasePoll:
			for i := range s.held {
				s.held[i].failed = true
			}
		case Die:
			s.close()
			s.reset()
		}
	}
}

func (m *Member) sessionAt(addr string) *session {
	return *wire.Entry(&m.sessions, &session{Member: m, link: m.NewLink(addr)}, func(s *session) bool { return s.link.Addr == addr })
}

// decide chooses how to acknowledge the record h. ok is false if the record is not to be acknowledged
// yet.
func (m *Member) decide(h held, renewal bool) (kind queue.Kind, ok bool) {
	switch {
	case h.failed || m.isPoison(h):
		return queue.Release, true
	case !m.oneIn(m.TroubleOdds):
		return queue.Accept, true
	}
	kind = []queue.Kind{queue.Release, queue.Release, queue.Reject, queue.Renew, queue.Renew}[m.Rand.IntN(5)]
	return kind, kind != queue.Renew || renewal
}
