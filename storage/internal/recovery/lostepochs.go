package recovery

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/segment"
)

// rebuildEpochs rebuilds the leader epochs below the recovery point from the batch headers. loading.check adds
// the later epochs.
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
			r.damaged = r.damaged && err == nil // if a bad batch stopped the scan, skip the checkpoint write below: the cache may lack durable epochs
			break
		}
	}
	if r.confirm(); !r.damaged {
		return nil
	}
	p.noEpochs = false // a batch has a damaged epoch; Survey and Repair need an epoch checkpoint to find and replace that batch
	return p.Folder.Epochs.Write(t, &p.Epochs)
}

// epochRebuilder fills a leader epoch cache from consecutive batches. The CRC does not cover a batch's epoch,
// so an epoch that is out of order with the neighboring batches is skipped.
type epochRebuilder struct {
	cache   *epoch.Cache
	pending epoch.Entry // the previous batch's epoch and offset, until the next batch confirms them
	damaged bool
}

func (r *epochRebuilder) add(e int32, offset int64) {
	switch {
	case e == epoch.None: // messages of magic 0 and 1 have no epoch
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
