package client

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/scenarios/client/wire"
)

// Membership is a consumer's state in its group, with the steps of the classic protocol and of KIP-848. It builds
// requests and reads successful responses. Its user sends the requests, and reacts to the errors.
//
// The argument "known" of its methods holds the partitions of the group's topics.
type Membership struct {
	wire.Member
	// Assigned is the last assignment that the member has received. Owned is what the application works on.
	Assigned, Owned []Partition
}

// Subscription returns the metadata for a JoinGroup. From version 1 it has the owned partitions, and from version 2 the generation.
func (m *Membership) Subscription(version int16, topics ...string) []byte {
	sub := kmsg.ConsumerMemberMetadata{Version: version, Topics: topics, Generation: m.Generation}
	for _, e := range Singly(m.Owned) {
		sub.OwnedPartitions = append(sub.OwnedPartitions, kmsg.ConsumerMemberMetadataOwnedPartition{Topic: e.Topic.Name, Partitions: e.Indexes})
	}
	return sub.AppendTo(nil)
}

// Assign adds a round-robin assignment to the SyncGroup of a group's leader. Other members have been sent no
// subscriptions, and add nothing. Assign withholds a partition that its former owner has not revoked yet (KIP-429),
// and reports whether it has done so. err says that a subscription cannot be decoded.
func Assign(sync *kmsg.SyncGroupRequest, members []kmsg.JoinGroupResponseMember, known []Partition, list Listing) (withheld bool, err error) {
	subs := make([]kmsg.ConsumerMemberMetadata, len(members))
	subscribers := map[string][]int{}
	owners := map[Partition]int{}
	for i, member := range members {
		if b := member.ProtocolMetadata; len(b) > 0 && subs[i].ReadFrom(b) != nil {
			err = fmt.Errorf("cannot decode the subscription %x", b)
		}
		for _, topic := range subs[i].Topics {
			subscribers[topic] = append(subscribers[topic], i)
		}
		for _, topic := range subs[i].OwnedPartitions {
			for _, p := range Resolve(known, topic.Topic, [16]byte{}, topic.Partitions) {
				owners[p] = i
			}
		}
	}

	shares := make([][]Partition, len(members))
	for n, p := range known {
		candidates := subscribers[p.Topic.Name]
		if len(candidates) == 0 {
			continue
		}
		to := candidates[n%len(candidates)]
		if owner, owned := owners[p]; owned && owner != to {
			withheld = true
			continue
		}
		shares[to] = append(shares[to], p)
	}

	for i, member := range members {
		share := kmsg.ConsumerMemberAssignment{Version: subs[i].Version}
		for _, e := range list(shares[i]) {
			share.Topics = append(share.Topics, kmsg.ConsumerMemberAssignmentTopic{Topic: e.Topic.Name, Partitions: e.Indexes})
		}
		wire.AddAssignment(sync, member.MemberID, share.AppendTo(nil))
	}
	return withheld, err
}

// ReadAssignment sets m.Assigned from the bytes in a SyncGroup response.
func (m *Membership) ReadAssignment(b []byte, known []Partition) error {
	m.Assigned = nil
	var share kmsg.ConsumerMemberAssignment
	if share.ReadFrom(b) != nil {
		return fmt.Errorf("cannot decode the assignment %x", b)
	}
	for _, topic := range share.Topics {
		m.Assigned = append(m.Assigned, Resolve(known, topic.Topic, [16]byte{}, topic.Partitions)...)
	}
	return nil
}

// ReportOwned adds the owned partitions to a heartbeat.
func (m *Membership) ReportOwned(req *kmsg.ConsumerGroupHeartbeatRequest, list Listing) {
	req.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{} // null would mean that nothing has changed
	for _, e := range list(m.Owned) {
		req.Topics = append(req.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: e.Topic.ID, Partitions: e.Indexes})
	}
}

// ReadHeartbeat takes the member epoch from a response, and the assignment if there is one. It reports whether there is.
func (m *Membership) ReadHeartbeat(resp *kmsg.ConsumerGroupHeartbeatResponse, known []Partition) (assigned bool) {
	m.Adopt(resp)
	if resp.Assignment == nil {
		return false
	}
	m.Assigned = nil
	for _, topic := range resp.Assignment.Topics {
		m.Assigned = append(m.Assigned, Resolve(known, "", topic.TopicID, topic.Partitions)...)
	}
	return true
}
