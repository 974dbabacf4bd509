package coordinator

import (
	"crypto/sha256"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The record types of streams groups (KIP-1071).
const (
	streamsEpochRecord       = 17
	streamsMemberRecord      = 19
	streamsTargetEpochRecord = 20
	streamsTargetRecord      = 21
	streamsCurrentRecord     = 22
	topologyRecord           = 23
)

// Thread is the state that is specific to a member of a streams group. Active tasks are in the lists of
// [Member].
type Thread struct {
	// Replicas lists the member's standby and warm-up tasks, including those that it is giving up.
	Replicas []Assigned
	// Since holds the member epoch in which the member received each active task.
	Since map[Assigned]int32
}

// TaskOf encodes a streams task as an Assigned, with a hash of the subtopology in place of the topic id.
func TaskOf(subtopology string, partition int32) Assigned {
	sum := sha256.Sum256([]byte(subtopology))
	return Assigned{[16]byte(sum[:]), partition}
}

// IsStreams reports whether the group is a streams group.
func (g Group) IsStreams() bool { return g.Readers != nil }

// HeldSince reports whether the given streams group member has the active task that reads p, and received that
// task in the given epoch or earlier.
func (g Group) HeldSince(member string, p Partition, epoch int32) bool {
	subtopology, read := g.Readers[p.Topic]
	since, held := g.Members[member].Since[TaskOf(subtopology, p.Index)]
	return read && held && since <= epoch
}

func (g *Group) applyStreamsMember(kind int16, id string, value []byte) error {
	m := g.Members[id]
	r := valueReader(value)
	switch kind {
	case streamsMemberRecord:
		m.Instance = r.CompactNullableString()
		_ = r.CompactNullableString() // rack
		_ = r.CompactString()         // client ID
		_ = r.CompactString()         // host
		m.RebalanceTimeoutMs = r.Int32()
	case streamsTargetRecord:
		_ = readTasks(r)
	case streamsCurrentRecord:
		m.readCurrentTasks(r)
	}
	if value != nil {
		g.Members[id] = m
		return r.Complete()
	}
	delete(g.Members, id) // A member's three tombstones are in one batch, so the first can remove it entirely.
	return nil
}

// readCurrentTasks reads a member's tasks and derives the epoch in which it received each. It does not trust
// the task epochs in the record.
func (m *Member) readCurrentTasks(r *kbin.Reader) {
	before := m.Since
	revoked := m.Revoking
	m.Epoch = r.Int32()
	m.PreviousEpoch = r.Int32()
	_ = r.Int8()
	m.Assigned = readTasks(r)
	m.Replicas = slices.Concat(readTasks(r), readTasks(r))
	m.Revoking = readTasks(r)
	m.Replicas = slices.Concat(m.Replicas, readTasks(r), readTasks(r))
	m.Since = map[Assigned]int32{}
	for _, task := range slices.Concat(m.Assigned, m.Revoking) {
		since, held := before[task]
		returned := slices.Contains(revoked, task) && slices.Contains(m.Assigned, task)
		if !held || returned || m.Epoch == staticLeaveEpoch {
			since = max(m.Epoch, 0)
		}
		m.Since[task] = since
	}
}

func readTasks(r *kbin.Reader) (list []Assigned) {
	for range r.CompactArrayLen() {
		subtopology := r.CompactString()
		for range r.CompactArrayLen() {
			list = append(list, TaskOf(subtopology, r.Int32()))
		}
		kmsg.SkipTags(r)
	}
	return SortAssigned(list)
}

func (g *Group) applyTopology(value []byte) error {
	g.Readers = nil
	if value == nil {
		return nil
	}
	g.Readers = map[string]string{}
	r := valueReader(value)
	r.Int32() // skip the topology epoch
	for range r.CompactArrayLen() {
		id := r.CompactString()
		sources := readNames(r)
		_ = readNames(r)          // source topic patterns
		_ = readInternalTopics(r) // changelog topics
		_ = readNames(r)          // repartition sink topics
		for _, topic := range append(sources, readInternalTopics(r)...) {
			g.Readers[topic] = id
		}
		for range r.CompactArrayLen() { // copartition groups, each with three lists of int16
			for range 3 {
				r.Span(2 * int(r.CompactArrayLen()))
			}
			kmsg.SkipTags(r)
		}
		kmsg.SkipTags(r)
	}
	return r.Complete()
}

func readNames(r *kbin.Reader) (names []string) {
	for range r.CompactArrayLen() {
		names = append(names, r.CompactString())
	}
	return names
}

func readInternalTopics(r *kbin.Reader) (names []string) {
	for range r.CompactArrayLen() {
		names = append(names, r.CompactString())
		_, _ = r.Int32(), r.Int16() // skip the partition count and the replication factor
		for range r.CompactArrayLen() {
			_, _ = r.CompactString(), r.CompactString() // skip the key and value of one topic setting
			kmsg.SkipTags(r)
		}
		kmsg.SkipTags(r)
	}
	return names
}
