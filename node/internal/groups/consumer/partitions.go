package consumer

import (
	"seedlog/node/internal/groups/membership"
	"seedlog/node/meta"
)

type (
	partition  = membership.Partition
	partitions = membership.Partitions
)

func byTopicWithEpochs(ps partitions) []membership.TopicPartitions {
	topics := membership.ByTopic(ps)
	for i, t := range topics {
		for _, index := range t.Partitions {
			topics[i].AssignmentEpochs = append(topics[i].AssignmentEpochs, ps[partition{Topic: t.TopicID, Index: index}])
		}
	}
	return topics
}

// addNamed adds the given partitions of the named topic to ps, skipping those that do not exist.
func addNamed(ps partitions, image *meta.Image, name string, indexes []int32) {
	topic := image.Topic(name)
	for _, index := range indexes {
		if topic.Partition(index) != nil {
			ps[partition{Topic: topic.ID, Index: index}] = 0
		}
	}
}
