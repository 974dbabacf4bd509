package groupclient

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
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
			_, code = m.send(t, m.self().Heartbeat(4))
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
		m.send(t, m.self().Leave(5))
	}
}

// rebalance sends one JoinGroup and one SyncGroup, and reports whether the member must rejoin.
func (m *member) rebalance(t *task.T) (again bool, code int16) {
	clear(m.leases) // stop assuming that the member owns its partitions: its JoinGroup can succeed even after the group removed it
	sub := kmsg.ConsumerMemberMetadata{Version: 3, Topics: m.topics, Generation: m.epoch}
	for _, p := range m.owned {
		sub.OwnedPartitions = append(sub.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: p.Topic.Name, Partitions: []int32{p.Index}})
	}
	resp, code := m.send(t, m.self().Join(9, m.g.Session, m.g.Session, sub.AppendTo(nil), m.protocols...))
	joined, _ := resp.(*kmsg.JoinGroupResponse)
	if code == kerr.MemberIDRequired.Code {
		m.id = joined.MemberID
		return m.rebalance(t)
	}
	if code != 0 {
		return true, code
	}
	if !slices.Contains(m.protocols, *joined.Protocol) {
		m.Rec.Failf(checker.OneOwnerPerPartition, m.key, "member %s must use the protocol %s, which it has not offered", joined.MemberID, *joined.Protocol)
	}
	if !m.inDoubt {
		m.sawEpoch(joined.Generation)
	}
	m.id, m.epoch = joined.MemberID, joined.Generation
	sync := m.self().Sync(m.Version(3, 5), *joined.Protocol)
	again = m.assign(sync, joined.Members)
	if m.rarely("slow-member", 5) {
		m.sleep(t, m.g.Session/2)
	}
	resp, code = m.send(t, sync)
	if code != 0 {
		return true, code
	}
	var a kmsg.ConsumerMemberAssignment
	m.decode(&a, resp.(*kmsg.SyncGroupResponse).MemberAssignment)
	var assigned []partition
	for _, topic := range a.Topics {
		assigned = append(assigned, m.g.resolve(topic.Topic, [16]byte{}, topic.Partitions)...)
	}
	m.take(assigned)
	revokes := len(m.owned) > len(assigned)
	m.keepOnly(assigned)
	return again || revokes || joined.SkipAssignment, 0
}

func (m *member) decode(into interface{ ReadFrom([]byte) error }, b []byte) {
	if err := into.ReadFrom(b); err != nil && len(b) > 0 {
		m.Rec.Failf(checker.TimelyResponses, m.key, "member %s cannot decode the %T %x", m.id, into, b)
	}
}

// assign is the leader's round-robin assignor. It withholds partitions that another member still owns.
func (m *member) assign(sync *kmsg.SyncGroupRequest, members []kmsg.JoinGroupResponseMember) (withheld bool) {
	subscribers := map[string][]int{}
	owners := map[partition]int{}
	for i, other := range members {
		var sub kmsg.ConsumerMemberMetadata
		m.decode(&sub, other.ProtocolMetadata)
		for _, topic := range sub.Topics {
			subscribers[topic] = append(subscribers[topic], i)
		}
		for _, topic := range sub.OwnedPartitions {
			for _, p := range m.g.resolve(topic.Topic, [16]byte{}, topic.Partitions) {
				owners[p] = i
			}
		}
	}
	shares := slices.Repeat([]kmsg.ConsumerMemberAssignment{{Version: 3}}, len(members))
	for n, p := range m.g.partitions() {
		candidates := subscribers[p.Topic.Name]
		if len(candidates) == 0 {
			continue
		}
		to := candidates[n%len(candidates)]
		if owner, owned := owners[p]; owned && owner != to {
			withheld = true
			continue
		}
		shares[to].Topics = append(shares[to].Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: p.Topic.Name, Partitions: []int32{p.Index}})
	}
	for i, other := range members {
		wire.AddAssignment(sync, other.MemberID, shares[i].AppendTo(nil))
	}
	return withheld
}
