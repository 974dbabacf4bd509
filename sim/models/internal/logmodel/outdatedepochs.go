package logmodel

// This file has the offline repair of a log whose leader-epoch-checkpoint is an old copy, and which has a damaged batch too.

import (
	"slices"

	"seedlog/sim/model"
	"seedlog/storage/checkpoint"
	"seedlog/storage/logtest"
)

// ownRunBytes is the size above which the offline repair takes batches with an unlisted leader epoch for the log's own.
const ownRunBytes = 1 << 20

// salvageWithOutdatedEpochs checks that the repair gives up only the damaged batch, and that the log loads afterwards. The old copy
// lacks the epoch of the last batches. If it is from before a truncation, it lists a higher one for them.
func (d *damagedLog) salvageWithOutdatedEpochs() {
	t := d.m.t
	d.cfg.SegmentBytes = 2 * ownRunBytes
	dir := d.m.openDir(d.t, d.env, logDir)
	must(dir.Load(d.t, nil, nil))
	l := must(dir.Create(d.t, "a", checkpoint.UUID{1}, 0, d.cfg))
	write := func(batches, valueBytes int, epoch int32) {
		for range batches {
			d.append(l, logtest.Batch(1, valueBytes, d.t.UnixMilli()+d.end, nil), epoch, false)
		}
	}

	write(model.Range(t, "listed batches", 1, 4), 20, 1)
	listed, listedEnd := len(d.batches), d.end
	if t.OneIn(2, "copy from before a truncation") {
		write(1, 20, 9)
	}
	file := logFolder + "/" + checkpoint.LeaderEpochFile
	old, _ := d.m.d.ReadFile(file)
	old = slices.Clone(old)
	check(l.TruncateTo(d.t, listedEnd))
	d.batches = d.batches[:listed]
	d.end = listedEnd

	epoch := model.Range[int32](t, "unlisted epoch", 2, 4)
	small := model.Range(t, "small batches", 1, 5)
	write(small, 20, epoch)
	write(3, ownRunBytes/3, epoch)
	l.SetHighWatermark(d.end)
	d.close(l)
	d.m.d.WriteFile(file, old)

	// A single batch does not overrule the list, so the damage must not leave the first unlisted batch alone.
	at := model.Range(t, "batch", 0, listed+small-1)
	if at == listed+1 {
		at = listed
	}
	d.damage(at, "contents", true)
	d.salvage()
}
