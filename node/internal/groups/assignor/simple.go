package assignor

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Simple is the assignor of share groups (KIP-932), where a partition may have several members.
//
// Topics with the same subscribers form a pool. Each partition of a pool goes to as few members as it
// takes to give every member a partition, and the members' counts differ by at most one. As much of the
// previous assignment is kept as that allows.
func Simple(partitions []int32, members []Member) [][]Partition {
	out := make([][]Partition, len(members))
	for _, p := range pools(partitions, members) {
		// Members with few partitions from other pools come first, so they get the remainder.
		slices.SortStableFunc(p.members, func(a, b int) int { return cmp.Compare(len(out[a]), len(out[b])) })
		for i, held := range p.assign(members) {
			out[p.members[i]] = append(out[p.members[i]], held...)
		}
	}
	return out
}

// pool is a set of partitions with the same subscribers.
type pool struct {
	members    []int
	partitions []Partition

	open map[Partition]int // how many more members each partition needs
	held [][]Partition     // in the order of members
}

func pools(partitions []int32, members []Member) (list []*pool) {
	subscribers := make([][]int, len(partitions))
	for i, m := range members {
		for _, t := range m.Topics {
			subscribers[t] = append(subscribers[t], i)
		}
	}
	bySubscribers := map[string]*pool{}
	for t, ids := range subscribers {
		if len(ids) == 0 || partitions[t] == 0 {
			continue
		}
		var key []byte
		for _, id := range ids {
			key = binary.AppendUvarint(key, uint64(id))
		}
		p := bySubscribers[string(key)]
		if p == nil {
			p = &pool{members: ids, open: map[Partition]int{}, held: make([][]Partition, len(ids))}
			bySubscribers[string(key)], list = p, append(list, p)
		}
		for index := range partitions[t] {
			p.partitions = append(p.partitions, Partition{t, index})
		}
	}
	return list
}

func (p *pool) assign(members []Member) [][]Partition {
	sharing := (len(p.members) + len(p.partitions) - 1) / len(p.partitions)
	for _, part := range p.partitions {
		p.open[part] = sharing
	}
	total := sharing * len(p.partitions)
	quota, rest := total/len(p.members), total%len(p.members)
	for i, id := range p.members {
		p.keep(i, members[id].Previous, quota)
	}
	for i, id := range p.members {
		if rest > 0 && p.keep(i, members[id].Previous, quota+1) {
			rest--
		}
	}
	p.fill(quota)
	p.fill(quota + 1)
	return p.held
}

// keep gives a member its previous partitions up to limit, and reports whether it has reached the limit.
func (p *pool) keep(i int, previous []Partition, limit int) bool {
	has := make(map[Partition]bool, len(p.held[i]))
	for _, part := range p.held[i] {
		has[part] = true
	}
	for _, part := range previous {
		if len(p.held[i]) < limit && p.open[part] > 0 && !has[part] {
			p.give(i, part)
		}
	}
	return len(p.held[i]) == limit
}

// fill assigns the open partitions round-robin to the members that have fewer than limit.
func (p *pool) fill(limit int) {
	next := 0
	for _, part := range p.partitions {
		for tried := 0; p.open[part] > 0 && tried < len(p.members); tried++ {
			// Checking held[0] is enough to avoid a duplicate: if partitions are shared, no member gets more than two.
			if held := p.held[next]; len(held) < limit && (len(held) == 0 || held[0] != part) {
				p.give(next, part)
			}
			next = (next + 1) % len(p.members)
		}
	}
}

func (p *pool) give(i int, part Partition) {
	p.open[part]--
	p.held[i] = append(p.held[i], part)
}
