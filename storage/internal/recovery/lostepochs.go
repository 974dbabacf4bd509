package recovery

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/segment"
)

// rebuildEpochs finds the leader epochs below the recovery point in the batches. The check adds the rest.
func (p *loading) rebuildEpochs(t *task.T) error {
	r := epochRebuilder{cache: &p.Epochs, pending: epoch.Entry{Epoch: epoch.None}}
	for i, s := range p.Segments {
		trusted := p.Clean || i+1 < len(p.Segments) && p.durable(i)
		err := s.Walk(t, 0, s.Size(), segment.ReplayChunk, func(_ *segment.Scanner, b *segment.Batch) (bool, error) {
			if !trusted && b.LastOffset() >= p.Point {
				return false, nil
			}
			r.add(b.LeaderEpoch, b.BaseOffset)
			return true, nil
		})
		if err != nil && (trusted || !errors.Is(err, segment.ErrBadBatch)) {
			return p.badTrusted(s, err)
		}
		if !trusted {
			r.damaged = r.damaged && err == nil // the file must not lack durable epochs
			break
		}
	}
	if r.confirm(); !r.damaged {
		return nil
	}
	p.noEpochs = false // Survey and Repair need the file to find the batch and to accept its copy
	return p.Folder.Epochs.Write(t, &p.Epochs)
}

// epochRebuilder fills a cache from consecutive batches. No CRC covers their epochs, so it leaves out one
// that does not lie between those of its neighbors.
type epochRebuilder struct {
	cache   *epoch.Cache
	pending epoch.Entry // the previous batch, which the next one confirms
	damaged bool
}

func (r *epochRebuilder) add(e int32, offset int64) {
	switch {
	case e == epoch.None: // magic 0 and 1 have none
		return
	case e >= r.pending.Epoch:
		r.confirm()
	case e < r.cache.Latest():
		r.damaged = true
		return
	default:
		r.damaged = true
	}
	r.pending = epoch.Entry{Epoch: e, Start: offset}
}

func (r *epochRebuilder) confirm() {
	if r.pending.Epoch > r.cache.Latest() {
		r.cache.Assign(r.pending.Epoch, r.pending.Start)
	}
}
