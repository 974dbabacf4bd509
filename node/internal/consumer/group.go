// Package consumer is the state machine of one consumer group of the KIP-848 protocol. Package
// node/group hosts it and adds timers, offsets and the conversion from and to classic groups.
//
// Three epochs follow each other:
//
//	group epoch       rises when members, subscriptions or subscribed topics change
//	assignment epoch  the group epoch for which the target assignment was computed
//	member epoch      the assignment epoch that a member has caught up with
//
// A member catches up in two steps. First it revokes what the target takes from it. Then it receives
// each new partition as soon as no other member holds it. So a partition never has two owners.
//
// A [Group] is a function of the last record of each key, in any order of keys, so it loads from
// any compacted log. Decisions are made on a [Change], which yields records.
package consumer

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Member states, in Kafka's numbers.
const (
	stable     = 0
	unrevoked  = 1 // it must confirm that it gave partitions up
	unreleased = 2 // it waits for partitions that others hold
)

// current is a member's progress towards its target. Its sets are never changed in place.
type current struct {
	epoch, previous    int32
	state              int8
	assigned, revoking partitions
}

// Group is one consumer group.
type Group struct {
	id      string
	records map[Key][]byte
	bytes   int64

	// The decoded records.
	epoch       epochValue
	targetEpoch targetEpochValue
	members     map[string]*Subscription
	targets     map[string]partitions
	currents    map[string]current
	resolved    map[string][]string // regular expression to sorted topic names

	// Indexes. They count, because a partly loaded compacted log can show two holders.
	holders   counts[partition]
	topics    counts[string] // subscribed by name or matched by an expression
	regexes   counts[string]
	assignors counts[string]
	protocols counts[string] // of classic members
	classic   int
	instances map[string][]string

	// checked is one past the metadata offset at which the group was last found up to date, or 0.
	checked int64
	// viewers are by regular expression. No record holds them.
	viewers map[string]viewer
}

type counts[K comparable] map[K]int

func (c counts[K]) add(by int, keys ...K) {
	for _, k := range keys {
		if c[k] += by; c[k] == 0 {
			delete(c, k)
		}
	}
}

// New returns a group without records.
func New(id string) *Group {
	return &Group{
		id: id, records: map[Key][]byte{}, members: map[string]*Subscription{}, targets: map[string]partitions{},
		currents: map[string]current{}, resolved: map[string][]string{}, holders: counts[partition]{},
		topics: counts[string]{}, regexes: counts[string]{}, assignors: counts[string]{}, protocols: counts[string]{},
		instances: map[string][]string{}, viewers: map[string]viewer{},
	}
}

// Replay applies one record; a nil value is a tombstone. It is the only way a group changes.
func (g *Group) Replay(k Key, value []byte) error {
	value = bytes.Clone(value)
	parsed, err := ParseValue(k, value)
	if err != nil {
		return err
	}
	exists := value != nil
	g.index(k, -1)
	store(g.records, k, value, exists)
	switch v := parsed.(type) {
	case *epochValue:
		g.epoch = *v
	case *targetEpochValue:
		g.targetEpoch = *v
	case *Subscription:
		v.SubscribedTopicNames = sortedSet(v.SubscribedTopicNames)
		store(g.members, k.Name, v, exists)
	case *targetValue:
		store(g.targets, k.Name, partitionsOf(v.TopicPartitions, 0), exists)
	case *currentValue:
		since := max(v.MemberEpoch, 0)
		assigned, revoking := partitionsOf(v.AssignedPartitions, since), partitionsOf(v.PartitionsPendingRevocation, since)
		store(g.currents, k.Name, current{v.MemberEpoch, v.PreviousMemberEpoch, v.State, assigned, revoking}, exists)
	case *regexValue:
		store(g.resolved, k.Name, sortedSet(v.Topics), exists)
	}
	g.index(k, 1)
	return nil
}

func store[K comparable, V any](m map[K]V, k K, v V, exists bool) {
	if exists {
		m[k] = v
	} else {
		delete(m, k)
	}
}

// Estimates of memory in bytes: of a record beside its content, and of an entry in a set.
const (
	recordBytes = 640
	entryBytes  = 48
)

// index adds the record of a key to the indexes (by 1) or removes it from them (by -1).
func (g *Group) index(k Key, by int) {
	value, ok := g.records[k]
	if !ok {
		return
	}
	entries := 0
	switch k.Type {
	case typeMember:
		m := g.members[k.Name]
		g.indexMember(k.Name, m, by)
		entries = len(m.SubscribedTopicNames) + 2*len(m.classicProtocols())
	case typeTarget:
		entries = len(g.targets[k.Name])
	case typeCurrent:
		held := g.currents[k.Name].held()
		for p := range held { //order: each count is independent
			g.holders.add(by, p)
		}
		entries = 2 * len(held)
	case typeRegex:
		g.topics.add(by, g.resolved[k.Name]...)
		entries = len(g.resolved[k.Name])
	}
	g.bytes += int64(by * (recordBytes + len(k.Name) + 2*len(value) + entries*entryBytes))
}

func (g *Group) indexMember(id string, m *Subscription, by int) {
	g.topics.add(by, m.SubscribedTopicNames...)
	if m.regex() != "" {
		g.regexes.add(by, m.regex())
	}
	if m.ServerAssignor != nil {
		g.assignors.add(by, *m.ServerAssignor)
	}
	if m.IsClassic() {
		g.classic += by
	}
	for _, p := range m.classicProtocols() {
		g.protocols.add(by, p.Name)
	}
	if m.InstanceID != nil {
		ids := slices.DeleteFunc(g.instances[*m.InstanceID], func(other string) bool { return other == id })
		if by > 0 {
			ids = append(ids, id)
		}
		store(g.instances, *m.InstanceID, ids, len(ids) > 0)
	}
}

// held is what the member may still be consuming.
func (c current) held() partitions { return c.assigned.with(c.revoking) }

// IsClassic reports whether the member uses the classic protocol.
func (m *Subscription) IsClassic() bool { return m.ClassicMemberMetadata != nil }

func (m *Subscription) classicProtocols() []Protocol {
	if !m.IsClassic() {
		return nil
	}
	return m.ClassicMemberMetadata.SupportedProtocols
}

func (m *Subscription) regex() string {
	if m.SubscribedTopicRegex == nil {
		return ""
	}
	return *m.SubscribedTopicRegex
}

// Exists reports whether the group has any record.
func (g *Group) Exists() bool { return len(g.records) > 0 }

// Bytes estimates the group's memory.
func (g *Group) Bytes() int64 { return g.bytes }

// Size is the number of members.
func (g *Group) Size() int { return len(g.members) }

// Epoch is the group epoch.
func (g *Group) Epoch() int32 { return g.epoch.Epoch }

// MemberIDs lists the members in order.
func (g *Group) MemberIDs() []string { return sortedKeys(g.members) }

// Member returns a member, which must not be changed, or nil.
func (g *Group) Member(id string) *Subscription { return g.members[id] }

// Revoking reports whether the group waits for the member to give partitions up.
func (g *Group) Revoking(id string) bool { return g.currents[id].state == unrevoked }

// Subscribes reports whether any member subscribes to the topic.
func (g *Group) Subscribes(topic string) bool { return g.topics[topic] > 0 }

// AssignedAtMs is when the target assignment was computed. For an empty group that is when its
// last member left.
func (g *Group) AssignedAtMs() int64 { return g.targetEpoch.AssignmentTimestamp }

// holderOf is the id of the member with an instance id, or "".
func (g *Group) holderOf(instance *string) string {
	if instance == nil || len(g.instances[*instance]) == 0 {
		return ""
	}
	return g.instances[*instance][0]
}

// Tombstones deletes all records of the group, in the order that Kafka's loader requires.
func (g *Group) Tombstones() (records []Record) {
	for _, k := range g.keys() {
		records = append(records, Record{Key: k})
	}
	return records
}

func (g *Group) keys() []Key {
	order := []int16{typeCurrent, typeTarget, typeTargetEpoch, typeMember, typeRegex, typePartitionMetadata, typeEpoch}
	return slices.SortedFunc(maps.Keys(g.records), func(a, b Key) int { //order: sorted
		return cmp.Or(slices.Index(order, a.Type)-slices.Index(order, b.Type), cmp.Compare(a.Name, b.Name))
	})
}

// Dump prints the records and the indexes in a fixed order.
func (g *Group) Dump(b *strings.Builder) {
	for _, k := range g.keys() {
		fmt.Fprintf(b, "consumer group %q record %d %q: %x\n", g.id, k.Type, k.Name, g.records[k])
	}
	fmt.Fprintln(b, "indexes", g.holders, g.topics, g.regexes, g.assignors, g.protocols, g.classic, g.instances, g.bytes)
}

func sortedSet(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func sortedKeys[V any](m map[string]V) []string {
	return slices.Sorted(maps.Keys(m)) //order: sorted
}
