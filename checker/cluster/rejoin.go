package cluster

import "slices"

// NotRejoined returns a partition whose ISR the broker has not been in since it registered with the given epoch, or
// nil. The partition has a leader, and the broker has seen its latest change, given that the broker has read the
// metadata up to the offset seen. Replicas that were assigned later or are still being added do not count.
func (s *State) NotRejoined(broker int32, epoch, seen int64) *Partition {
	if s.snapshotEnd > epoch {
		return nil // a snapshot does not show earlier ISRs
	}
	for _, p := range s.Partitions {
		assigned := p.Placed < epoch && slices.Contains(p.Replicas, broker) && !slices.Contains(p.Adding, broker)
		if assigned && p.Leader >= 0 && p.changed <= seen && !slices.Contains(p.ISR, broker) && p.lastInISR[broker] <= epoch {
			return p
		}
	}
	return nil
}

// noteChange records that p changes at the given metadata offset. Call it before updating p.ISR.
func (p *Partition) noteChange(at int64) {
	p.changed = at
	if p.lastInISR == nil {
		p.lastInISR = make(map[int32]int64)
	}
	for _, id := range p.ISR {
		p.lastInISR[id] = at
	}
}
