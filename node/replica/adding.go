package replica

import (
	"slices"

	"seedlog/clock/task"
)

// admitFetched returns storage.ErrFull if the replica is being added by a reassignment, and n more
// bytes of it would crowd out the producers of its directory. Other followers have priority over them.
func (p *Partition) admitFetched(t *task.T, n int) error {
	if !p.beingAdded(p.m.self) {
		return nil
	}
	return p.log.Dir().AdmitCopy(t, int64(n))
}

// beingAdded reports whether a reassignment adds a broker's replica, which is not in sync yet.
func (p *Partition) beingAdded(broker int32) bool {
	state := p.m.image.Load().Partition(p.key.Topic, p.key.Partition)
	return state != nil && slices.Contains(state.AddingReplicas, broker) && !slices.Contains(state.ISR, broker)
}
