package audit

import (
	"slices"
	"sort"
)

// span is the half-open range of offsets [from, to).
type span struct{ from, to int64 }

func (s span) size() int64 { return max(s.from, s.to) - s.from }

// spans is a set of offsets. Its spans are sorted, and neither overlap nor adjoin.
type spans []span

// firstEndingAt is the index of the first span that ends at or after the offset.
func (set spans) firstEndingAt(offset int64) int {
	return sort.Search(len(set), func(i int) bool { return set[i].to >= offset })
}

func (set *spans) add(s span) {
	if s.size() == 0 {
		return
	}
	first := set.firstEndingAt(s.from)
	end := first
	for ; end < len(*set) && (*set)[end].from <= s.to; end++ {
		s = span{min(s.from, (*set)[end].from), max(s.to, (*set)[end].to)}
	}
	*set = slices.Replace(*set, first, end, s)
}

func (set *spans) addAll(other spans) {
	for _, s := range other {
		set.add(s)
	}
}

func (set spans) size() (offsets int64) {
	for _, s := range set {
		offsets += s.size()
	}
	return offsets
}

func (set spans) overlaps(s span) bool {
	i := set.firstEndingAt(s.from + 1)
	return s.size() > 0 && i < len(set) && set[i].from < s.to
}

// without returns the offsets of the set that are not in other.
func (set spans) without(other spans) (rest spans) {
	for _, s := range set {
		for _, o := range other[other.firstEndingAt(s.from):] {
			if o.from >= s.to {
				break
			}
			rest.add(span{s.from, o.from})
			s.from = o.to
		}
		rest.add(s)
	}
	return rest
}

// lastStart is the start of the last span that begins at or before the offset, or -1.
func (set spans) lastStart(offset int64) int64 {
	i := sort.Search(len(set), func(i int) bool { return set[i].from > offset })
	if i == 0 {
		return -1
	}
	return set[i-1].from
}

func (set spans) contains(offset int64) bool {
	i := set.firstEndingAt(offset + 1)
	return i < len(set) && set[i].from <= offset
}
