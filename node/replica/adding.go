package replica

import (
	"slices"

	"seedlog/clock/task"
)

// admitFetched returns storage.ErrFull if the replica is being added by a reassignment, and n more
// bytes of it would crowd out the producers of its directory. Other followers have priority over them.
func (p *Partition) admitFetched(t *task.T, n int) error {
	state := p.m.image.Load().Partition(p.key.Topic, p.key.Partition)
	if state == nil || !slices.Contains(state.AddingReplicas, p.m.self) || slices.Contains(state.ISR, p.m.self) {
		return nil
	}
	return p.log.Dir().AdmitCopy(t, int64(n))
}
