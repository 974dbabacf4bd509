package storage

import (
	"errors"
	"fmt"
	"math"
	"slices"

	"seedlog/clock/task"
)

// A segment may end below the base of the next one for three reasons:
//
//	Kafka's cleaner removed the batches     accepted; Seedlog's cleaner leaves no such gap
//	a crash lost an unsynced tail           the log is cut there
//	a .log file was removed or shortened    damage: the log stays unloaded until it is repaired

// errSegmentMissing is the cause of damage for which there are no bytes at all.
var errSegmentMissing = errors.New("a segment is missing or has lost its end")

// gapEvidence is what the folder of a log says about its gaps, beyond the summaries.
type gapEvidence struct {
	orphans            []int64 // base offsets with indexes but no .log, ascending
	searched, thinning bool    // see showsCompaction
}

// checkGap returns ErrCorrupt if durable batches are missing after segment i, which ends at p.end.
func (p *loading) checkGap(t *task.T, i int) error {
	bases, _, err := p.missingAfter(t, i, p.end)
	if len(bases) == 0 {
		return err
	}
	return p.missing(bases[0], p.segs[i+1].base)
}

// missing is the error for the offsets [from, to). It puts the recovery point above them, so that
// they are repaired and nothing after them is cut.
func (p *loading) missing(from, to int64) error {
	if p.end = from; p.checkpoint < to {
		p.checkpoint, p.storePoint = to, true
	}
	return p.corrupt(from, fmt.Errorf("%w: the next segment begins at %d", errSegmentMissing, to))
}

// continues reports whether segment i, which does not begin at p.end, is part of the log. If not, a
// crash has lost the tail before it. The segment before it reaches above the recovery point.
func (p *loading) continues(t *task.T, i int) (bool, error) {
	prev, base := p.segs[i-1], p.segs[i].base
	_, durable := p.summaryOf(i - 1)
	if tooWide(prev.base, base) || p.end < base && durable {
		return true, nil
	}
	// Without Seedlog's files and the cleaner offsets, nothing says where Kafka's cleaner has been.
	unknown := p.adopted() && p.noCleaner
	_, synced := p.summarizedAfter(i-1, p.end)
	if p.end < base && (prev.base < p.cleaned || unknown || synced) {
		p.storePoint = true // the next start may have even less to go by
		return true, p.checkGap(t, i-1)
	}
	if p.end < p.checkpoint {
		return false, p.corrupt(p.end, fmt.Errorf("the next segment begins at %d", base))
	}
	return false, nil
}

// tooWide reports whether one segment cannot name all offsets in [base, next).
func tooWide(base, next int64) bool { return next-1-base > math.MaxInt32 }

// adopted reports that the folder has none of Seedlog's own files: Kafka or an earlier release wrote it.
func (p *loading) adopted() bool {
	_, summarized := p.sizes[summariesFile]
	return !summarized && !p.marked
}

// missingAfter returns the base offsets of the segments that are missing after segment i, whose batches
// end at end. dense says that the log was never compacted, in which case any gap counts.
func (p *loading) missingAfter(t *task.T, i int, end int64) (bases []int64, dense bool, err error) {
	s, next := p.segs[i], p.segs[i+1].base
	if m, ok := p.summaryOfSize(s); end >= next || tooWide(s.base, next) || ok && m.end == next {
		return nil, false, nil
	}
	if dense = s.base >= p.cleaned && !p.l.cfg.Compact; dense {
		compacted, err := p.showsCompaction(t)
		if dense = !compacted; err != nil {
			return nil, false, err
		}
	}
	if dense {
		bases = append(bases, end)
	}
	for _, base := range p.orphans {
		if end <= base && base < next {
			bases = append(bases, base)
		}
	}
	if summarized, _ := p.summarizedAfter(i, end); len(bases) > 0 || !p.summariesOutdated() {
		bases = append(bases, summarized...)
	}
	slices.Sort(bases)
	return slices.Compact(bases), dense, nil
}

// summaryOfSize returns the stored summary of a segment, and whether the .log still has its size.
func (p *loading) summaryOfSize(s *segment) (summary, bool) {
	m, ok := p.summaries[s.base]
	return m, ok && m.bytes == s.size.Load()
}

// summarizedAfter returns the base offsets of the segments that the summaries place between segment i,
// whose batches end at end, and the next one. all says that they fill the gap, with the log's epochs.
func (p *loading) summarizedAfter(i int, end int64) (bases []int64, all bool) {
	next := p.segs[i+1].base
	m, ok := p.summaryOfSize(p.segs[i])
	for ok = ok && m.end >= end; ok && m.end < next; {
		if m, ok = p.summaries[m.end]; m.end <= m.base || m.end > next {
			return bases, false
		}
		if m.bytes > 0 {
			bases = append(bases, m.base)
		}
	}
	return bases, ok && len(bases) > 0 && m.epoch == p.epochs.EpochFor(next-1)
}

// summariesOutdated reports whether a durable segment differs from its summary or has none. Kafka may
// have run on the log then, and its cleaner may have removed segments that the summaries still list.
func (p *loading) summariesOutdated() bool {
	for i, s := range p.segs[:len(p.segs)-1] {
		if _, ok := p.summaryOfSize(s); !ok && p.durable(i) && s.size.Load() > 0 {
			return true
		}
	}
	return false
}

// showsCompaction reports whether a cleaner left a .swap file, or records are missing within any segment.
// The topic's current cleanup.policy says nothing about earlier compactions.
func (p *loading) showsCompaction(t *task.T) (bool, error) {
	for i := 0; i < len(p.segs) && !p.searched && !p.thinning; i++ {
		s := p.segs[i]
		p.thinning = i+1 < len(p.segs) && s.size.Load() == 0 && p.summaries[s.base].bytes == 0
		next := s.base
		err := s.walk(t, 0, s.size.Load(), replayChunk, func(_ *scanner, b *batch) (bool, error) {
			_, expires := b.DeleteHorizonMs()
			p.thinning, next = b.BaseOffset > next || b.Count <= b.LastOffsetDelta || expires, b.NextOffset()
			return !p.thinning, nil
		})
		if err != nil && !errors.Is(err, errBadBatch) {
			return false, err
		}
	}
	p.searched = true
	return p.thinning, nil
}

// describeMissing returns the segments that are missing after segment i, each with one hole. They have
// no .log until they are repaired. If segment i is empty, it gets the first hole.
func (p *loading) describeMissing(t *task.T, i int, end int64) (segs []*segment, err error) {
	bases, dense, err := p.missingAfter(t, i, end)
	for k, base := range bases {
		s, to := p.segs[i], p.segs[i+1].base
		if k+1 < len(bases) {
			to = bases[k+1]
		}
		if base != s.base {
			s = newSegment(p.l.env.RT, s.files, p.l.path, base, &p.l.cfg)
			s.offsets.loaded, s.times.loaded = true, true
			segs = append(segs, s)
		}
		s.holes = []hole{{Damage: Damage{base, to}, end: p.summaries[base].bytes, missing: true, dense: dense, cause: errSegmentMissing}}
		p.l.reportHoles(s.holes)
	}
	return segs, err
}

// removeOrphans removes the indexes that have no .log, once it is known that none is missing.
func (p *loading) removeOrphans(t *task.T) error {
	for _, base := range p.orphans {
		for _, suffix := range [...]string{offsetsSuffix, timesSuffix, txnsSuffix} {
			if _, has := p.sizes[fmt.Sprintf("%020d%s", base, suffix)]; !has {
				continue
			}
			if err := p.l.env.Disk.Remove(t, segmentName(p.l.path, base, suffix)); err != nil {
				return err
			}
		}
	}
	return nil
}
