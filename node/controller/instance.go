package controller

import "seedlog/node/meta"

// withInstanceID completes the decision on a heartbeat: a cluster with tiered storage gets its instance
// ID, once.
func (s *State) withInstanceID(d Decision, in Input) Decision {
	if s.image.InstanceID() == "" && s.static.ObjectStore().Enabled {
		d.Records = append(d.Records, meta.InstanceIDRecord(meta.UUIDString(newID(in.Rand))))
	}
	return d
}
