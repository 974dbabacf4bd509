package logreport

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// metadataEndTag is a tagged field of BrokerRegistration. It holds an int64, the end offset of the metadata
// log that the broker found on its disk. The offset shows the controller how recent the disk's contents are.
const metadataEndTag = 10010

// SetMetadataEnd adds the end offset of the broker's metadata log to a registration request.
func SetMetadataEnd(r *kmsg.BrokerRegistrationRequest, end int64) {
	r.UnknownTags.Set(metadataEndTag, binary.BigEndian.AppendUint64(nil, uint64(end)))
}

// MetadataEnd returns the offset that SetMetadataEnd added, if the request has one.
func MetadataEnd(r *kmsg.BrokerRegistrationRequest) (end int64, known bool) {
	r.UnknownTags.Each(func(key uint32, value []byte) {
		if key == metadataEndTag && len(value) == 8 {
			end, known = int64(binary.BigEndian.Uint64(value)), true
		}
	})
	return end, known
}
