package controller

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/internal/tagged"
	"seedlog/node/meta"
)

// SetPredecessor makes r conditional: it may replace only the registration with the given broker epoch. If the
// current registration has a different epoch, but could otherwise be replaced, the response is
// DUPLICATE_BROKER_REGISTRATION and carries the current epoch.
func SetPredecessor(r *kmsg.BrokerRegistrationRequest, epoch int64) {
	tagged.Predecessor.Set(&r.UnknownTags, binary.BigEndian.AppendUint64(nil, uint64(epoch)))
}

// isSuccessor reports whether r's predecessor equals old.Epoch, which proves that r was sent after that
// registration. The proof is needed because a dead process's request may arrive late, and incarnation IDs do
// not tell which process is newer. The result is also true for a request without the tag, such as Kafka's.
func isSuccessor(r *kmsg.BrokerRegistrationRequest, old *meta.Broker) bool {
	value, ok := tagged.Predecessor.Get(&r.UnknownTags)
	return !ok || bytes.Equal(value, binary.BigEndian.AppendUint64(nil, uint64(old.Epoch)))
}
