package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/meta"
)

// withInstanceID adds a record with a random meta.Image.InstanceID to d, the decision for a heartbeat, if the
// cluster uses an object store and has no such ID yet.
func (s *State) withInstanceID(d Decision, in Input) Decision {
	if s.image.InstanceID() == "" && s.static.ObjectStore().Enabled {
		d.Records = append(d.Records, meta.InstanceIDRecord(meta.UUIDString(newID(in.Rand))))
	}
	return d
}

// withStoreUse adds a record to d, the decision for a heartbeat, if the heartbeat changes meta.Image.UsedStore.
func (s *State) withStoreUse(d Decision, r *kmsg.BrokerHeartbeatRequest) Decision {
	r.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag != meta.StoreUsedTag || len(value) != 1 || s.checkEpoch(r.BrokerID, r.BrokerEpoch) != nil {
			return
		}
		if used := value[0] == 1; used != s.image.UsedStore(r.BrokerID) {
			d.Records = append(d.Records, meta.UsedStoreRecord(r.BrokerID, used))
		}
	})
	return d
}
