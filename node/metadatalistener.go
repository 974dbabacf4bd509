package node

import (
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/node/quorum"
)

// listenerFunc adapts a function to quorum.Listener.
type listenerFunc func(t *task.T, d *meta.Delta)

func (f listenerFunc) MetadataChanged(t *task.T, d *meta.Delta) { f(t, d) }

// registeredListener wraps a listener, and passes on no metadata until the image contains the registration of
// this broker process. Earlier images may be older than the broker's logs, for example after the disk with the
// metadata log was replaced. Acting on such an image would take live replicas for strays and move them away,
// and then create an empty log for a replica that the controller believes to have data.
type registeredListener struct {
	next       quorum.Listener
	registered func(*meta.Image) bool

	started bool
	deleted []meta.UUID // topics deleted in the deltas that were held back
}

// MetadataChanged implements quorum.Listener. The first delta that it passes on describes the whole image; see
// meta.Image.Full.
func (r *registeredListener) MetadataChanged(t *task.T, d *meta.Delta) {
	if !r.started {
		r.deleted = append(r.deleted, d.Deleted...)
		if !r.registered(d.To) {
			return
		}
		d = d.To.Full()
		d.Deleted, r.deleted, r.started = r.deleted, nil, true
	}
	r.next.MetadataChanged(t, d)
}
