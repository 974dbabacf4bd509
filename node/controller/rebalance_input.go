package controller

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/internal/placement"
	"seedlog/node/meta"
)

// dead reports whether a broker has been silent for its session and the dead broker timeout. One that
// sends heartbeats while it recovers its logs is fenced, and not dead.
func (s *State) dead(b *meta.Broker, now clock.Instant) bool {
	x, timeout := s.sessions[b.ID], time.Duration(s.brokerConfig().Rebalance.DeadBrokerTimeoutMs)*time.Millisecond
	return b.Fenced && x != nil && now >= x.until.Add(timeout)
}

// placementBrokers leaves the dead brokers out, so that plans take their replicas away.
func (s *State) placementBrokers(now clock.Instant) (brokers []placement.Broker) {
	for b := range s.image.Brokers() {
		if s.dead(b, now) {
			continue
		}
		state := placement.Open
		if !b.Active() || s.cordoned(b) {
			state = placement.Closed
		}
		brokers = append(brokers, placement.Broker{ID: b.ID, Rack: rackOf(b), State: state})
	}
	return brokers
}

// placementPartitions returns where the partitions are or are going, and whether one that may move has
// a replica on none of the brokers. A reassignment in progress may change only in that case.
func (s *State) placementPartitions(brokers []placement.Broker) (partitions []placement.Partition, damaged bool) {
	alive := make(map[int32]bool, len(brokers))
	for _, b := range brokers {
		alive[b.ID] = true
	}
	for t := range s.image.Topics() {
		excluded := s.excluded(t.Name)
		for id, p := range t.Partitions {
			replicas := target(p)
			lost := slices.ContainsFunc(replicas, func(b int32) bool { return !alive[b] })
			fixed := excluded || p.Leader < 0 || reassigning(p) && !lost
			partitions = append(partitions, placement.Partition{Topic: t.Name, Index: int32(id), Replicas: replicas, Fixed: fixed})
			damaged = damaged || lost && !fixed
		}
	}
	return partitions, damaged
}

func (s *State) excluded(topic string) bool {
	return slices.Contains(s.brokerConfig().Rebalance.ExcludedTopics, topic)
}
