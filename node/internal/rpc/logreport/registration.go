package logreport

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/tagged"
)

// SetMetadataEnd adds the end offset of the broker's metadata log to a registration request.
func SetMetadataEnd(r *kmsg.BrokerRegistrationRequest, end int64) {
	tagged.MetadataEnd.Set(&r.UnknownTags, binary.BigEndian.AppendUint64(nil, uint64(end)))
}

// MetadataEnd returns the offset that SetMetadataEnd added, if the request has one.
func MetadataEnd(r *kmsg.BrokerRegistrationRequest) (end int64, known bool) {
	if value := tagged.MetadataEnd.Value(&r.UnknownTags); len(value) == 8 {
		return int64(binary.BigEndian.Uint64(value)), true
	}
	return 0, false
}
