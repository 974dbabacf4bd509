package meta

// MirrorFeature is listed in the registration of nodes that support mirrors. It is never finalized, and is hidden
// from clients. While any mirror is read-only, the controller rejects the registration of a node without it. Level 2
// adds the exclusions of patterns, level 3 the [CleanupPause], and level 4 the key and the leader epochs of an undelete.
const MirrorFeature = "seedlog.mirror.version"

// WithMirrors returns the levels with MirrorFeature added.
func (l Levels) WithMirrors() Levels { return l.with(FeatureRange{MirrorFeature, 0, 4}) }

// NodeWithout returns a registered node that does not list the feature, if there is one.
func (i *Image) NodeWithout(feature string) (id int32, found bool) { return i.NodeBelow(feature, 1) }

// NodeBelow returns a registered node that does not support a level of the feature, if there is one.
func (i *Image) NodeBelow(feature string, level int16) (id int32, found bool) {
	for b := range i.Brokers() {
		if Levels(b.Features).Newest(feature) < level {
			return b.ID, true
		}
	}
	for c := range i.Controllers() {
		if Levels(c.Features).Newest(feature) < level {
			return c.ControllerID, true
		}
	}
	return -1, false
}
