package meta

// MirrorFeature is listed in the registration of nodes that support mirrors. It is never finalized, and is hidden
// from clients. While any mirror is read-only, the controller rejects the registration of a node without it.
const MirrorFeature = "seedlog.mirror.version"

// WithMirrors returns the levels with MirrorFeature added.
func (l Levels) WithMirrors() Levels { return l.with(FeatureRange{MirrorFeature, 0, 1}) }

// NodeWithout returns a registered node that does not list the feature, if there is one.
func (i *Image) NodeWithout(feature string) (id int32, found bool) {
	for b := range i.Brokers() {
		if Levels(b.Features).Newest(feature) == 0 {
			return b.ID, true
		}
	}
	for c := range i.Controllers() {
		if Levels(c.Features).Newest(feature) == 0 {
			return c.ControllerID, true
		}
	}
	return -1, false
}
