package controller

import "seedlog/node/meta"

// withInstanceID adds an instance ID record to a heartbeat's decision, if the cluster uses an object store and
// has no ID yet.
func (s *State) withInstanceID(d Decision, in Input) Decision {
	if s.image.InstanceID() == "" && s.static.ObjectStore().Enabled {
		d.Records = append(d.Records, meta.InstanceIDRecord(meta.UUIDString(newID(in.Rand))))
	}
	return d
}
