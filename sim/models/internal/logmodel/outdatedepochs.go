package logmodel

// This file has the logs whose leader-epoch-checkpoint is an old copy.

import (
	"errors"
	"slices"

	"seedlog/sim/model"
	"seedlog/storage"
	"seedlog/storage/checkpoint"
	"seedlog/storage/logtest"
)

// ownRunBytes is the size above which the offline repair takes batches with an unlisted leader epoch for the log's own.
const ownRunBytes = 1 << 20

const epochsFile = logFolder + "/" + checkpoint.LeaderEpochFile

// fillListed creates a log with a few batches, and returns a copy of its list of epochs. That copy lacks the epochs of all later
// batches. If it is from before a truncation, it lists a higher one for them.
func (d *damagedLog) fillListed() (l *storage.Log, old []byte) {
	l = d.create()
	d.write(l, model.Range(d.m.t, "listed batches", 1, 4), 20, 1)
	listed, listedEnd := len(d.batches), d.end
	if d.m.t.OneIn(2, "copy from before a truncation") {
		d.write(l, 1, 20, 9)
	}
	old, _ = d.m.d.ReadFile(epochsFile)
	old = slices.Clone(old)

	check(l.TruncateTo(d.t, listedEnd))
	d.batches = d.batches[:listed]
	d.end = listedEnd
	return l, old
}

func (d *damagedLog) write(l *storage.Log, batches, valueBytes int, epoch int32) {
	for range batches {
		d.append(l, logtest.Batch(1, valueBytes, d.t.UnixMilli()+d.end, nil), epoch, false)
	}
}

// startWithOutdatedEpochs checks that a start keeps consecutive batches above the recovery point that agree on an unlisted epoch.
func (d *damagedLog) startWithOutdatedEpochs() {
	t := d.m.t
	d.cfg.SegmentBytes = ownRunBytes
	l, old := d.fillListed()
	check(errors.Join(l.Syncer().Flush(d.t), l.Dir().Checkpoints().WriteRecoveryPoints(d.t)))
	d.write(l, model.Range(t, "unlisted batches", 2, 5), 20, model.Range[int32](t, "unlisted epoch", 2, 4))
	check(l.Dir().Close(d.t))
	d.m.d.WriteFile(epochsFile, old)

	expect("lost batches", len(d.lost(d.open())), 0)
}

// salvageWithOutdatedEpochs checks that the repair gives up only a damaged batch, and that the log loads afterwards.
func (d *damagedLog) salvageWithOutdatedEpochs() {
	t := d.m.t
	d.cfg.SegmentBytes = 2 * ownRunBytes
	l, old := d.fillListed()
	listed := len(d.batches)
	epoch := model.Range[int32](t, "unlisted epoch", 2, 4)
	small := model.Range(t, "small batches", 1, 5)
	d.write(l, small, 20, epoch)
	d.write(l, 3, ownRunBytes/3, epoch)
	l.SetHighWatermark(d.end)
	d.close(l)
	d.m.d.WriteFile(epochsFile, old)

	// A single batch does not overrule the list, so the damage must not leave the first unlisted batch alone.
	at := model.Range(t, "batch", 0, listed+small-1)
	if at == listed+1 {
		at = listed
	}
	d.damage(at, "contents", true)
	d.salvage()
}
