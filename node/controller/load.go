package controller

import (
	"maps"

	"seedlog/node/meta"
)

// load counts a broker's replicas, and those of them that are preferred leaders.
type load struct{ replicas, leaders int }

func (l load) plus(o load) load { return load{l.replicas + o.replicas, l.leaders + o.leaders} }

// loads holds the load of each broker. A partition that is being reassigned counts where it will end up.
type loads map[int32]load

// count adds a partition's replicas n times. A negative n removes them.
func (l loads) count(replicas []int32, n int) {
	for i, id := range replicas {
		change := load{replicas: n}
		if i == 0 {
			change.leaders = n
		}
		l[id] = l[id].plus(change)
	}
}

func (l loads) countPartition(p *meta.Partition, n int) {
	if p != nil {
		l.count(target(p), n)
	}
}

// update applies a change of the metadata.
func (l loads) update(d *meta.Delta) {
	for i := range d.Topics {
		topic := &d.Topics[i]
		if topic.New == nil {
			for _, p := range topic.Old.Partitions {
				l.countPartition(p, -1)
			}
		}
		for _, index := range topic.Changed() {
			l.countPartition(topic.Old.Partition(index), -1)
			l.countPartition(topic.New.Partition(index), 1)
		}
	}
}

// clusterLoads returns the brokers' loads, in a map that the caller may change. Only the first call visits all
// partitions, because Replay keeps the counts up to date from then on.
func (s *State) clusterLoads() loads {
	if s.loads == nil {
		s.loads = loads{}
		s.loads.update(s.image.Full())
	}
	return maps.Clone(s.loads)
}
