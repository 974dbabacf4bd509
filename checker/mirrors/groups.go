package mirrors

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/checker/logfile"
)

// copiedTag is the tagged field that marks a stored offset as a copy.
const copiedTag = 10070

// The types of records in __consumer_offsets, which their keys begin with.
const (
	offsetRecord       = 1
	classicGroupRecord = 2
)

// groups holds the group state that has been committed to __consumer_offsets in the source and in the mirror's
// cluster.
type groups struct {
	// The source field holds every offset commit in the source cluster. The open field holds the commits whose
	// transaction has not ended yet, by partition of __consumer_offsets.
	source map[offsetKey][]sourceCommit
	open   map[int32]transactions
	// These fields describe the mirror's cluster. The members field holds each classic group's members. The local
	// field holds the last offsets that consumers committed there, as opposed to copied offsets.
	members map[string][]kmsg.GroupMetadataValueMember
	local   map[offsetKey]kmsg.OffsetCommitValue
	// The copied field holds the last copy of each offset. The raised field holds the copies that a promotion has raised.
	copied         map[offsetKey]int64
	copies, raised []contract.Op
}

type offsetKey struct {
	group, topic string
	partition    int32
}

type sourceCommit struct {
	stored *record
	offset int64
}

func newGroups() groups {
	return groups{
		copied:  map[offsetKey]int64{},
		source:  map[offsetKey][]sourceCommit{},
		open:    map[int32]transactions{},
		members: map[string][]kmsg.GroupMetadataValueMember{},
		local:   map[offsetKey]kmsg.OffsetCommitValue{},
	}
}

func (r *record) hasType(t uint16) bool {
	return !r.marker && len(r.Key) >= 2 && binary.BigEndian.Uint16(r.Key) == t
}

func decodeOffset(r *record) (_ offsetKey, v kmsg.OffsetCommitValue, err error) {
	var k kmsg.OffsetCommitKey
	err = k.ReadFrom(r.Key)
	if err == nil && r.Value != nil {
		err = v.ReadFrom(r.Value)
	}
	return offsetKey{k.Group, k.Topic, k.Partition}, v, err
}

// CommitSourceOffsets adds the next committed batch of a partition of the source's __consumer_offsets.
func (c *Checker) CommitSourceOffsets(partition int32, b logfile.Batch) error {
	g := &c.groups
	if g.open[partition] == nil {
		g.open[partition] = transactions{}
	}
	records, err := decode(b)
	for _, r := range records {
		r.at = c.Now
		r.ended = c.Now
		g.open[partition].apply(r)
		if r.hasType(offsetRecord) && r.Value != nil {
			key, value, invalid := decodeOffset(r)
			g.source[key] = append(g.source[key], sourceCommit{r, value.Offset})
			err = errors.Join(err, invalid)
		}
	}
	return err
}

// CommitLocalOffsets checks the next committed batch of a partition of __consumer_offsets in the mirror's cluster.
func (c *Checker) CommitLocalOffsets(b logfile.Batch) error {
	records, err := decode(b)
	for _, r := range records {
		switch {
		case r.hasType(classicGroupRecord):
			var key kmsg.GroupMetadataKey
			var value kmsg.GroupMetadataValue
			err = errors.Join(err, key.ReadFrom(r.Key))
			if r.Value != nil {
				err = errors.Join(err, value.ReadFrom(r.Value))
			}
			c.groups.members[key.Group] = value.Members
		case r.hasType(offsetRecord):
			key, value, invalid := decodeOffset(r)
			copied := false
			value.UnknownTags.Each(func(tag uint32, _ []byte) { copied = copied || tag == copiedTag })
			err = errors.Join(err, invalid)
			if key.topic == c.Ignored {
				continue
			} else if copied {
				c.checkCopiedOffset(key, &value)
				delete(c.groups.local, key)
			} else if r.visible() {
				c.groups.local[key] = value
			}
		}
	}
	return err
}

func (c *Checker) checkCopiedOffset(key offsetKey, v *kmsg.OffsetCommitValue) {
	g := &c.groups
	mirror := c.Copy(key.topic, v.TopicID, key.partition)
	highest := int64(-1)
	for _, commit := range g.source[key] {
		if commit.stored.visible() {
			highest = max(highest, commit.offset)
		}
	}
	fail := func(format string, args ...any) {
		mirror.fail(checker.CopiedOffsetsSafe, "the copied offset %d of group %s "+format, append([]any{v.Offset, key.group}, args...)...)
	}
	c.verdict.Count(checker.MirroredOffsets, 1)
	// A promotion raises a copy to the log start, which the group may never have reached.
	raised := mirror.promoting != math.MaxInt32 && v.Offset <= mirror.source.DeletedBelow && g.copied[key] < v.Offset
	g.copied[key] = v.Offset
	switch local := g.local[key]; {
	case v.LeaderEpoch > mirror.LeaderEpoch:
		fail("has the leader epoch %d, for which a consumer waits in epoch %d", v.LeaderEpoch, mirror.LeaderEpoch)
	case !raised && max(v.LeaderEpoch, 0) < mirror.epochBefore(v.Offset):
		fail("has the leader epoch %d, although leaders before epoch %d lack that offset", v.LeaderEpoch, mirror.epochBefore(v.Offset))
	case raised:
		g.raised = append(g.raised, contract.Op{Kind: contract.Commit, Client: "promotion", Group: key.group, Partition: mirror.source.name, Offset: v.Offset})
	case v.Offset > highest:
		fail("exceeds %d, the group's highest commit in the source", highest)
	case v.Offset > max(mirror.end, mirror.source.DeletedBelow): // an empty mirror starts at the source's log start
		fail("exceeds the mirror's high watermark %d", mirror.end)
	case g.subscribes(key.group, key.topic):
		fail("is stored while a local member subscribes to the topic")
	case local.TopicID == v.TopicID && v.Offset < local.Offset:
		fail("rewinds the local commit %d", local.Offset)
	}
	c.checkOutputs(key, v.Offset, mirror)
	g.copies = append(g.copies, contract.Op{Kind: contract.Commit, Client: "source", Group: key.group, Partition: mirror.source.name, Offset: v.Offset})
}

// subscribes reports whether a local member subscribes to the topic, or has a subscription that cannot be parsed.
func (g *groups) subscribes(group, topic string) bool {
	return slices.ContainsFunc(g.members[group], func(m kmsg.GroupMetadataValueMember) bool {
		var subscription kmsg.ConsumerMemberMetadata
		return subscription.ReadFrom(m.Subscription) != nil || slices.Contains(subscription.Topics, topic)
	})
}

// InheritedOffsets is like [Copy.Inherited], for the copied offsets of all groups.
func (c *Checker) InheritedOffsets() []contract.Op { return c.groups.copies }

// RaisedOffsets is like InheritedOffsets, for only the offsets that a promotion has raised to the log start.
func (c *Checker) RaisedOffsets() []contract.Op { return c.groups.raised }
