package assignor

import (
	"cmp"
	"slices"
	"sort"
)

// Uniform balances the number of partitions per member, and keeps as much of the previous assignment as that
// allows. In the result, member A has at most one partition more than member B whenever B subscribes to the
// topic of one of A's partitions.
func Uniform(partitions []int32, members []Member) [][]Partition {
	kept := map[Partition]bool{}
	shares := make([]*share, len(members))
	for i, m := range members {
		s := &share{topics: m.Topics, held: map[int][]int32{}}
		for _, p := range m.Previous {
			if s.subscribes(p.Topic) && p.Index >= 0 && p.Index < partitions[p.Topic] && !kept[p] {
				kept[p] = true
				s.add(p)
				s.load++
			}
		}
		shares[i] = s
	}
	r := ranking(slices.Clone(shares))
	slices.SortStableFunc(r, func(a, b *share) int { return cmp.Compare(a.load, b.load) })
	for _, t := range scarcestFirst(subscriberCounts(len(partitions), members)) {
		for index := range partitions[t] {
			if p := (Partition{t, index}); !kept[p] {
				r.give(slices.IndexFunc(r, func(s *share) bool { return s.subscribes(t) }), p)
			}
		}
	}
	r.balance()
	out := make([][]Partition, len(members))
	for i, s := range shares {
		for _, t := range s.queue {
			for _, index := range s.held[t] {
				out[i] = append(out[i], Partition{t, index})
			}
		}
	}
	return out
}

// scarcestFirst lists the topics that have subscribers, those with the fewest first.
func scarcestFirst(subscribers []int32) (topics []int) {
	for t, n := range subscribers {
		if n > 0 {
			topics = append(topics, t)
		}
	}
	slices.SortStableFunc(topics, func(a, b int) int { return cmp.Compare(subscribers[a], subscribers[b]) })
	return topics
}

// share is the partitions assigned to one member so far.
type share struct {
	topics []int
	held   map[int][]int32
	// queue lists the topics in share.held. Partitions are taken from these topics in rotation, so that a new
	// member gets a part of each topic rather than all of one.
	queue []int
	load  int
}

func (s *share) subscribes(topic int) bool {
	_, ok := slices.BinarySearch(s.topics, topic)
	return ok
}

func (s *share) add(p Partition) {
	if len(s.held[p.Topic]) == 0 {
		s.queue = append(s.queue, p.Topic)
	}
	s.held[p.Topic] = append(s.held[p.Topic], p.Index)
}

// take removes one partition of the topic s.queue[i] from the share, and returns that partition.
func (s *share) take(i int) Partition {
	t := s.queue[i]
	s.queue[i] = s.queue[0]
	s.queue = s.queue[1:]
	last := len(s.held[t]) - 1
	p := Partition{t, s.held[t][last]}
	s.held[t] = s.held[t][:last]
	if last > 0 {
		s.queue = append(s.queue, t)
	}
	return p
}

// ranking holds the members' shares in ascending order of load. A share's load is its number of partitions.
type ranking []*share

// first is the position of the first share with at least this load.
func (r ranking) first(load int) int {
	return sort.Search(len(r), func(i int) bool { return r[i].load >= load })
}

func (r ranking) give(i int, p Partition) {
	j := r.first(r[i].load+1) - 1
	r[i], r[j] = r[j], r[i]
	r[j].add(p)
	r[j].load++
}

// balance moves partitions until no move helps. It terminates because every move lowers the sum of the squared
// loads.
func (r ranking) balance() {
	for moved := true; moved; {
		moved = false
		for i := len(r) - 1; i > 0; i-- {
			for r.moveFrom(i) {
				moved = true
			}
		}
	}
}

// moveFrom moves one partition from r[i] to the least loaded share that subscribes to the partition's topic,
// provided that r[i] has at least two partitions more. It reports whether it moved one.
func (r ranking) moveFrom(i int) bool {
	from := r[i]
	for to := 0; r[to].load+1 < from.load; to++ {
		if k := slices.IndexFunc(from.queue, r[to].subscribes); k >= 0 {
			r.give(to, from.take(k))
			j := r.first(from.load)
			r[i], r[j] = r[j], r[i]
			from.load--
			return true
		}
	}
	return false
}
