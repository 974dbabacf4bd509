package producermodel

// This file has the steps that change a state otherwise than by a leader's append: copying, truncating and expiring.

import (
	"maps"
	"slices"

	"seedlog/sim/model"
	"seedlog/storage/producer"
)

// copyAfterGap applies a batch whose predecessors compaction has removed, as a follower does.
func (m *machine) copyAfterGap() {
	_, batches := m.epoch(model.Pick(m.t, "pid", pids))
	if len(batches) == 0 {
		return
	}
	a := *batches[len(batches)-1]
	a.FirstSeq = addSequence(a.LastSeq, model.Range[int32](m.t, "step", 2, 3))
	a.LastSeq = a.FirstSeq
	a.FirstOffset, a.LastOffset = m.end, m.end
	m.s.SetClock(m.now)
	m.s.Apply(&a)
	m.log = append(m.log, event{append: &a})
	m.end++
}

// truncate takes the last few batches back, if the state can. It must be able to if it has applied them above a known
// high watermark.
func (m *machine) truncate() {
	keep := len(m.log) - model.Range(m.t, "batches", 1, 4)
	if keep < 0 {
		return
	}
	end := m.log[keep].offset()
	possible := m.undoable == m.s && end >= max(m.undoFrom, m.hw)
	m.t.Same("the truncation is undone", m.s.Undo(end), possible)
	if possible {
		m.log = m.log[:keep]
		m.end = end
		clear(m.verified)
	}
}

// crowd plays with hundreds of producers in a state of its own. A clone must not see later changes.
func crowd(t *model.T) {
	t.Logf("crowd")
	s := producer.NewState(0)
	lastMs := map[int64]int64{}
	compare := func(s *producer.State, want map[int64]int64) {
		var ids []int64
		for e := range s.All() {
			if found, ok := s.Entry(e.ProducerID); !ok || found.LastTimestamp != want[e.ProducerID] {
				t.Fatalf("producer %d is %+v, and last wrote at %d", e.ProducerID, found, want[e.ProducerID])
			}
			ids = append(ids, e.ProducerID)
		}
		t.Same("the producers", ids, slices.Sorted(maps.Keys(want)))
		t.Same("their number", s.Len(), len(want))
	}
	for now := int64(1); now < 6; now++ {
		clone, cloned := s.Clone(), maps.Clone(lastMs)
		spread := model.Pick(t, "spread of IDs", []int64{1, 1000})
		for range model.Range(t, "batches", 0, 300) {
			id := s.End() + t.Rand.Int64N(spread)
			s.Apply(&producer.Append{ProducerID: id, FirstOffset: s.End(), LastOffset: s.End(), MaxTimestamp: now})
			lastMs[id] = now
		}
		expirationMs := model.Range[int64](t, "expiration", 0, 3)
		if t.OneIn(4, "expire while loading") {
			s.Load(s.End(), s.Entries(), now, expirationMs)
		} else {
			s.Expire(now, expirationMs)
		}
		maps.DeleteFunc(lastMs, func(_, ms int64) bool { return now-ms >= expirationMs })
		compare(s, lastMs)
		compare(clone, cloned)
	}
}

// readDamaged checks that a snapshot or a producer list is refused if it is truncated, or has a byte too many.
func (m *machine) readDamaged() {
	damage := func(b []byte) []byte {
		if m.t.OneIn(3, "longer") {
			return append(b, 0)
		}
		return b[:model.Range(m.t, "bytes", 0, len(b)-1)]
	}
	_, snapshotErr := producer.Restore(m.end, damage(m.s.FullSnapshot()), m.now)
	_, listErr := producer.DecodeCensus(damage(m.s.Census().Encode()))
	if snapshotErr == nil || listErr == nil {
		m.t.Fatalf("damage is overlooked: %v, %v", snapshotErr, listErr)
	}
}
