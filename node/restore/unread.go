package restore

// This file keeps the restored groups from skipping input; see package unread.

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/node/config"
	"seedlog/node/group"
	"seedlog/node/internal/backup/catalog"
	"seedlog/node/internal/bucket"
	"seedlog/node/internal/groups/unread"
	"seedlog/node/internal/tiering/salvage"
)

// startWithin is the time that a plan allows for the downloads and the start of the cluster. All nodes and attempts
// share the plan, so its settings cannot follow the clock.
const startWithin = 6 * time.Hour //fixed: is added to stored settings, and never awaited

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
		at.lifted = unread.Lifted(new(defaults.Topic(p.topic.settings)), backlog, t.UnixMilli()+startWithin.Milliseconds())
		return err
	}); err != nil {
		return err
	}
	lifts := map[*topic]*unread.Lift{}
	var topics []*topic
	for _, p := range behind {
		if lifts[p.topic] == nil {
			lifts[p.topic], topics = new(unread.Lift), append(topics, p.topic)
		}
		lifts[p.topic].Add(lowest[p].Position, lowest[p].lifted)
	}
	for _, x := range topics {
		lift := lifts[x]
		if len(lift.Settings) > 0 && !mirrors(x.settings) {
			c.warnf("%s: %s.", x.name, lift.Text(x.settings))
			maps.Copy(x.settings, lift.Settings)
		}
	}
	return nil
}

// warnOfLateStart adds a warning to r if the plan is too old for its settings to keep the groups' input.
func (p *plan) warnOfLateStart(r *Report, nowMs int64) {
	if r != nil && nowMs-p.WrittenMs > startWithin.Milliseconds() && len(p.Offsets)+len(p.Shares) > 0 {
		r.warnf("This restore began more than %.0f hours ago, so retention or compaction may remove records before their groups read them. "+
			"Unless the cluster is running already, restore all nodes again with a new --cluster-id, or start them with cleanup paused; see docs/groups.md.", startWithin.Hours())
	}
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
const goneMax = 1000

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
			l.Start = max(l.Start, o.Offset.Offset)
			if l.Start < l.End {
				r.Gone = append(r.Gone, Gone{o.Key.Group, l})
			}
		}
	}
	var gone unread.Gone
	for _, g := range r.Gone {
		gone.Add(g.Topic, unread.Position{Group: g.Group, Partition: g.Partition, Offset: g.Start}, g.End)
	}
	texts := 0
	for topic, text := range gone.Texts() {
		texts++
		if texts <= goneMax {
			r.warnf("%s: %s.", topic, text)
		}
	}
	if n := texts - goneMax; n > 0 {
		r.warnf("Groups skip offsets in %d more cases, which --format json lists as goneInput.", n)
	}
}
