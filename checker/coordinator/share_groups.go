package coordinator

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
)

// ShareGroup is the stored state of a share group (KIP-932). It is never changed in place.
type ShareGroup struct {
	// Membership holds the epochs and members. It reuses the Group type, whose Consumer field here means that the
	// record with the share group's epoch exists.
	Membership Group
	// Initializing and Initialized are sorted lists of the partitions whose share state is being initialized, and
	// has been initialized. Deleting lists the topics whose share state is being deleted.
	Initializing, Initialized []Assigned
	Deleting                  [][16]byte
}

// The record types of share groups.
const (
	shareMemberRecord = iota + 10
	shareEpochRecord
	shareTargetEpochRecord
	shareTargetRecord
	shareCurrentRecord
	shareTopicsRecord
)

// ShareGroup returns the share group state of g, or the zero value if g has no share group records.
func (g Group) ShareGroup() ShareGroup {
	if g.share == nil {
		return ShareGroup{}
	}
	return *g.share
}

// HasTopic reports whether the group has share state for topic, including state that is being initialized or
// deleted.
func (s ShareGroup) HasTopic(topic [16]byte) bool {
	of := func(p Assigned) bool { return p.Topic == topic }
	return slices.ContainsFunc(s.Initializing, of) || slices.ContainsFunc(s.Initialized, of) || slices.Contains(s.Deleting, topic)
}

func (s ShareGroup) hasState() bool {
	return len(s.Initializing)+len(s.Initialized)+len(s.Deleting) > 0
}

func (g *Group) applyShare(kind int16, key *kbin.Reader, value []byte) error {
	s := g.ShareGroup()
	r := valueReader(value)
	switch kind {
	case shareEpochRecord:
		s.Membership.Consumer = value != nil
		s.Membership.Epoch = r.Int32()
	case shareTargetEpochRecord:
		s.Membership.TargetEpoch = r.Int32()
	case shareTopicsRecord:
		s.Initializing = readNamedTopics(r)
		s.Initialized = readNamedTopics(r)
		s.Deleting = nil
		for range r.CompactArrayLen() {
			s.Deleting = append(s.Deleting, r.Uuid())
			_ = r.CompactString()
			kmsg.SkipTags(r)
		}
	default:
		s.applyMember(kind, key.String(), r, value != nil)
	}
	g.share = &s
	if !s.Membership.Exists() && !s.hasState() {
		g.share = nil
	}
	if value == nil {
		return nil
	}
	return r.Complete()
}

func (s *ShareGroup) applyMember(kind int16, id string, r *kbin.Reader, exists bool) {
	members := cloneMap(s.Membership.Members)
	m, known := members[id]
	s.Membership.Members = members
	switch kind {
	case shareMemberRecord:
		_ = r.CompactNullableString() // rack
		_ = r.CompactString()         // client ID
		_ = r.CompactString()         // host
		m.Topics = nil
		for range r.CompactArrayLen() {
			m.Topics = append(m.Topics, r.CompactString())
		}
	case shareTargetRecord:
		_ = readAssigned(r)
	case shareCurrentRecord:
		m.Epoch = r.Int32()
		m.PreviousEpoch = r.Int32()
		_ = r.Int8()
		m.Assigned = readAssigned(r)
	}
	members[id] = m
	if !exists && (!known || kind == shareMemberRecord) {
		delete(members, id)
	}
}

func readNamedTopics(r *kbin.Reader) (list []Assigned) {
	for range r.CompactArrayLen() {
		topic := r.Uuid()
		_ = r.CompactString()
		for range r.CompactArrayLen() {
			list = append(list, Assigned{topic, r.Int32()})
		}
		kmsg.SkipTags(r)
	}
	return SortAssigned(list)
}

// checkShareGroupStep is like CheckGroupStep, for a group that is or was a share group.
func checkShareGroupStep(before, after Group) (invariant string, err error) {
	was := before.ShareGroup()
	is := after.ShareGroup()
	switch {
	case after.share == nil && (was.Membership.Size() > 0 || was.hasState()):
		return checker.GroupStateMatchesLog, errors.New("the share group is deleted with members or share state")
	case after.share == nil:
		return "", nil
	case after.Classic != nil || after.Consumer || len(after.Offsets)+len(after.Pending) > 0:
		return checker.GroupStateMatchesLog, errors.New("it is a share group and has records of another type")
	case is.Membership.Epoch < was.Membership.Epoch:
		return checker.GenerationsIncrease, fmt.Errorf("its epoch goes from %d back to %d", was.Membership.Epoch, is.Membership.Epoch)
	}
	return "", nil
}
