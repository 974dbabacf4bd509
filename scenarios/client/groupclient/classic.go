package groupclient

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
)

// runClassic runs one member with the classic protocol, eager or cooperative.
func (m *member) runClassic(t *task.T) {
	cooperative := m.OneIn(2)
	rejoin := true
	partitions := 0
	// Every member offers each protocol that the group can choose. As in Kafka, a coordinator loads only the chosen one.
	m.protocols = [][]string{{"roundrobin", "range"}, {"range", "roundrobin"}, {"range", "roundrobin", "sticky"}}[m.Rand.IntN(3)]
	for alive := true; alive; alive = m.step(t) {
		m.commit(t)
		var code int16
		if n := len(m.g.partitions()); rejoin || n != partitions {
			if !cooperative {
				m.keepOnly(nil)
			}
			partitions = n
			rejoin, code = m.rebalance(t)
		} else {
			_, code = m.send(t, m.Heartbeat(4))
		}
		switch code {
		case 0, unknown:
		case kerr.RebalanceInProgress.Code:
			rejoin = true
		case kerr.IllegalGeneration.Code:
			m.keepOnly(nil)
			rejoin = true
		default:
			m.expect(code)
			return
		}
	}
	if !m.OneIn(3) {
		m.send(t, m.Leave(5))
	}
}

// rebalance sends one JoinGroup and one SyncGroup, and reports whether the member must rejoin.
func (m *member) rebalance(t *task.T) (again bool, code int16) {
	clear(m.leases) // stop assuming that the member owns its partitions: its JoinGroup can succeed even after the group removed it
	resp, code := m.send(t, m.Join(9, m.g.Session, m.g.Session, m.Subscription(3, m.topics...), m.protocols...))
	if code == kerr.MemberIDRequired.Code {
		m.Adopt(resp)
		return m.rebalance(t)
	}
	if code != 0 {
		return true, code
	}
	joined := resp.(*kmsg.JoinGroupResponse)
	if !slices.Contains(m.protocols, *joined.Protocol) {
		m.Rec.Failf(checker.OneOwnerPerPartition, m.key, "member %s must use the protocol %s, which it has not offered", joined.MemberID, *joined.Protocol)
	}
	if !m.inDoubt {
		m.sawEpoch(joined.Generation)
	}
	m.Adopt(joined)

	sync := m.Sync(m.Version(3, 5), *joined.Protocol)
	withheld, err := client.Assign(sync, joined.Members, m.g.partitions(), client.Singly)
	if err != nil {
		m.Rec.Failf(checker.TimelyResponses, m.key, "member %s %v", m.ID, err)
	}
	if m.rarely("slow-member", 5) {
		m.sleep(t, m.g.Session/2)
	}
	resp, code = m.send(t, sync)
	if code != 0 {
		return true, code
	}
	share := resp.(*kmsg.SyncGroupResponse).MemberAssignment
	if err := m.ReadAssignment(share, m.g.partitions()); err != nil && len(share) > 0 {
		m.Rec.Failf(checker.TimelyResponses, m.key, "member %s %v", m.ID, err)
	}

	m.take()
	revokes := len(m.Owned) > len(m.Assigned)
	m.keepOnly(m.Assigned)
	return withheld || revokes || joined.SkipAssignment, 0
}
