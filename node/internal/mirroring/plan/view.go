package plan

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/mirroring/link"
	"seedlog/node/meta"
	"seedlog/node/mirror"
)

// epochsReliable is the first version of Metadata whose leader epochs stay correct during a reassignment.
const epochsReliable = 9

// View is the source's metadata according to one of its brokers.
type View struct {
	ClusterID string
	Brokers   map[int32]string // each broker's address, by broker ID
	// Topics have their partitions sorted by index, without gaps.
	Topics map[string]*kmsg.MetadataResponseTopic
	// Leaders has a hash for each topic, which changes when another replica may have led one of its partitions.
	Leaders map[string]int64
}

// NewView indexes a response, and keeps references to it.
func NewView(resp *kmsg.MetadataResponse) *View {
	v := &View{Brokers: map[int32]string{}, Topics: map[string]*kmsg.MetadataResponseTopic{}, Leaders: map[string]int64{}}
	if resp.ClusterID != nil {
		v.ClusterID = *resp.ClusterID
	}
	for _, b := range resp.Brokers {
		v.Brokers[b.NodeID] = meta.Endpoint{Host: b.Host, Port: uint16(b.Port)}.Addr()
	}
	for i := range resp.Topics {
		topic := &resp.Topics[i]
		slices.SortFunc(topic.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
		if n := len(topic.Partitions); n == 0 || int(topic.Partitions[n-1].Partition) != n-1 {
			topic.ErrorCode = cmp.Or(topic.ErrorCode, kerr.LeaderNotAvailable.Code)
		}
		if resp.Version < epochsReliable {
			for j := range topic.Partitions {
				topic.Partitions[j].LeaderEpoch = -1
			}
		}
		if topic.Topic != nil {
			v.Topics[*topic.Topic], v.Leaders[*topic.Topic] = topic, hashLeaders(topic.Partitions...)
		}
	}
	return v
}

// hashLeaders combines the leaders and leader epochs of partitions. It leaves out a partition with a single replica,
// whose log stays the same when its broker restarts.
func hashLeaders(partitions ...kmsg.MetadataResponseTopicPartition) (hash int64) {
	const prime = 1_000_003
	for i := range partitions {
		if p := &partitions[i]; len(p.Replicas) != 1 {
			hash = (hash*prime+int64(p.Leader)+1)*prime + int64(p.LeaderEpoch) + 2
		}
	}
	return hash
}

// Exists returns nil if the source's metadata lists the topic without an error, such as a denial of access.
func (v *View) Exists(topic string) *Failure {
	if v.Topics[topic] == nil {
		return Refusal(kerr.UnknownTopicOrPartition.Code)
	}
	return Refusal(v.Topics[topic].ErrorCode)
}

// SameCluster returns nil if the source has the given cluster ID.
func (v *View) SameCluster(id string) *Failure {
	if v.ClusterID != id {
		return Failf(mirror.Recreated, "the source has the cluster ID %.64q instead of %.64q", v.ClusterID, id)
	}
	return nil
}

// Identifies returns nil if the source still has the topic from which the mirror was created, judging by the
// cluster ID and the topic ID. It skips the topic ID if that is unknown, as with Kafka before 2.8.
func (v *View) Identifies(l *link.Link) *Failure {
	if f := cmp.Or(v.SameCluster(l.Get(link.ClusterIDSetting)), v.Exists(l.Name)); f != nil {
		return f
	}
	if id, pinned := v.Topics[l.Name].TopicID, l.Get(link.TopicIDSetting); pinned != "" && id != (meta.UUID{}) && meta.UUIDString(id) != pinned {
		return Failf(mirror.Recreated, "the source's topic has the ID %s instead of %s", meta.UUIDString(id), pinned)
	}
	return nil
}

// Route names a partition of the source and its leader.
type Route struct {
	Topic       string
	TopicID     meta.UUID // zero if the source has none
	Partition   int32
	Addr        string
	LeaderEpoch int32 // -1 if unknown
	Leader      int64 // as View.Leaders, for this partition alone
}

// Route returns the route to a partition. The caller must have checked the topic with [View.Exists].
func (v *View) Route(topic string, partition int32) (Route, *Failure) {
	t := v.Topics[topic]
	if int(partition) >= len(t.Partitions) {
		return Route{}, Failf(mirror.Missing, "the source's topic has only %d partitions", len(t.Partitions))
	}
	p := &t.Partitions[partition]
	if v.Brokers[p.Leader] == "" {
		return Route{}, Failf(mirror.Unreachable, "%s-%d has no leader in the source", topic, partition)
	}
	return Route{topic, t.TopicID, partition, v.Brokers[p.Leader], p.LeaderEpoch, hashLeaders(*p)}, nil
}

// Routes returns the routes to those partitions of the topics that have a leader. The caller must have checked
// each topic with [View.Exists].
func (v *View) Routes(topics []string) (routes []Route) {
	for _, topic := range topics {
		for i := range v.Topics[topic].Partitions {
			if route, f := v.Route(topic, int32(i)); f == nil {
				routes = append(routes, route)
			}
		}
	}
	return routes
}

// Survey holds the View of each broker of the source that has responded, by broker ID.
type Survey map[int32]*View

// Confirms returns nil if v has the topic's current leaders. A broker that is cut off from its cluster keeps
// acting as a leader, with old offsets and settings. Its successor comes from the ISR, so all members of the ISR
// must have responded, and all responses must agree.
func (s Survey) Confirms(v *View, topic string) *Failure {
	want := v.Topics[topic]
	for i := range want.Partitions {
		p := &want.Partitions[i]
		if _, f := v.Route(topic, p.Partition); f != nil {
			return f
		}
		for _, id := range p.ISR {
			if s[id] == nil {
				return Failf(mirror.Unreachable, "broker %d of the source, an in-sync replica of %s-%d, does not respond", id, topic, i)
			}
		}
	}
	sameLeader := func(a, b kmsg.MetadataResponseTopicPartition) bool {
		return a.Leader == b.Leader && a.LeaderEpoch == b.LeaderEpoch
	}
	for _, id := range slices.Sorted(maps.Keys(s)) {
		got := s[id].Topics[topic]
		if s[id].ClusterID != v.ClusterID || got == nil || got.TopicID != want.TopicID || !slices.EqualFunc(got.Partitions, want.Partitions, sameLeader) {
			return Failf(mirror.Unreachable, "the source's brokers disagree about the leaders of %s", topic)
		}
	}
	return nil
}
