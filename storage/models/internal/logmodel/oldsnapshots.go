package logmodel

import (
	"slices"

	"seedlog/storage/internal/layout"
)

// oldSnapshot is a producer snapshot that a truncation has removed, and that an operator may copy back.
type oldSnapshot struct {
	offset int64
	newest batch // the newest batch that it lists
	files  map[string][]byte
}

// snapshotOffsets returns the offsets of the producer snapshots in the log's folder.
func (m *spec) snapshotOffsets() (offsets []int64) {
	for _, in := range m.mc.d.List(logFolder) {
		if offset, ok := layout.OffsetName(in.Name, layout.SnapshotSuffix); ok {
			offsets = append(offsets, offset)
		}
	}
	return offsets
}

// copySnapshotsAbove keeps the snapshots that a truncation to an offset is about to remove.
func (m *spec) copySnapshotsAbove(truncation int64) {
	for _, offset := range m.snapshotOffsets() {
		old := oldSnapshot{offset: offset, files: map[string][]byte{}}
		for _, b := range m.live() {
			if b.HasProducerID() && !b.IsControl() && b.BaseOffset < offset {
				old.newest = b
			}
		}
		if old.newest.bytes == nil || old.newest.NextOffset() <= truncation {
			continue
		}
		for _, suffix := range []string{layout.SnapshotSuffix, layout.ProducersSuffix} {
			if content, ok := m.mc.d.ReadFile(layout.SegmentName(logFolder, offset, suffix)); ok {
				old.files[suffix] = content
			}
		}
		m.oldSnapshots = append(m.oldSnapshots, old)
	}
}

// putBackSnapshot copies an old snapshot into the folder of the stopped log, if there is one that recovery would
// load and must notice: a later leader has written another producer's batch in the place of its newest one.
func (m *spec) putBackSnapshot() {
	newest := slices.Max(append(m.snapshotOffsets(), m.start))
	for _, old := range m.oldSnapshots {
		at := old.newest.LastOffset()
		replaced := slices.ContainsFunc(m.live(), func(b batch) bool {
			return b.BaseOffset <= at && at <= b.LastOffset() && b.ProducerID != old.newest.ProducerID && b.LeaderEpoch > 0
		})
		if !replaced || old.offset <= newest || old.offset > m.end {
			continue
		}
		m.mc.t.Logf("put back the snapshot at %d", old.offset)
		for _, suffix := range []string{layout.SnapshotSuffix, layout.ProducersSuffix} {
			if content, ok := old.files[suffix]; ok {
				m.mc.d.WriteFile(layout.SegmentName(logFolder, old.offset, suffix), content)
			}
		}
		return
	}
}
