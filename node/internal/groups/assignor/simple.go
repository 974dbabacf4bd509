package assignor

import (
	"cmp"
	"encoding/binary"
	"slices"
)

// Simple is the assignor of share groups (KIP-932), where a partition may be assigned to several members.
//
// Topics with the same subscribers form a pool. Within a pool, each partition is shared by just enough members
// for every member to get a partition. The members' partition counts differ by at most one. Subject to these
// rules, as much as possible of the previous assignment is kept.
func Simple(partitions []int32, members []Member) [][]Partition {
	out := make([][]Partition, len(members))
	for _, p := range pools(partitions, members) {
		// Put the members with the fewest partitions from other pools first. They then get the extra partitions if
		// this pool does not divide evenly.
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
	held [][]Partition     // held[i] is the assignment of members[i] so far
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
			bySubscribers[string(key)] = p
			list = append(list, p)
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

// keep gives member i its previous partitions back, until it holds as many as the limit allows. It reports
// whether the member has reached the limit.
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

// fill assigns the partitions that still need members, round-robin, to the members whose partition count is
// below the limit.
func (p *pool) fill(limit int) {
	next := 0
	for _, part := range p.partitions {
		for tried := 0; p.open[part] > 0 && tried < len(p.members); tried++ {
			// Checking held[0] is enough to avoid giving a member the same partition twice. A partition is given out more
			// than once only if members outnumber partitions. The limit is then at most 2, so `held` has at most one
			// entry.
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
