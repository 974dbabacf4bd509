package groupclient

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
)

// runConsumer runs one member with the KIP-848 protocol.
func (m *member) runConsumer(t *task.T) {
	byRegex := m.OneIn(3)
	slowness := 1 << m.Rand.IntN(5)
	full := true
	resubscribeOdds := 2 << m.Rand.IntN(6)
	assignor := []*string{nil, new("uniform"), new("range")}[m.Rand.IntN(3)]
	for alive := true; alive; alive = m.step(t) {
		if revoking := len(m.Owned) > len(m.Assigned); m.commit(t) == unknown || (revoking && m.OneIn(2)) {
			m.audit(t)
		}
		if m.Enough() || m.OneIn(slowness) {
			m.keepOnly(m.Assigned)
		}
		if m.Instance == nil && m.rarely("resubscribe", resubscribeOdds) {
			m.resubscribe()
			full = true
		}
		req := m.heartbeat(full || m.inDoubt, byRegex)
		req.ServerAssignor = assignor
		resp, code := m.send(t, req)
		switch code {
		case 0:
		case unknown:
			m.audit(t)
			continue
		default:
			// UNSUPPORTED_VERSION comes from a broker that has not read the new group.version yet.
			m.expect(code, kerr.UnsupportedVersion, kerr.FencedMemberEpoch, kerr.UnreleasedInstanceID, kerr.GroupIDNotFound)
			m.audit(t)
			return
		}
		r := resp.(*kmsg.ConsumerGroupHeartbeatResponse)
		m.sawEpoch(r.MemberEpoch)
		full = false
		if m.ReadHeartbeat(r, m.g.partitions()) {
			m.take()
			m.fetchOffsets(t)
		}
	}
	if m.OneIn(5) {
		return // exit without leaving the group
	}
	req := m.heartbeat(false, false)
	req.MemberEpoch = -1
	if m.Instance != nil && m.OneIn(2) {
		req.MemberEpoch = -2
	}
	m.send(t, req)
}

// fetchOffsets reads the group's offsets as a member, sometimes with an earlier epoch. Package promise checks the response.
func (m *member) fetchOffsets(t *task.T) {
	m.call(t, &kmsg.OffsetFetchRequest{
		Version: m.Version(9, 10),
		Groups:  []kmsg.OffsetFetchRequestGroup{{Group: m.key, MemberID: &m.ID, MemberEpoch: m.Generation - m.Rand.Int32N(4)/3}},
	})
}

func (m *member) heartbeat(full, byRegex bool) *kmsg.ConsumerGroupHeartbeatRequest {
	req := m.ConsumerHeartbeat(m.Version(0, 1))
	if full {
		req.Version = 1
		req.RebalanceTimeoutMillis = int32(2 * m.g.Session.Milliseconds())
		req.SubscribedTopicNames = append([]string{}, m.topics...)
		req.SubscribedTopicRegex = new("")
		if byRegex {
			req.SubscribedTopicNames = []string{}
			req.SubscribedTopicRegex = new(strings.Join(m.topics, "|"))
		}
	} else if m.OneIn(3) {
		return req
	}
	m.ReportOwned(req, client.ByTopic)
	return req
}

// audit sends ConsumerGroupDescribe to check that the coordinator, which may be a new one, knows the member's
// latest epoch and the partitions that the member still owns.
func (m *member) audit(t *task.T) {
	for m.Generation > 0 && m.running(t) {
		resp, code := m.read(t, m.g.Topics[0], &kmsg.ConsumerGroupDescribeRequest{Version: m.Version(0, 1), Groups: []string{m.key}})
		if code == unknown {
			m.inDoubt = true
			m.sleep(t, m.g.Session/10)
			continue
		}
		if code == 0 {
			g := resp.(*kmsg.ConsumerGroupDescribeResponse).Groups[0]
			m.sawEpoch(g.Epoch)
			for _, other := range g.Members {
				if other.MemberID == m.ID {
					m.sawEpoch(other.MemberEpoch)
					m.sawAssignment(other.Assignment)
				}
			}
		}
		return
	}
}

// expect reports a violation unless code is one of the allowed errors. UNKNOWN_MEMBER_ID and
// FENCED_INSTANCE_ID are always allowed, because any member may be removed or replaced.
func (m *member) expect(code int16, allowed ...*kerr.Error) {
	for _, e := range append(allowed, kerr.UnknownMemberID, kerr.FencedInstanceID) {
		if code == e.Code {
			return
		}
	}
	m.Rec.Failf(checker.TimelyResponses, m.key, "member %s got the unexpected error %v", m.ID, kerr.ErrorForCode(code))
}
