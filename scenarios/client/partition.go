package client

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/scenarios/client/wire"
)

// Partition is a partition of a topic.
type Partition struct {
	Topic *Topic
	Index int32
}

func (p Partition) String() string { return p.Topic.Name + "-" + strconv.Itoa(int(p.Index)) }

// isNamed reports whether a response means t. Depending on its version, a response has either a topic's name or its ID.
func (t *Topic) isNamed(name string, id [16]byte) bool {
	if name != "" {
		return t.Name == name
	}
	return t.ID == id
}

// Is reports whether an entry of a response means p.
func (p Partition) Is(name string, id [16]byte, index int32) bool {
	return p.Index == index && p.Topic.isNamed(name, id)
}

// ResultIn returns the partition's entry in a Produce response, or nil.
func (p Partition) ResultIn(resp *kmsg.ProduceResponse) *kmsg.ProduceResponseTopicPartition {
	for _, topic := range resp.Topics {
		for i, r := range topic.Partitions {
			if p.Is(topic.Topic, topic.TopicID, r.Partition) {
				return &topic.Partitions[i]
			}
		}
	}
	return nil
}

// PartitionsOf returns all partitions of the topics.
func PartitionsOf(topics ...*Topic) (all []Partition) {
	for _, topic := range topics {
		for index := range topic.Partitions {
			all = append(all, Partition{topic, index})
		}
	}
	return all
}

// Resolve returns the partitions that a response lists for one topic, which must be the topic of a known partition.
// The topic may have grown, so the listed partitions themselves need not be known.
func Resolve(known []Partition, name string, id [16]byte, indexes []int32) (listed []Partition) {
	topic := known[slices.IndexFunc(known, func(p Partition) bool { return p.Topic.isNamed(name, id) })].Topic
	for _, index := range indexes {
		listed = append(listed, Partition{topic, index})
	}
	return listed
}

// Listing arranges partitions for a request. It is [ByTopic] or [Singly], and a broker must accept both.
type Listing func([]Partition) []TopicEntry

// TopicEntry is an entry in a request's list of topics.
type TopicEntry struct {
	Topic   *Topic
	Indexes []int32
}

// ByTopic lists each topic once.
func ByTopic(partitions []Partition) (list []TopicEntry) {
	for _, p := range partitions {
		entry := wire.Entry(&list, TopicEntry{Topic: p.Topic}, func(e TopicEntry) bool { return e.Topic == p.Topic })
		entry.Indexes = append(entry.Indexes, p.Index)
	}
	return list
}

// Singly lists a topic again for each of its partitions.
func Singly(partitions []Partition) (list []TopicEntry) {
	for _, p := range partitions {
		list = append(list, TopicEntry{p.Topic, []int32{p.Index}})
	}
	return list
}
