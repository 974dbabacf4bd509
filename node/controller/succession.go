package controller

import (
	"bytes"
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

// predecessorTag is a tagged field of ours in BrokerRegistration, far above Kafka's: an int64, the
// epoch of the registration that the request is to replace.
const predecessorTag = 0x5eed

// SetPredecessor has a registration replace that of the epoch, and no other. Where another is in
// force, and might be replaced, the answer is DUPLICATE_BROKER_REGISTRATION with that one's epoch.
func SetPredecessor(r *kmsg.BrokerRegistrationRequest, epoch int64) {
	r.UnknownTags.Set(predecessorTag, binary.BigEndian.AppendUint64(nil, uint64(epoch)))
}

// succeeds reports that the sender lived after old was registered, for it knows old's epoch. Ids of
// incarnations have no order, and the request of one that is long dead may still lie in a connection.
// Who names no predecessor, as Kafka's brokers do not, is believed.
func succeeds(r *kmsg.BrokerRegistrationRequest, old *meta.Broker) bool {
	knows := true
	r.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == predecessorTag {
			knows = bytes.Equal(value, binary.BigEndian.AppendUint64(nil, uint64(old.Epoch)))
		}
	})
	return knows
}
