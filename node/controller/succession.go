package controller

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

// predecessorTag is a Seedlog-specific tagged field of BrokerRegistration, numbered far above Kafka's. Its
// int64 value is the broker epoch that the request replaces.
const predecessorTag = 0x5eed

// SetPredecessor makes r conditional: it may replace only the registration with the given broker epoch. If the
// current registration has a different epoch, but could otherwise be replaced, the response is
// DUPLICATE_BROKER_REGISTRATION and carries the current epoch.
func SetPredecessor(r *kmsg.BrokerRegistrationRequest, epoch int64) {
	r.UnknownTags.Set(predecessorTag, binary.BigEndian.AppendUint64(nil, uint64(epoch)))
}

// isSuccessor reports whether r's predecessorTag equals old.Epoch, which proves that r was sent after that
// registration. The proof is needed because a dead process's request may arrive late, and incarnation IDs do
// not tell which process is newer. The result is also true for a request without the tag, such as Kafka's.
func isSuccessor(r *kmsg.BrokerRegistrationRequest, old *meta.Broker) bool {
	knows := true
	r.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == predecessorTag {
			knows = bytes.Equal(value, binary.BigEndian.AppendUint64(nil, uint64(old.Epoch)))
		}
	})
	return knows
}
