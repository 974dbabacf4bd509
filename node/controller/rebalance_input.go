package controller

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/node/meta"
	"seedlog/node/placement"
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

// placementPartitions returns the planner's input, with each partition's target replicas. damaged is true if a
// movable partition has a replica on a dead broker. Only such a partition may be retargeted during a
// reassignment, or moved although that pauses writes.
func (s *State) placementPartitions(brokers []placement.Broker) (partitions []placement.Partition, damaged bool) {
	alive := make(map[int32]bool, len(brokers))
	for _, b := range brokers {
		alive[b.ID] = true
	}
	pauses := s.image.MovesPauseWrites()
	for t := range s.image.Topics() {
		excluded, minISR := s.excluded(t.Name), s.minISR(t.Name)
		for id, p := range t.Partitions {
			replicas := target(p)
			lost := slices.ContainsFunc(replicas, func(b int32) bool { return !alive[b] })
			x := placement.Partition{Topic: t.Name, Index: int32(id), Replicas: replicas}
			x.Fixed = excluded || p.Leader < 0 || !lost && (reassigning(p) || pauses && x.PausesWhileCopied(minISR))
			partitions = append(partitions, x)
			damaged = damaged || lost && !x.Fixed
		}
	}
	return partitions, damaged
}

func (s *State) excluded(topic string) bool {
	return slices.Contains(s.brokerConfig().Rebalance.ExcludedTopics, topic)
}
