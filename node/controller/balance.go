package controller

import (
	"time"

	"seedlog/clock"
	"seedlog/node/meta"
)

// electionsAtOnce bounds the number of leader elections in one periodic pass over the partitions. If a pass
// reaches the bound, the next pass runs immediately.
const electionsAtOnce = 1000

// timers holds the deadlines of the active controller's periodic checks.
type timers struct {
	balanceAt clock.Instant // the next check for preferred leader elections
	uncleanAt clock.Instant // the next check for unclean elections
	bypassAt  clock.Instant // the next check for partitions blocked by a stalled disk or a broken link
}

func (s *State) startTimers(now clock.Instant) {
	s.timers = timers{balanceAt: now.Add(s.balanceInterval()), uncleanAt: now.Add(s.uncleanElectionInterval()), bypassAt: clock.Never}
	if !s.brokerConfig().AutoLeaderRebalance {
		s.timers.balanceAt = clock.Never
	}
}

func (s *State) balanceInterval() time.Duration {
	return time.Duration(s.brokerConfig().LeaderImbalanceCheckMs) * time.Millisecond
}

func (s *State) uncleanElectionInterval() time.Duration {
	return time.Duration(s.brokerConfig().UncleanElectionIntervalMs) * time.Millisecond
}

// elections runs the periodic election checks that are due. It returns the metadata records of the resulting
// leader changes, and the time of the next check.
func (s *State) elections(now clock.Instant) (records []meta.Record, next clock.Instant) {
	x := &s.timers
	if now >= x.uncleanAt {
		records, x.uncleanAt = s.electLeaderless(), now.Add(s.uncleanElectionInterval())
		if len(records) >= electionsAtOnce {
			x.uncleanAt = now
		}
	}
	if len(records) == 0 && now >= x.bypassAt {
		records, x.bypassAt = s.bypassImpaired(now)
	}
	if len(records) == 0 && now >= x.balanceAt {
		records, x.balanceAt = s.balance(), now.Add(s.balanceInterval())
		if len(records) >= electionsAtOnce {
			x.balanceAt = now
		}
	}
	return records, min(x.balanceAt, x.uncleanAt, x.bypassAt)
}

// electLeaderless holds unclean elections for the leaderless partitions that allow them. Normally a change of
// a broker's state triggers such elections. This periodic pass is needed when a new controller's static
// settings enable unclean elections and its predecessor's did not.
func (s *State) electLeaderless() (records []meta.Record) {
	for t := range s.image.Topics() {
		for id, p := range t.Partitions {
			if p.Leader >= 0 || len(records) >= electionsAtOnce {
				continue
			}
			if c := s.newChange(t, int32(id)); c.election == electUnclean {
				records = s.appendChange(records, c)
			}
		}
	}
	return records
}

// balance returns the metadata records that move partitions back to their preferred leaders. It considers only
// brokers whose imbalance exceeds leader.imbalance.per.broker.percentage.
func (s *State) balance() (records []meta.Record) {
	moved := s.imbalanced(int64(s.brokerConfig().LeaderImbalancePercentage))
	for t := range s.image.Topics() {
		for id, p := range t.Partitions {
			preferred := p.Replicas[0]
			if p.Leader == preferred || !moved[preferred] || len(records) >= electionsAtOnce {
				continue
			}
			if c := s.newChange(t, int32(id)); c.mayBeElected(preferred) && !s.impairedLeader(p, preferred) {
				c.election = electPreferred
				records = s.appendChange(records, c)
			}
		}
	}
	return records
}

// imbalanced returns the brokers whose imbalance exceeds the given percentage. A broker's imbalance is the
// share of its preferred partitions that it does not lead.
func (s *State) imbalanced(percentage int64) map[int32]bool {
	preferred, elsewhere := make(map[int32]int64), make(map[int32]int64)
	for t := range s.image.Topics() {
		for _, p := range t.Partitions {
			preferred[p.Replicas[0]]++
			if p.Leader != p.Replicas[0] {
				elsewhere[p.Replicas[0]]++
			}
		}
	}
	out := make(map[int32]bool)
	for broker, n := range elsewhere { //order: a set
		out[broker] = n*100 > preferred[broker]*percentage
	}
	return out
}
