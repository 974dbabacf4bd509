package consumer

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

// State is the group's state as Kafka names it.
func (g *Group) State() string {
	switch {
	case g.Size() == 0:
		return "Empty"
	case g.Epoch() > g.targetEpoch.AssignmentEpoch:
		return "Assigning"
	}
	for _, m := range g.currents { //order: any match gives the same result
		if m.state != stable || m.epoch != g.targetEpoch.AssignmentEpoch {
			return "Reconciling"
		}
	}
	return "Stable"
}

// Describe answers ConsumerGroupDescribe.
func (g *Group) Describe(env Env) kmsg.ConsumerGroupDescribeResponseGroup {
	d := kmsg.NewConsumerGroupDescribeResponseGroup()
	d.Group, d.State, d.AssignorName = g.id, g.State(), g.preferredAssignor(env.Settings)
	d.Epoch, d.AssignmentEpoch = g.Epoch(), g.targetEpoch.AssignmentEpoch
	for _, id := range g.MemberIDs() {
		m := g.members[id]
		dm := kmsg.ConsumerGroupDescribeResponseGroupMember{
			MemberID: id, InstanceID: m.InstanceID, RackID: m.RackID, MemberEpoch: g.currents[id].epoch,
			ClientID: m.ClientID, ClientHost: m.ClientHost,
			SubscribedTopics: m.SubscribedTopicNames, SubscribedTopicRegex: m.SubscribedTopicRegex,
			Assignment: describe(env.Image, g.currents[id].held()), TargetAssignment: describe(env.Image, g.targets[id]),
		}
		if !m.IsClassic() {
			dm.MemberType = 1
		}
		d.Members = append(d.Members, dm)
	}
	return d
}

func describe(image *meta.Image, ps partitions) (a kmsg.Assignment) {
	for _, t := range ps.byTopic() {
		if topic := image.TopicByID(t.TopicID); topic != nil {
			a.TopicPartitions = append(a.TopicPartitions, kmsg.AssignmentTopicPartition{TopicID: t.TopicID, Topic: topic.Name, Partitions: t.Partitions})
		}
	}
	return a
}

// CheckFetch fences an OffsetFetch of a member.
func (g *Group) CheckFetch(id string, epoch int32) int16 {
	switch m := g.members[id]; {
	case m == nil:
		return kerr.UnknownMemberID.Code
	case epoch == g.currents[id].epoch:
		return 0
	case m.IsClassic():
		return kerr.IllegalGeneration.Code
	}
	return kerr.StaleMemberEpoch.Code
}

// CheckCommit fences an offset commit. An older epoch is accepted for partitions that the member
// has held without a break since then (KIP-1251).
func (g *Group) CheckCommit(image *meta.Image, req *kmsg.OffsetCommitRequest) int16 {
	sub, m := g.members[req.MemberID], g.currents[req.MemberID]
	code := g.CheckFetch(req.MemberID, req.Generation)
	switch {
	case req.Generation < 0 && g.Size() == 0:
		return 0
	case sub != nil && !sub.IsClassic() && req.Version < 9:
		return kerr.UnsupportedVersion.Code
	case sub == nil || req.Generation >= m.epoch:
		return code
	}
	held := m.held()
	for _, t := range req.Topics {
		topic := image.Topic(t.Topic)
		if topic == nil {
			return code
		}
		for _, p := range t.Partitions {
			if since, ok := held[partition{topic.ID, p.Partition}]; !ok || req.Generation < since {
				return code
			}
		}
	}
	return 0
}
