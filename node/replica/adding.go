package replica

import (
	"slices"

	"seedlog/clock/task"
)

// admitFetched returns storage.ErrFull if a reassignment is adding the replica and n more bytes would take
// disk space that producers need. All other followers are allowed to use that space.
func (p *Partition) admitFetched(t *task.T, n int) error {
	if !p.beingAdded(p.env.self) {
		return nil
	}
	return p.log.Dir().AdmitCopy(t, int64(n))
}

// beingAdded reports whether a reassignment is adding a replica on broker, and that replica is not in the ISR
// yet.
func (p *Partition) beingAdded(broker int32) bool {
	state := p.env.image.Load().Partition(p.key.Topic, p.key.Partition)
	return state != nil && slices.Contains(state.AddingReplicas, broker) && !slices.Contains(state.ISR, broker)
}
