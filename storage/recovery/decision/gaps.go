package decision

import (
	"math"
	"slices"
)

// A segment may end below the base of the next one for three reasons:
//
//	Kafka's cleaner removed the batches     accepted; Seedlog's cleaner leaves no such gap
//	a crash lost an unsynced tail           the log is truncated there
//	a .log file was removed or shortened    damage: the log stays unloaded until it is repaired

// Gap describes the offsets between the last batch of a segment and the next segment.
type Gap struct {
	After int   // the index of the segment
	End   int64 // the offset after its last batch
	// Indexed means that an index of the segment points into the gap. Its .log has then lost its tail: had a cleaner
	// removed those batches, it would have rewritten the indexes too.
	Indexed bool
	// Compacted means that the log has traces of compaction: a .swap file, or skipped offsets within a segment. The
	// topic's cleanup.policy may have changed since.
	Compacted bool
}

// Adjoins reports whether segment i, whose batches end at the given offset, leaves no gap that needs an explanation.
func (p *Plan) Adjoins(i int, end int64) bool {
	next := p.Segments[i+1].Base
	m, ok := p.SummaryOfSize(i)
	summaryAdjoins := ok && m.End == next
	return end >= next || summaryAdjoins || p.wideGapAfter(i, end)
}

// Boundary is what it means that a segment which is not durable does not end where the next one begins.
type Boundary int

const (
	Torn       Boundary = iota // a crash lost the segment's tail
	Continuous                 // nothing is missing
	Synced                     // no crash left the gap; see [Plan.MissingIn]
)

// BoundaryAfter classifies the boundary after segment i, whose batches end at the given offset.
func (p *Plan) BoundaryAfter(i int, end int64) Boundary {
	base := p.Segments[i].Base
	next := p.Segments[i+1].Base
	if p.wideGapAfter(i, end) || (end < next && p.MatchesSummary(i)) {
		return Continuous
	}
	// Without Seedlog's files or a cleaner checkpoint, it is unknown which segments Kafka has compacted.
	unknown := !p.Traces.Summarized() && p.NoCleaner
	mayBeCompacted := base < p.Cleaned || unknown
	if _, summarized := p.summarizedAfter(i, end); end < next && (mayBeCompacted || summarized) {
		return Synced
	}
	return Torn
}

// wideGapAfter reports whether segment i could not hold the offsets up to the next segment, which explains a gap between them.
// The neighbours of a removed segment are often that far apart in an old compacted log, so the summaries must not fill the gap.
func (p *Plan) wideGapAfter(i int, end int64) bool {
	if !tooWide(p.Segments[i].Base, p.Segments[i+1].Base) {
		return false
	}
	_, filled := p.summarizedAfter(i, end)
	return !filled || p.summariesOutdated(i)
}

// tooWide reports whether the offsets [base, next) exceed the 32-bit relative offsets of one segment.
func tooWide(base, next int64) bool { return next-1-base > math.MaxInt32 }

// MissingIn returns the base offsets of the segments that are missing in a gap for which Adjoins is false. The result
// "dense" is true if the log was never compacted, in which case every gap is damage.
func (p *Plan) MissingIn(g Gap) (bases []int64, dense bool) {
	// Kafka's cleaner may have removed all batches of an empty segment, unless a summary says that it once had some.
	emptied := func(s Segment) bool { return s.Bytes == 0 && p.Summaries[s.Base].Bytes == 0 }
	dense = p.Segments[g.After].Base >= p.Cleaned && !p.Compact && !g.Compacted && !slices.ContainsFunc(p.Segments[:len(p.Segments)-1], emptied)
	indexShowsLoss := g.Indexed && p.Durable(g.After)
	askPeers := p.HasPeers && p.doubts(g)
	if dense || indexShowsLoss || askPeers {
		bases = append(bases, g.End)
	}
	for _, base := range p.Orphans {
		if g.End <= base && base < p.Segments[g.After+1].Base {
			bases = append(bases, base)
		}
	}
	if summarized, _ := p.summarizedAfter(g.After, g.End); len(bases) > 0 || !p.summariesOutdated(g.After) {
		bases = append(bases, summarized...)
	}
	slices.Sort(bases)
	return slices.Compact(bases), dense
}

// doubts reports whether a gap's offsets may have been lost rather than compacted away. Only a comparison with
// another replica can decide that.
func (p *Plan) doubts(g Gap) bool {
	s := p.Segments[g.After]
	next := p.Segments[g.After+1].Base
	m, summarized := p.SummaryOfSize(g.After)
	switch {
	case p.Traces.Claimed: // the summaries would cover a gap that Kafka left
		return true
	case !p.Traces.Summarized():
		return p.Traces.Others // the summaries are lost
	case summarized && m.End == g.End && next > p.Cleaned:
		return true // a segment began where the gap does, and no cleaner has reached its end
	}
	return s.Base >= p.Cleaned && !g.Compacted
}

// summarizedAfter returns the base offsets of the segments that the summaries list between segments i and i+1.
// The argument "end" is the offset after segment i's last batch. The second result is true if the listed
// segments fill the whole gap, and the last of them has the expected leader epoch.
func (p *Plan) summarizedAfter(i int, end int64) (bases []int64, all bool) {
	next := p.Segments[i+1].Base
	m, ok := p.SummaryOfSize(i)
	ok = ok && m.End >= end
	for ok && m.End < next {
		m, ok = p.Summaries[m.End]
		if m.End <= m.Base || m.End > next {
			return bases, false
		}
		if m.Bytes > 0 {
			bases = append(bases, m.Base)
		}
	}
	return bases, ok && len(bases) > 0 && m.Epoch == p.Epochs.EpochFor(next-1)
}

// summariesOutdated reports whether Kafka's cleaner may have removed segments that the summaries still list after the given one.
// That is possible if any durable segment differs from its summary or has none. The cleaner may also have kept all of some segments
// and nothing of the others. Then only its offset shows it, in a folder without the claim that precedes Seedlog's compactions.
func (p *Plan) summariesOutdated(after int) bool {
	if !p.Traces.Claimed && p.Segments[after+1].Base <= p.Cleaned {
		return true
	}
	for i, s := range p.Segments {
		if _, ok := p.SummaryOfSize(i); !ok && p.Durable(i) && s.Bytes > 0 {
			return true
		}
	}
	return false
}
