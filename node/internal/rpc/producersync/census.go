package producersync

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/tagged"
	"seedlog/storage"
	"seedlog/storage/producer"
)

// CensusOffset is the Offset of a [Query] for the leader's [producer.Census] instead of its state. Such a query and
// its response have their own tag.
const CensusOffset = -1

// respondCensus is Respond for a census.
func respondCensus(log *storage.Log, out *kmsg.ListOffsetsResponseTopicPartition) int {
	var value []byte
	if log != nil {
		census := storage.ProducerHistory{Log: log}.Census()
		if census == nil {
			return 0
		}
		value = census.Encode()
		if len(value) > stateBytesMax {
			return 0
		}
	}
	tagged.ProducerCensus.Set(&out.UnknownTags, value)
	return len(value)
}

// Census is like [Query.Result], for a query with CensusOffset.
func (q Query) Census(resp kmsg.Response) (*producer.Census, error) {
	value, err := q.value(resp)
	if value == nil {
		return nil, err
	}
	return producer.DecodeCensus(value)
}
