package sharerpc

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/share/sharestate"
)

// Seedlog's own tagged fields of a partition. Kafka skips them.
const (
	stampTag = 10000 // in Initialize, Write and Delete, and in the response to Read
	keepTag  = 10001 // in Initialize, without content
)

func encodeTags(stamp sharestate.Stamp, keep bool) (tags kmsg.Tags) {
	if stamp != (sharestate.Stamp{}) {
		tags.Set(stampTag, stamp.Append(nil))
	}
	if keep {
		tags.Set(keepTag, nil)
	}
	return tags
}

func decodeTags(tags kmsg.Tags) (stamp sharestate.Stamp, keep bool) {
	tags.Each(func(tag uint32, value []byte) {
		if keep = keep || tag == keepTag; tag == stampTag {
			stamp = sharestate.ParseStamp(value)
		}
	})
	return stamp, keep
}
