package logreport

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// metadataEndTag is a tagged field of BrokerRegistration. It holds an int64, the end offset of the metadata
// log that the broker found on its disk, which tells the disk's age.
const metadataEndTag = 10010

// SetMetadataEnd adds the offset to a registration.
func SetMetadataEnd(r *kmsg.BrokerRegistrationRequest, end int64) {
	r.UnknownTags.Set(metadataEndTag, binary.BigEndian.AppendUint64(nil, uint64(end)))
}

// MetadataEnd returns the offset, if the broker sent it.
func MetadataEnd(r *kmsg.BrokerRegistrationRequest) (end int64, known bool) {
	r.UnknownTags.Each(func(key uint32, value []byte) {
		if key == metadataEndTag && len(value) == 8 {
			end, known = int64(binary.BigEndian.Uint64(value)), true
		}
	})
	return end, known
}
