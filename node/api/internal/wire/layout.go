package wire

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shortTextBytes is how many bytes of each string a Layout leaves out of its count.
//
// Package api reserves memory for each byte of a request before decoding it. The string bytes that a Layout
// counts are charged at a lower rate, because a longer name costs little. A name's first few bytes pay the
// full rate: they suffice to make the name distinct, and each distinct name adds a whole result to the
// response.
const shortTextBytes = 4

// A Layout locates the strings of a request without decoding it. It reads one field and returns the number of
// string bytes in it, not counting the first shortTextBytes of each string.
type Layout func(r *reader, version int16) int

// TextBytes returns the number of string bytes that the layout finds in a request body.
func (l Layout) TextBytes(body []byte, version int16, flexible bool) (int64, error) {
	r := reader{Reader: kbin.Reader{Src: body}, flexible: flexible}
	text := l(&r, version)
	return int64(text), r.err()
}

func textField(r *reader, _ int16) int {
	text, _ := r.nullableText()
	return max(len(text)-shortTextBytes, 0)
}

func fixedField(bytes int) Layout {
	return func(r *reader, _ int16) int {
		r.Span(bytes)
		return 0
	}
}

func tagsField(r *reader, _ int16) int {
	r.tags(nil)
	return 0
}

func inOrder(fields ...Layout) Layout {
	return func(r *reader, version int16) (text int) {
		for _, field := range fields {
			text += field(r, version)
		}
		return text
	}
}

func arrayOf(element Layout) Layout {
	return func(r *reader, version int16) (text int) {
		for n := r.array(1); n > 0 && r.err() == nil; n-- {
			text += element(r, version)
		}
		return text
	}
}

func structsOf(fields ...Layout) Layout { return arrayOf(inOrder(inOrder(fields...), tagsField)) }

// changedIn returns a Layout that is `before` for versions below `first`, and `after` for the others.
func changedIn(first int16, before, after Layout) Layout {
	return func(r *reader, version int16) int {
		if version < first {
			return before(r, version)
		}
		return after(r, version)
	}
}

func addedIn(first int16, field Layout) Layout { return changedIn(first, inOrder(), field) }

// LayoutOf returns the Layout of an API's requests. The Layout covers the fields up to and including the list
// of topic or group names. It is nil for APIs whose requests do not grow with the number of topics or groups.
func LayoutOf(key kmsg.Key) Layout {
	i8 := fixedField(1)
	i16 := fixedField(2)
	i32 := fixedField(4)
	i64 := fixedField(8)
	uuid := fixedField(16)
	text := textField
	texts := arrayOf(textField)
	ids := arrayOf(i32)
	partitions := structsOf(text, ids)
	switch key {
	case kmsg.ListOffsets:
		return inOrder(i32, addedIn(2, i8), structsOf(text, structsOf(i32, addedIn(4, i32), i64)))
	case kmsg.Metadata:
		return structsOf(addedIn(10, uuid), text)
	case kmsg.OffsetFetch:
		groups := structsOf(text, addedIn(9, inOrder(text, i32)), structsOf(changedIn(10, text, uuid), ids))
		return changedIn(8, inOrder(text, partitions), groups)
	case kmsg.FindCoordinator:
		return changedIn(4, text, inOrder(i8, texts))
	case kmsg.DescribeGroups, kmsg.DeleteGroups, kmsg.ConsumerGroupDescribe, kmsg.StreamsGroupDescribe, kmsg.ShareGroupDescribe, kmsg.DescribeTransactions:
		return texts
	case kmsg.CreateTopics:
		return structsOf(text, i32, i16, structsOf(i32, ids), structsOf(text, text))
	case kmsg.DeleteTopics:
		return changedIn(6, texts, structsOf(text, uuid))
	case kmsg.DeleteRecords:
		return structsOf(text, structsOf(i32, i64))
	case kmsg.OffsetForLeaderEpoch:
		return inOrder(addedIn(3, i32), structsOf(text, structsOf(i32, i32, i32)))
	case kmsg.DescribeConfigs:
		return structsOf(i8, text, texts)
	case kmsg.AlterConfigs:
		return structsOf(i8, text, structsOf(text, text))
	case kmsg.IncrementalAlterConfigs:
		return structsOf(i8, text, structsOf(text, i8, text))
	case kmsg.AlterReplicaLogDirs:
		return structsOf(text, partitions)
	case kmsg.DescribeLogDirs, kmsg.DescribeProducers:
		return partitions
	case kmsg.CreatePartitions:
		return structsOf(text, i32, structsOf(ids))
	case kmsg.ElectLeaders:
		return inOrder(addedIn(1, i8), partitions)
	case kmsg.AlterPartitionAssignments:
		return inOrder(i32, addedIn(1, i8), structsOf(text, structsOf(i32, ids)))
	case kmsg.ListPartitionReassignments:
		return inOrder(i32, partitions)
	case kmsg.OffsetDelete:
		return inOrder(text, structsOf(text, structsOf(i32)))
	case kmsg.DescribeShareGroupOffsets:
		return structsOf(text, partitions)
	case kmsg.AlterShareGroupOffsets:
		return inOrder(text, structsOf(text, structsOf(i32, i64)))
	case kmsg.DeleteShareGroupOffsets:
		return inOrder(text, structsOf(text))
	case kmsg.DescribeTopicPartitions:
		return structsOf(text)
	}
	return nil
}
