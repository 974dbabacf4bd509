package cluster

import "seedlog/checker"

// removalsTag is Seedlog's tagged field of NoOpRecord and PartitionRecord.
const removalsTag = 10050

// removalsChange records a deletion or an expiry in a partition.
type removalsChange struct {
	index        int32
	topic        ID
	expiredBelow int64
}

func (r *reader) noOp() (rec any) {
	rec = noOp{}
	r.tags(func(tag uint64, in *reader) {
		if tag == removalsTag {
			rec = removalsChange{in.int32(), in.uuid(), in.expiredBelow()}
		}
	})
	return rec
}

func (r *reader) expiredBelow() int64 {
	r.take(8 + 4) // the offset and the leader epoch of the last deletion
	return r.int64()
}

// removals checks I23 for the controller: tombstones and markers may expire only once every replica has them.
func (s *State) removals(r removalsChange, at int64) {
	p := s.Find(r.topic, r.index)
	if p == nil {
		return
	}
	if r.expiredBelow < p.ExpiredBelow || r.expiredBelow > p.ExpiredBelow && len(p.ISR) < len(p.Replicas) {
		s.v.Failf(checker.CompactionKeepsLatest, p.Name(), "the expiry bound moves from %d to %d with the ISR %v of the replicas %v (metadata offset %d)",
			p.ExpiredBelow, r.expiredBelow, p.ISR, p.Replicas, at)
	}
	p.ExpiredBelow = r.expiredBelow
}
