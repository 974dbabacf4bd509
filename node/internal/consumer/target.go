package consumer

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"seedlog/node/config"
	"seedlog/node/internal/assignor"
	"seedlog/node/meta"
)

// refresh raises the group epoch if the subscriptions have changed or the subscribed topics have.
func (c *Change) refresh(changed bool) {
	if !changed && c.checked == c.env.Image.Offset+1 {
		return
	}
	changed = c.resolveRegexes() || changed
	if hash := c.metadataHash(); changed || hash != c.epoch.MetadataHash {
		c.put(typeEpoch, "", &epochValue{c.Epoch() + 1, hash})
		c.put(typePartitionMetadata, "", nil)
	}
	if len(c.done) == 0 { // otherwise the log may still refuse the records
		c.checked = c.env.Image.Offset + 1
	}
}

// subscribedTopics lists those that exist, by name.
func (c *Change) subscribedTopics() (topics []*meta.Topic) {
	for _, name := range sortedKeys(c.topics) {
		if t := c.env.Image.Topic(name); t != nil {
			topics = append(topics, t)
		}
	}
	return topics
}

// metadataHash covers all that the assignors know of topics. Kafka uses another function, so a
// group that moves between Kafka and Seedlog gets one new epoch.
func (c *Change) metadataHash() int64 {
	var b []byte
	for _, t := range c.subscribedTopics() {
		b = binary.BigEndian.AppendUint32(append(b, t.ID[:]...), uint32(len(t.Partitions)))
	}
	if b == nil {
		return 0
	}
	sum := sha256.Sum256(b)
	return int64(binary.BigEndian.Uint64(sum[:]))
}

// preferredAssignor is the configured assignor that most members ask for; the first wins a tie.
func (g *Group) preferredAssignor(settings config.ConsumerGroups) (best string) {
	for _, name := range config.SplitList(settings.Assignors) {
		if best == "" || g.assignors[name] > g.assignors[best] {
			best = name
		}
	}
	return best
}

// assignmentDue reports whether the target is out of date and old enough to be replaced (KIP-1263).
func (c *Change) assignmentDue() bool {
	age := c.env.NowMs - c.AssignedAtMs() // negative after the clock was set back
	return c.targetEpoch.AssignmentEpoch < c.Epoch() && (len(c.targets) == 0 || age < 0 || age >= int64(c.env.Settings.AssignmentIntervalMs))
}

// assign computes the target assignment for the group epoch.
func (c *Change) assign() {
	topics := c.subscribedTopics()
	sizes, byName, byID := make([]int32, len(topics)), map[string]int{}, map[meta.UUID]int{}
	for i, t := range topics {
		sizes[i], byName[t.Name], byID[t.ID] = int32(len(t.Partitions)), i, i
	}
	ids := c.assignmentOrder()
	members := make([]assignor.Member, len(ids))
	for i, id := range ids {
		m, sub := &members[i], c.members[id]
		for _, name := range sortedSet(slices.Concat(sub.SubscribedTopicNames, c.resolved[sub.regex()])) {
			if t, ok := byName[name]; ok {
				m.Topics = append(m.Topics, t)
			}
		}
		for _, p := range c.targets[id].sorted() {
			if t, ok := byID[p.topic]; ok {
				m.Previous = append(m.Previous, assignor.Partition{Topic: t, Index: p.index})
			}
		}
	}
	run := assignor.Uniform
	if c.Assignor = c.preferredAssignor(c.env.Settings); c.Assignor == "range" {
		run = assignor.Range
	}
	for i, share := range run(sizes, members) {
		target := partitions{}
		for _, p := range share {
			target[partition{topics[p.Topic].ID, p.Index}] = 0
		}
		c.putTarget(ids[i], target)
	}
	c.put(typeTargetEpoch, "", &targetEpochValue{c.Epoch(), c.env.NowMs})
}

// assignmentOrder puts static members first, by instance id, so that a restart keeps their ranges.
func (g *Group) assignmentOrder() []string {
	ids := g.MemberIDs()
	slices.SortStableFunc(ids, func(a, b string) int {
		switch x, y := g.members[a].InstanceID, g.members[b].InstanceID; {
		case x != nil && y != nil:
			return cmp.Compare(*x, *y)
		case x != nil:
			return -1
		case y != nil:
			return 1
		}
		return 0
	})
	return ids
}
