package consumer

import (
	"bytes"
	"cmp"
	"maps"
	"slices"

	"seedlog/node/meta"
)

type partition struct {
	topic meta.UUID
	index int32
}

// partitions is a set of partitions. In a member's current assignment each has the epoch in which
// the member received it (KIP-1251).
type partitions map[partition]int32

func (ps partitions) has(p partition) bool {
	_, ok := ps[p]
	return ok
}

// any reports whether f holds for one of the partitions.
func (ps partitions) any(f func(partition) bool) bool {
	for p := range ps { //order: any match gives the same result
		if f(p) {
			return true
		}
	}
	return false
}

// split returns the partitions for which f holds, and the others.
func (ps partitions) split(f func(partition) bool) (yes, no partitions) {
	yes, no = partitions{}, partitions{}
	for p, epoch := range ps { //order: the results are sets
		if f(p) {
			yes[p] = epoch
		} else {
			no[p] = epoch
		}
	}
	return yes, no
}

// at returns the same partitions with one epoch.
func (ps partitions) at(epoch int32) partitions {
	out := make(partitions, len(ps))
	for p := range ps { //order: the result is a set
		out[p] = epoch
	}
	return out
}

func (ps partitions) with(other partitions) partitions {
	out := partitions{}
	maps.Copy(out, ps)
	maps.Copy(out, other)
	return out
}

func (ps partitions) sorted() []partition {
	return slices.SortedFunc(maps.Keys(ps), func(a, b partition) int { //order: sorted
		return cmp.Or(bytes.Compare(a.topic[:], b.topic[:]), cmp.Compare(a.index, b.index))
	})
}

// byTopic lists the partitions in a fixed order.
func (ps partitions) byTopic() (topics []topicPartitions) {
	for _, p := range ps.sorted() {
		if len(topics) == 0 || topics[len(topics)-1].TopicID != p.topic {
			topics = append(topics, topicPartitions{TopicID: p.topic})
		}
		t := &topics[len(topics)-1]
		t.Partitions = append(t.Partitions, p.index)
	}
	return topics
}

func (ps partitions) byTopicWithEpochs() []topicPartitions {
	topics := ps.byTopic()
	for i, t := range topics {
		for _, index := range t.Partitions {
			topics[i].AssignmentEpochs = append(topics[i].AssignmentEpochs, ps[partition{t.TopicID, index}])
		}
	}
	return topics
}

// partitionsOf reverses byTopic. Partitions without an epoch of their own get the given one.
func partitionsOf(topics []topicPartitions, epoch int32) partitions {
	ps := partitions{}
	for _, t := range topics {
		for i, index := range t.Partitions {
			ps[partition{t.TopicID, index}] = epoch
			if i < len(t.AssignmentEpochs) {
				ps[partition{t.TopicID, index}] = t.AssignmentEpochs[i]
			}
		}
	}
	return ps
}

// addNamed adds those partitions of a topic that exist.
func (ps partitions) addNamed(image *meta.Image, name string, indexes []int32) {
	topic := image.Topic(name)
	for _, index := range indexes {
		if topic.Partition(index) != nil {
			ps[partition{topic.ID, index}] = 0
		}
	}
}
