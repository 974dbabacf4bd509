package sharerpc

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/share/sharestate"
)

// These are the tagged fields that Seedlog adds to each partition entry of the share coordinator's RPCs. Kafka
// skips them.
const (
	stampTag = 10000 // carries a sharestate.Stamp in Initialize, Write and Delete requests, and in Read responses
	keepTag  = 10001 // an empty field in an Initialize request, which asks to leave any existing state unchanged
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
