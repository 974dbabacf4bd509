package storage

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/storage/producer"
)

// restoreSnapshots writes the producer snapshots that are missing between segments. Without them, the
// log would forget producers once their batches are deleted. It gives up at damage, which is for repair.
func (p *loading) restoreSnapshots(t *task.T) error {
	l := p.l
	have := slices.Clone(l.knownSnapshots().offsets) // loadProducers has listed them
	var state *producer.State
	for i, s := range p.segs {
		n, exists := slices.BinarySearch(have, s.base)
		_, listed := slices.BinarySearch(p.snapshots, s.base)
		if torn := listed && s.base > p.checkpoint; i == 0 || exists || torn { // see settleSnapshots
			continue
		}
		var err error
		if state == nil || n > 0 && have[n-1] > state.End() {
			state, err = l.newestProducers(t, p.segs, have[:n])
		}
		if err == nil {
			err = replayProducers(t, p.segs[:i], state, state.End(), s.base, nil)
		}
		if errors.Is(err, errBadBatch) {
			break
		} else if err != nil {
			return err
		}
		state.OnHighWatermark(s.base)
		state.Expire(t.UnixMilli(), l.cfg.ProducerExpirationMs)
		if err := l.replaceSnapshot(t, s.base, state.Snapshot()); err != nil {
			return err
		}
	}
	if state == nil {
		return nil
	}
	return l.env.Disk.SyncDir(t, l.path)
}

// newestProducers is the state of the last good one of the snapshots, or an empty one.
func (l *Log) newestProducers(t *task.T, segs []*segment, snapshots []int64) (*producer.State, error) {
	state := producer.NewState(segs[0].base)
	for _, o := range slices.Backward(snapshots) {
		if err := l.loadSnapshot(t, segs, o, state); !errors.Is(err, producer.ErrSnapshot) {
			return state, err
		}
	}
	return state, nil
}

// loadSnapshot replaces the state by the snapshot at the offset. Since an older snapshot was written,
// Kafka's cleaner may have removed one of its open transactions with the marker. No replay would end
// that transaction, so it is ended here.
func (l *Log) loadSnapshot(t *task.T, segs []*segment, offset int64, state *producer.State) error {
	entries, err := l.readSnapshot(t, offset)
	if err != nil {
		return err
	}
	for i := range entries {
		e := &entries[i]
		if offset >= segs[len(segs)-1].base || e.TxnFirstOffset == producer.None {
			continue
		}
		b, dense, err := l.nextBatchOf(t, segs, e.ProducerID, e.TxnFirstOffset)
		switch {
		case errors.Is(err, errBadBatch): // the snapshot knows more than a damaged log
		case err != nil:
			return err
		case dense: // nothing was compacted, although the first batches may be deleted
		case b == nil || !b.IsControl() && b.BaseOffset >= offset:
			e.TxnFirstOffset = producer.None
		}
	}
	state.Load(offset, entries, t.UnixMilli(), l.Config().ProducerExpirationMs)
	return nil
}

// nextBatchOf returns the producer's first batch that reaches the offset, or nil. An emptied marker does
// not count. dense says that compaction has removed no batch or marker before it.
func (l *Log) nextBatchOf(t *task.T, segs []*segment, id, offset int64) (found *batch, dense bool, err error) {
	dense, next := true, max(offset, segs[0].base)
	for _, s := range segs[max(floorSegment(segs, offset), 0):] {
		dense = dense && s.base <= next
		if _, err := s.load(t, l.Config().IndexIntervalBytes); err != nil {
			return nil, false, err
		}
		pos, err := s.floor(t, offset-1, new([]byte))
		if err != nil {
			return nil, false, err
		}
		err = s.walk(t, pos, s.size.Load(), replayChunk, func(_ *scanner, b *batch) (bool, error) {
			dense, next = dense && b.BaseOffset <= next && b.Count > 0, max(next, b.NextOffset())
			if b.ProducerID == id && b.LastOffset() >= offset && (b.Count > 0 || !b.IsControl()) {
				found = b
			}
			return found == nil, nil
		})
		if found != nil || err != nil {
			return found, dense, err
		}
	}
	return nil, dense, nil
}
