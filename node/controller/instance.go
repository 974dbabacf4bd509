package controller

import "seedlog/node/meta"

// withInstanceID adds a record with a random meta.Image.InstanceID to d, the decision for a heartbeat, if the
// cluster uses an object store and has no such ID yet.
func (s *State) withInstanceID(d Decision, in Input) Decision {
	if s.image.InstanceID() == "" && s.static.ObjectStore().Enabled {
		d.Records = append(d.Records, meta.InstanceIDRecord(meta.UUIDString(newID(in.Rand))))
	}
	return d
}
