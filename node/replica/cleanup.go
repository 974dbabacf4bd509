package replica

import "seedlog/node/internal/logs/cleaner"

// cleanable adapts a Partition to cleaner.Replica.
type cleanable struct{ *Partition }

// cleanables yields this broker's partitions to the log cleaner. It yields none while topic settings may be
// stale; see maintenance.settingsCurrent.
func (m *maintenance) cleanables(yield func(cleaner.Replica) bool) {
	if !m.settingsCurrent.Load() {
		return
	}
	for _, p := range m.partitions() {
		if !yield(cleanable{p}) {
			return
		}
	}
}

// FullyReplicated implements cleaner.Replica.
func (p cleanable) FullyReplicated() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.reg.ISR) == len(p.reg.Replicas) && !p.moves.MovingLocked()
}

// LogStartMoved implements cleaner.Replica.
func (p cleanable) LogStartMoved() { p.notifyWaiters() }
