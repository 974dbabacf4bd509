package recovery

import (
	"math"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/segment"
)

// manifestIndex holds the entries of a [folder.Manifest] by base offset. They are the valid versions of the
// sealed segments in the offsets [from, to).
type manifestIndex struct {
	versions map[int64][]folder.Version
	from, to int64
	// ends maps a segment's base offset to the offset after its last batch, for the segments that readManifest has
	// read.
	ends map[int64]int64
}

func (p *loading) readManifest(t *task.T, infos []disk.Info) error {
	if err := p.Folder.Manifest.Read(t, infos); err != nil || !p.Folder.Manifest.Exists() {
		return err
	}
	x := manifestIndex{versions: map[int64][]folder.Version{}, ends: map[int64]int64{}, from: math.MaxInt64}
	for _, v := range p.Folder.Manifest.Versions() {
		x.versions[v.Base] = append(x.versions[v.Base], v)
		x.from, x.to = min(x.from, v.Base), max(x.to, v.End)
	}
	p.manifest = x
	for _, s := range p.Segments {
		if !slices.ContainsFunc(x.versions[s.Base], p.Folder.Manifest.ReachesEnd) || !p.Folder.HasPeers {
			continue
		}
		if last, ok, err := p.lastBatch(t, s); err != nil {
			return err
		} else if ok {
			x.ends[s.Base] = last.NextOffset()
		}
	}
	return nil
}

func (x *manifestIndex) has(v folder.Version) bool { return slices.Contains(x.versions[v.Base], v) }

// outdated reports whether segment i is an obsolete version, such as one restored from a backup: the manifest
// lists no version with its size and end offset. Such a segment can only be repaired from another replica, so
// the result is always false if the partition has no other replica.
func (p *loading) outdated(i int) bool {
	s, x := p.Segments[i], &p.manifest
	if !p.Folder.HasPeers || i+1 == len(p.Segments) || s.Size() == 0 || s.Base < x.from || s.Base >= x.to {
		return false
	}
	return !slices.ContainsFunc(x.versions[s.Base], func(v folder.Version) bool { return v.Bytes == s.Size() && !p.endsEarly(s, v.End) })
}

// endsEarly reports whether a segment's batches end below an offset that the manifest requires them to reach.
func (p *loading) endsEarly(s *segment.Segment, end int64) bool {
	next, known := p.manifest.ends[s.Base]
	return known && next < end && p.Folder.Manifest.ReachesEnd(folder.Version{Base: s.Base, End: end, Bytes: s.Size()})
}

// checkOutdated returns ErrCorrupt if loading.outdated is true for any segment. In that case it also raises
// the recovery point above all segments that the manifest covers, because the manifest lists only segments
// that were durable.
func (p *loading) checkOutdated(t *task.T) error {
	for i, s := range p.Segments {
		if !p.outdated(i) {
			continue
		}
		if to := p.Segments[max(i+1, segment.Floor(p.Segments, p.manifest.to))].Base; p.Point < to {
			p.Point, p.StorePoint = to, true
			if err := p.correctEpochs(t); err != nil {
				return err
			}
		}
		p.End = s.Base
		return p.corrupt(s.Base, segment.ErrOutdated)
	}
	return nil
}

// oldSummaries reports whether one of the first n segments has no stored [segment.Summary] that matches it,
// although Seedlog shut down cleanly. That is a sign that an old backup was copied over the log's folder. The
// result is always false if the partition has no other replica.
func (p *loading) oldSummaries(n int) bool {
	if !p.Clean || !p.Folder.HasPeers || p.adopted() || !p.ranLast() {
		return false
	}
	for i, s := range p.Segments[:n] {
		m, ok := p.summaryOfSize(s)
		if sealed := i+1 < len(p.Segments); sealed && (!ok || m.End != p.Segments[i+1].Base) || !ok && s.Size() > 0 {
			return true
		}
	}
	return false
}

// settleManifest updates the manifest to match the loaded log. The two differ if the log has lost segments, or
// has kept outdated segments because there is no other replica to repair them from.
func (p *loading) settleManifest(t *task.T) error {
	list, end := folder.Versions(p.Segments, p.manifest.to), p.Segments[0].Base
	if n := len(list); n > 0 {
		end = list[n-1].End
	}
	if end >= p.manifest.to && !slices.ContainsFunc(list, func(v folder.Version) bool { return !p.manifest.has(v) }) {
		return nil
	}
	return p.Folder.Manifest.Store(t, list)
}
