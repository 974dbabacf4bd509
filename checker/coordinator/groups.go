package coordinator

import (
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/logfile"
)

// Groups is the state of one partition of __consumer_offsets. The nil map is the empty state.
type Groups map[string]Group

// Group is the stored state of a group. An unknown group has the zero value.
type Group struct {
	// Classic is the record of a classic group, or nil.
	Classic *kmsg.GroupMetadataValue
	// Consumer is set if the group has the records of a consumer group (KIP-848).
	Consumer           bool
	Epoch, TargetEpoch int32
	Members            map[string]Member

	// Readers maps each input topic of a streams group to the subtopology that reads it. It is nil for other
	// groups. This package treats a streams group as a kind of consumer group.
	Readers map[string]string

	Offsets map[Partition]Offset
	// Pending holds the offsets of open transactions.
	Pending map[PendingKey]Offset

	share *ShareGroup
}

// PendingKey names the offset that a transaction has written for a partition.
type PendingKey struct {
	Producer int64
	Partition
}

// Offset is a group's committed offset. Record is the offset, in __consumer_offsets, of the record that stores
// it.
type Offset struct {
	*kmsg.OffsetCommitValue
	Record int64
}

// Member is a member of a consumer group.
type Member struct {
	Instance             *string
	Topics               []string
	RebalanceTimeoutMs   int32
	Epoch, PreviousEpoch int32
	// Assigned is the member's current assignment, and Revoking holds the partitions that it has yet to give up. Each list is sorted.
	Assigned, Revoking []Assigned
	Thread
}

// Assigned is a partition in an assignment.
type Assigned struct {
	Topic [16]byte
	Index int32
}

// Holds reports whether the member may still be reading a partition.
func (m Member) Holds(p Assigned) bool {
	return slices.Contains(m.Assigned, p) || slices.Contains(m.Revoking, p)
}

// Size is the number of members.
func (g Group) Size() int {
	if g.Classic != nil {
		return len(g.Classic.Members)
	}
	return len(g.Members)
}

// Exists reports whether any record of the group is left.
func (g Group) Exists() bool {
	return g.Classic != nil || g.Consumer || g.share != nil || len(g.Members)+len(g.Offsets)+len(g.Pending) > 0
}

// ClassicMember returns a member of a classic group, or nil.
func (g Group) ClassicMember(id string) *kmsg.GroupMetadataValueMember {
	for i := 0; g.Classic != nil && i < len(g.Classic.Members); i++ {
		if g.Classic.Members[i].MemberID == id {
			return &g.Classic.Members[i]
		}
	}
	return nil
}

// Generation returns the generation or member epoch that a member is in.
func (g Group) Generation(id string) (generation int32, isMember bool) {
	if g.ClassicMember(id) != nil {
		return g.Classic.Generation, true
	}
	m, ok := g.Members[id]
	return m.Epoch, ok
}

// IsPending reports whether an open transaction has an offset for a partition.
func (g Group) IsPending(p Partition) bool {
	for k := range g.Pending { //order: any match gives the same result
		if k.Partition == p {
			return true
		}
	}
	return false
}

// The record types of __consumer_offsets, as stored at the start of a record's key.
const (
	offsetRecordV0    = 0
	offsetRecord      = 1
	classicRecord     = 2
	epochRecord       = 3
	memberRecord      = 5
	targetEpochRecord = 6
	targetRecord      = 7
	currentRecord     = 8
)

// Apply returns the state after a batch, and the groups that it touched.
func (s Groups) Apply(b *logfile.Batch) (next Groups, touched []string, err error) {
	next = cloneMap(s)
	if marker, ok := b.Marker(); ok {
		return next, next.endTransaction(b.ProducerID, marker.Commit), nil
	}
	records, err := b.Records()
	if err != nil {
		return s, nil, err
	}
	for _, r := range records {
		key := kbin.Reader{Src: r.Key}
		kind := key.Int16()
		id := key.String()
		g := next[id]
		if !slices.Contains(touched, id) {
			touched = append(touched, id)
			g = g.clone()
		}
		if err := g.apply(kind, &key, r, b); err != nil || !key.Ok() {
			return s, nil, fmt.Errorf("record %d of type %d is malformed: %v", r.Offset, kind, err)
		}
		next[id] = g
	}
	return next, touched, nil
}

func cloneMap[M ~map[K]V, K comparable, V any](m M) M {
	if m == nil {
		return M{}
	}
	return maps.Clone(m)
}

func (g Group) clone() Group {
	g.Members = cloneMap(g.Members)
	g.Offsets = cloneMap(g.Offsets)
	g.Pending = cloneMap(g.Pending)
	return g
}

// endTransaction commits or discards the pending offsets of producer, and returns the affected groups. A
// pending offset does not replace a committed one whose record is later in the log.
func (s Groups) endTransaction(producer int64, commit bool) (touched []string) {
	for _, id := range slices.Sorted(maps.Keys(s)) {
		for k, o := range s[id].Pending { //order: each key is independent
			if k.Producer != producer {
				continue
			}
			if !slices.Contains(touched, id) {
				touched = append(touched, id)
				s[id] = s[id].clone()
			}
			if old, ok := s[id].Offsets[k.Partition]; commit && (!ok || old.Record < o.Record) {
				s[id].Offsets[k.Partition] = o
			}
			delete(s[id].Pending, k)
		}
	}
	return touched
}

func (g *Group) apply(kind int16, key *kbin.Reader, r logfile.Record, b *logfile.Batch) error {
	switch kind {
	case offsetRecordV0, offsetRecord:
		return g.applyOffset(Partition{key.String(), key.Int32()}, r, b)
	case classicRecord:
		g.Classic = nil
		if r.Value != nil {
			g.Classic = new(kmsg.GroupMetadataValue)
			return g.Classic.ReadFrom(r.Value)
		}
	case streamsMemberRecord, streamsTargetRecord, streamsCurrentRecord:
		return g.applyStreamsMember(kind, key.String(), r.Value)
	case topologyRecord:
		return g.applyTopology(r.Value)
	case epochRecord, streamsEpochRecord:
		g.Consumer = r.Value != nil
		g.Epoch = valueReader(r.Value).Int32()
	case targetEpochRecord, streamsTargetEpochRecord:
		g.TargetEpoch = valueReader(r.Value).Int32()
	case memberRecord, targetRecord, currentRecord:
		return g.applyMember(kind, key.String(), r.Value)
	case shareMemberRecord, shareEpochRecord, shareTargetEpochRecord, shareTargetRecord, shareCurrentRecord, shareTopicsRecord:
		return g.applyShare(kind, key, r.Value)
	}
	return nil
}

// valueReader returns a reader for a record's value, positioned after the version field. For a tombstone,
// every read returns zero.
func valueReader(value []byte) *kbin.Reader {
	r := &kbin.Reader{Src: value}
	r.Int16()
	return r
}

func (g *Group) applyOffset(p Partition, r logfile.Record, b *logfile.Batch) error {
	if r.Value == nil {
		delete(g.Offsets, p)
		for k := range g.Pending { //order: each key is independent
			if k.Partition == p {
				delete(g.Pending, k)
			}
		}
		return nil
	}
	o := Offset{new(kmsg.OffsetCommitValue), r.Offset}
	if b.IsTransactional() {
		g.Pending[PendingKey{b.ProducerID, p}] = o
	} else {
		g.Offsets[p] = o
	}
	return o.ReadFrom(r.Value)
}

func (g *Group) applyMember(kind int16, id string, value []byte) error {
	m := g.Members[id]
	r := valueReader(value)
	switch kind {
	case memberRecord:
		if value == nil {
			delete(g.Members, id)
			return nil
		}
		m.Instance = r.CompactNullableString()
		m.Topics = nil
		_ = r.CompactNullableString() // rack
		_ = r.CompactString()         // client ID
		_ = r.CompactString()         // host
		for range r.CompactArrayLen() {
			m.Topics = append(m.Topics, r.CompactString())
		}
		r.CompactNullableString() // skip the subscription's regular expression
		m.RebalanceTimeoutMs = r.Int32()
	case targetRecord:
		_ = readAssigned(r)
	case currentRecord:
		m.Epoch = r.Int32()
		m.PreviousEpoch = r.Int32()
		_ = r.Int8()
		m.Assigned = readAssigned(r)
		m.Revoking = readAssigned(r)
	}
	if _, known := g.Members[id]; known || value != nil {
		g.Members[id] = m
	}
	if value == nil {
		return nil
	}
	return r.Complete()
}

func readAssigned(r *kbin.Reader) (list []Assigned) {
	for range r.CompactArrayLen() {
		topic := r.Uuid()
		for range r.CompactArrayLen() {
			list = append(list, Assigned{topic, r.Int32()})
		}
		kmsg.SkipTags(r)
	}
	return SortAssigned(list)
}

// SortAssigned sorts a list in place and returns it.
func SortAssigned(list []Assigned) []Assigned {
	slices.SortFunc(list, func(a, b Assigned) int {
		if c := slices.Compare(a.Topic[:], b.Topic[:]); c != 0 {
			return c
		}
		return int(a.Index) - int(b.Index)
	})
	return list
}

// Subscribes reports whether any member of the consumer or streams group subscribes to topic by name.
func (g Group) Subscribes(topic string) bool {
	for _, m := range g.Members { //order: any match gives the same result
		if _, reads := g.Readers[topic]; reads || slices.Contains(m.Topics, topic) {
			return true
		}
	}
	return false
}
