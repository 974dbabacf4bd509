package tiering

import (
	"slices"

	"seedlog/node/internal/tiering/remotelog"
)

// maxGaps is how many gaps a partition remembers.
const maxGaps = 8

// gap is a range [from, to) of remote offsets that compaction has left without records. Gaps are remembered
// because a fetch starts over at its requested offset after each download. It could otherwise never get past a
// gap whose chunks do not all fit in the cache.
type gap struct {
	at       remotelog.Location
	from, to int64
}

// noteGap remembers a gap, joined with those that it touches.
func (p *Partition) noteGap(g gap) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.gaps = slices.DeleteFunc(p.gaps, func(old gap) bool {
		touches := old.at == g.at && old.from <= g.to && g.from <= old.to
		if touches {
			g.from, g.to = min(g.from, old.from), max(g.to, old.to)
		}
		return touches
	})
	p.gaps = append(p.gaps[max(len(p.gaps)+1-maxGaps, 0):], g)
}

// skipGap moves a read past a known gap, unless the gap reaches the end of the consumer's readable range.
func (p *Partition) skipGap(at remotelog.Location, r *fetch) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, g := range p.gaps {
		if g.at == at && g.from <= r.offset && r.offset < g.to && g.to < r.end {
			r.offset = g.to
			return true
		}
	}
	return false
}
