package sharerpc

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/share/sharestate"
	"seedlog/node/internal/tagged"
)

func encodeTags(stamp sharestate.Stamp, keep bool) (tags kmsg.Tags) {
	if stamp != (sharestate.Stamp{}) {
		tagged.ShareStamp.Set(&tags, stamp.Append(nil))
	}
	if keep {
		tagged.KeepShareState.Set(&tags)
	}
	return tags
}

func decodeTags(tags kmsg.Tags) (stamp sharestate.Stamp, keep bool) {
	return sharestate.ParseStamp(tagged.ShareStamp.Value(&tags)), tagged.KeepShareState.In(&tags)
}
