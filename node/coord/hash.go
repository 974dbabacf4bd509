package coord

import (
	"math"
	"unicode/utf16"

	"seedlog/node/meta"
)

// Partition maps a group id or a transactional id to one of n partitions as Kafka does: abs(Java's
// String.hashCode) % n, where abs(math.MinInt32) is taken to be 0.
func Partition(id string, n int32) int32 {
	h := hashCode(id)
	if h == math.MinInt32 {
		return 0
	}
	return max(h, -h) % n
}

// GroupPartition is the partition of __consumer_offsets that stores a group, or -1 if the topic
// does not exist.
func GroupPartition(image *meta.Image, groupID string) int32 {
	topic := image.Topic(Topic)
	if topic == nil || len(topic.Partitions) == 0 {
		return -1
	}
	return partitionBy(image.LegacyGroupHash(), groupID, int32(len(topic.Partitions)))
}

// partitionBy maps id to one of n partitions with Kafka's hash (see [Partition]) or with Seedlog's legacy one.
// The legacy hash clears the sign bit instead of taking the absolute value.
func partitionBy(legacy bool, id string, n int32) int32 {
	if legacy {
		return hashCode(id) & math.MaxInt32 % n
	}
	return Partition(id, n)
}

// hashCode is Java's String.hashCode, which works on UTF-16 units.
func hashCode(s string) (h int32) {
	for _, r := range s {
		if r > 0xffff {
			a, b := utf16.EncodeRune(r)
			h = 31*(31*h+a) + b
			continue
		}
		h = 31*h + r
	}
	return h
}
