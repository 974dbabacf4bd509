package recovery

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/storage/epoch"
	"seedlog/storage/internal/segment"
)

// correctEpochs adds the leader epochs that are missing from the epoch checkpoint, as when that file was
// restored from an old backup. A leader without those epochs would make its followers truncate.
//
// It reads each durable segment whose stored summary ([segment.Summary]) is missing or disagrees with the
// checkpoint. A batch's CRC does not cover its epoch, so a new epoch is trusted only if the next batch or a
// summary confirms that epoch.
func (p *loading) correctEpochs(t *task.T) error {
	if p.noEpochs || p.adopted() {
		return nil
	}
	pending, corrected := epoch.Entry{Epoch: epoch.None}, false
	confirm := func(witness int32) {
		if pending.Epoch != epoch.None && witness >= pending.Epoch {
			insertEpoch(&p.Epochs, pending)
			corrected = true
		}
		pending.Epoch = epoch.None
	}
	for i, s := range p.Segments {
		if _, agrees := p.summaryOf(i); agrees || s.Size() == 0 || !p.Clean && (i+1 == len(p.Segments) || !p.durable(i)) {
			if p.Epochs.EpochFor(s.Base) == pending.Epoch {
				confirm(pending.Epoch)
			}
			continue
		}
		x := segment.ExtentOf(p.Segments, i)
		v := x.Verifier(s.Base)
		err := s.Walk(t, 0, s.Size(), segment.ReplayChunk, func(sc *segment.Scanner, b *segment.Batch) (bool, error) {
			if err := v.Verify(t, sc, b); err != nil {
				return false, err
			}
			confirm(b.LeaderEpoch)
			if listed := p.Epochs.EpochFor(b.BaseOffset); listed >= 0 && b.LeaderEpoch > listed && !p.wasTruncated(b) {
				pending = epoch.Entry{Epoch: b.LeaderEpoch, Start: b.BaseOffset}
			}
			return true, nil
		})
		if err != nil && !errors.Is(err, segment.ErrBadBatch) { // p.verify reports damaged batches later
			return err
		}
		if m, ok := p.summaryOfSize(s); ok && m.Epoch == pending.Epoch {
			confirm(m.Epoch)
		}
	}
	if pending.Epoch != epoch.None && p.oldSummaries(len(p.Segments)) {
		confirm(pending.Epoch) // the summaries come from an old backup, so assume that the checkpoint does too, and trust the batch
	}
	if !corrected {
		return nil
	}
	p.epochsStale = true
	return p.Folder.Epochs.Write(t, &p.Epochs)
}

// insertEpoch adds e to the cache, and keeps the entries that have both a higher epoch and a higher start
// offset.
func insertEpoch(c *epoch.Cache, e epoch.Entry) {
	before := c.Entries()
	c.Assign(e.Epoch, e.Start)
	for _, later := range before {
		if later.Epoch > e.Epoch && later.Start > e.Start {
			c.Assign(later.Epoch, later.Start)
		}
	}
}
