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
// metadata log was replaced. If the broker acted on such an image, it would move away the logs that the image
// does not list yet. When a later image listed those replicas, the broker would create empty logs for them.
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
		d.Deleted = r.deleted
		r.deleted = nil
		r.started = true
	}
	r.next.MetadataChanged(t, d)
}
