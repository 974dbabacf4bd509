package restore

// This file keeps the restored groups from skipping input; see package unread.

import (
	"cmp"
	"maps"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/config"
	"seedlog/node/group"
	"seedlog/node/internal/groups/unread"
	"seedlog/node/internal/remote/bucket"
	"seedlog/node/internal/remote/catalog"
	"seedlog/node/internal/remote/salvage"
)

// slowest is the lowest restored offset of a partition, with the settings that keep the records from there on.
type slowest struct {
	unread.Position
	lifted map[string]string
}

// keepUnread lifts the limits by which the new cluster would soon remove records that a group has yet to read.
func (b *recordBackup) keepUnread(t *task.T, store objstore.Store, c *cluster, node *config.Config, offsets []group.CommittedOffset) error {
	lowest := map[*partition]*slowest{}
	var behind []*partition
	for _, o := range offsets {
		p := c.topics[o.Key.Topic].partitions[o.Key.Partition]
		if o.Offset.Offset >= p.end() || lowest[p] != nil && lowest[p].Offset <= o.Offset.Offset {
			continue
		}
		if lowest[p] == nil {
			behind = append(behind, p)
		}
		lowest[p] = &slowest{Position: unread.Position{Group: o.Key.Group, Partition: p.index, Offset: o.Offset.Offset}}
	}
	defaults := c.settingsOn(node)
	if err := each(t, len(behind), func(t *task.T, i int) (err error) {
		p, at := behind[i], lowest[behind[i]]
		backlog := unread.Backlog{Bytes: p.bytesFrom(at.Offset), Older: func(unixMs int64) (older bool) {
			older, readErr := b.olderThan(t, store, p, at.Offset, unixMs)
			err = cmp.Or(err, readErr)
			return older
		}}
		at.lifted = unread.Lifted(new(defaults.Topic(p.topic.settings)), backlog, t.UnixMilli())
		return err
	}); err != nil {
		return err
	}
	for _, p := range behind {
		at, settings := lowest[p], p.topic.settings
		for name, value := range at.lifted { //order: filters a map
			if settings[name] == value {
				delete(at.lifted, name)
			}
		}
		if len(at.lifted) > 0 && !mirrors(settings) {
			c.warnf("%s: %s.", p.topic.name, unread.LiftedText(at.Position, at.lifted, settings))
			maps.Copy(settings, at.lifted)
		}
	}
	return nil
}

// bytesFrom returns the size of the remote segments and extents that have records from an offset on.
func (p *partition) bytesFrom(offset int64) int64 {
	var d Partition
	d.addSegments(p.manifest.From(offset))
	d.add(p.extentsFrom(offset))
	return d.Bytes
}

func (p *partition) extentsFrom(offset int64) []catalog.Extent {
	return slices.DeleteFunc(slices.Clone(p.local.Extents), func(e catalog.Extent) bool { return e.End <= offset || e.Stale || e.Bytes == 0 })
}

// olderThan reports whether the first record from an offset on is older than a time. For a remote segment, which
// expires as a whole, its newest record counts. The catalog has only each extent's newest timestamp, so olderThan may
// have to read one extent.
func (b *recordBackup) olderThan(t *task.T, store objstore.Store, p *partition, offset, unixMs int64) (older bool, err error) {
	for _, e := range p.manifest.From(offset) {
		if !e.IsGap() {
			return e.NewestMs() < unixMs, nil
		}
	}
	extents := p.extentsFrom(offset)
	switch {
	case len(extents) == 0:
		return false, nil
	case extents[0].MaxTimestamp < unixMs:
		return extents[0].MaxTimestamp >= 0, nil
	case slices.ContainsFunc(p.local.Extents, func(e catalog.Extent) bool { return e.End <= offset && !e.Stale && e.MaxTimestamp >= unixMs }):
		return false, nil // retention stops at that earlier record
	}
	err = extentReader{store, b.Catalog, extents[:1]}.read(t, salvage.Range{From: offset, To: extents[0].End}, func(_ salvage.Range, data []byte) bool {
		for len(data) > 0 {
			h, batch, err := catalog.FirstBatch(data)
			if err != nil || h.NextOffset() > offset && h.MaxTimestamp >= 0 {
				older = err == nil && h.MaxTimestamp < unixMs
				return false
			}
			data = data[len(batch):]
		}
		return true
	})
	if bucket.IsLost(err) {
		return true, nil
	}
	return older, err
}

// goneMax is the most warnings about input that is gone. Report.Gone has all.
const goneMax = 100

// addGone adds to r the lost and skipped offsets that a group has yet to read, and warns of all of r.Gone.
func (r *Report) addGone(offsets []group.CommittedOffset) {
	missing := map[Lost][]Lost{} // the keys have no offsets
	for _, l := range slices.Concat(r.Lost, r.Skipped) {
		key := Lost{Topic: l.Topic, Partition: l.Partition}
		missing[key] = append(missing[key], l)
	}
	r.Gone = slices.Clone(r.Gone)
	for _, o := range offsets {
		for _, l := range missing[Lost{Topic: o.Key.Topic, Partition: o.Key.Partition}] {
			if l.Start = max(l.Start, o.Offset.Offset); l.Start < l.End {
				r.Gone = append(r.Gone, Gone{o.Key.Group, l})
			}
		}
	}
	for _, g := range r.Gone[:min(len(r.Gone), goneMax)] {
		r.warnf("%s: %s.", g.Topic, unread.GoneText(unread.Position{Group: g.Group, Partition: g.Partition, Offset: g.Start}, g.End))
	}
	if n := len(r.Gone) - goneMax; n > 0 {
		r.warnf("Groups skip %d more ranges of offsets, which --format json lists as goneInput.", n)
	}
}
