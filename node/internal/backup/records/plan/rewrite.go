package plan

import (
	"cmp"
	"slices"

	"seedlog/node/internal/backup/catalog"
)

// Limits decides when records that are already backed up are worth copying again.
type Limits struct {
	// PackBytes is the size at which a pack is full.
	PackBytes int64
	// Extents is the number of extents in the catalog above which small extents are merged. MergeWidth is the
	// least number of extents that one merge combines.
	Extents, MergeWidth int
	// WasteBytes is how much obsolete data is always tolerated. Records are copied again to free space only if
	// more than this is wasted.
	WasteBytes int64
	// RewriteBytes is how much one broker copies for one cut to make the backup smaller, or to erase a deleted
	// topic. The last job may exceed it.
	RewriteBytes int64
}

// span is the offsets [from, to), and the size of the extents that hold them.
type span struct{ from, to, bytes int64 }

// addSpan appends s to a sorted list, or extends the last span if s adjoins it.
func addSpan(list []span, s span) []span {
	if n := len(list); n > 0 && list[n-1].to == s.from {
		list[n-1].to, list[n-1].bytes = s.to, list[n-1].bytes+s.bytes
		return list
	}
	return append(list, s)
}

// repairs returns the offset ranges of b that must be copied again: those of stale extents, and the gaps
// before and between the extents.
func repairs(b *catalog.Partition, s *Sample) (list []span) {
	next := floor(b, s)
	for _, e := range b.Extents {
		if e.End <= next {
			continue
		}
		if e.Stale {
			list = addSpan(list, span{from: next, to: e.End})
		} else if e.Base > next {
			list = addSpan(list, span{from: next, to: e.Base})
		}
		next = e.End
	}
	return list
}

// addRewrites adds the jobs that repair the backup, and those that make it smaller.
func (p *Planner) addRewrites(jobs map[int32][]Job, samples []Sample) {
	sparse := p.sparsePacks()
	spent := map[int32]int64{}
	extents := 0
	for _, b := range p.Catalog.Partitions {
		extents += len(b.Extents)
	}
	// Optional rewrites only make the backup smaller. They are skipped while earlier rewrites wait for AdoptCut:
	// rewriting a compacted log usually requires another cut, so if every cut added rewrites, AdoptCut might never
	// run.
	optional := len(p.undo) == 0
	for i := range samples {
		s := &samples[i]
		b := p.partition(s.Key)
		if b == nil || !p.matches(s) || len(b.Extents) == 0 || b.Extents[len(b.Extents)-1].End > s.Cut.Offset {
			continue
		}
		spans := repairs(b, s)
		if p.outdated[s.Key] {
			spans = []span{{from: min(floor(b, s), s.Cut.Offset), to: s.Cut.Offset}}
		} else if len(spans) == 0 && optional && spent[s.Leader] < p.limits.RewriteBytes {
			spans = p.savings(b, s, sparse, extents > p.limits.Extents, p.limits.RewriteBytes-spent[s.Leader])
		}
		for _, x := range spans {
			jobs[s.Leader] = append(jobs[s.Leader], s.job(x.from, x.to, true))
			spent[s.Leader] += x.bytes
		}
	}
}

// savings returns the offsets of a partition whose rewrite makes the backup or its catalog smaller, or frees a
// pack with bytes of a deleted topic. That can be all of a large log, so it takes only about budget bytes of those.
func (p *Planner) savings(b *catalog.Partition, s *Sample, sparse map[int64]bool, merge bool, budget int64) (list []span) {
	from := floor(b, s)
	extents := b.Extents
	bytes := int64(0)
	for len(extents) > 0 && extents[0].End <= from {
		extents = extents[1:]
	}
	for _, e := range extents {
		bytes += int64(e.Bytes)
	}
	shrunk := bytes-s.Bytes > max(s.Bytes/2, p.limits.WasteBytes)
	var first, end int
	if merge {
		first, end = p.mergeable(extents)
	}
	for i, e := range extents {
		compacted := shrunk && max(e.Base, from) < s.CleanerOffset
		merged := first <= i && i < end
		erases := p.erasure.packs[e.Pack] && budget > 0
		if compacted || sparse[e.Pack] || merged || erases {
			budget -= int64(e.Bytes)
			list = addSpan(list, span{max(e.Base, from), e.End, int64(e.Bytes)})
		}
	}
	return list
}

// mergeable returns a range extents[first:end] of small extents to merge, which is empty if there is none. The
// merged extent must be several times as large as the first in the range. That extent is often the result of an
// earlier merge, so this rule keeps a record from being copied more than a few times.
func (p *Planner) mergeable(extents []catalog.Extent) (first, end int) {
	width := p.limits.MergeWidth
	runEnd := len(extents)
	bytes := int64(0)
	for i, e := range slices.Backward(extents) {
		size := int64(e.Bytes)
		if size > p.limits.PackBytes/8 {
			runEnd = i
			bytes = 0
			continue
		}
		bytes += size
		if runEnd-i >= width && bytes >= size*int64(width)/2 {
			first, end = i, runEnd
		}
	}
	return first, end
}

// usedBytes returns, by pack ID, the size of the extents that are not deleted. A pack with records that the
// cluster has lost counts as full, because no leader could copy those records to another pack.
func (p *Planner) usedBytes() map[int64]int64 {
	c := p.Catalog
	used := make(map[int64]int64, len(c.Packs))
	for t, b := range c.Partitions {
		for i := 0; i < len(b.Extents) && t.DeletedMs == 0; i++ {
			e := &b.Extents[i]
			used[e.Pack] += int64(e.Bytes)
			if !t.Current() {
				used[e.Pack] += p.limits.PackBytes
			}
		}
	}
	return used
}

// sparsePacks returns the IDs of the packs whose remaining extents should move to new packs. It picks the
// emptiest packs first. It stops once the wasted bytes no longer exceed both the needed bytes and
// Limits.WasteBytes, or once the extents to move reach Limits.RewriteBytes.
func (p *Planner) sparsePacks() map[int64]bool {
	used := p.usedBytes()
	var candidates []catalog.Pack
	var needed, wasted, moved int64
	for _, pack := range p.Catalog.Packs {
		if n := min(used[pack.ID], pack.Bytes); n > 0 {
			needed += n
			wasted += pack.Bytes - n
			if 2*n < pack.Bytes {
				candidates = append(candidates, pack)
			}
		}
	}
	slices.SortStableFunc(candidates, func(a, b catalog.Pack) int { return cmp.Compare(used[a.ID]*b.Bytes, used[b.ID]*a.Bytes) })
	chosen := map[int64]bool{}
	for _, pack := range candidates {
		if wasted <= max(needed, p.limits.WasteBytes) || moved >= p.limits.RewriteBytes {
			break
		}
		chosen[pack.ID] = true
		wasted -= pack.Bytes - used[pack.ID]
		moved += used[pack.ID]
	}
	return chosen
}
