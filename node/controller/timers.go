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
	uncleanAt clock.Instant // the next check for unclean elections
	bypassAt  clock.Instant // the next check for partitions blocked by a stalled disk or a broken link
}

func (s *State) startTimers(now clock.Instant) {
	s.timers = timers{uncleanAt: now.Add(s.uncleanElectionInterval()), bypassAt: clock.Never}
	s.startBalancer(now)
}

func (s *State) uncleanElectionInterval() time.Duration {
	return time.Duration(s.brokerConfig().UncleanElectionIntervalMs) * time.Millisecond
}

// elections runs the periodic election checks that are due. It returns the metadata records of the resulting
// leader changes, and the time of the next check.
func (s *State) elections(now clock.Instant) (records []meta.Record, next clock.Instant) {
	x := &s.timers
	if now >= x.uncleanAt {
		records = s.electLeaderless()
		x.uncleanAt = now.Add(s.uncleanElectionInterval())
		if len(records) >= electionsAtOnce {
			x.uncleanAt = now
		}
	}
	if len(records) == 0 && now >= x.bypassAt {
		records, x.bypassAt = s.bypassImpaired(now)
	}
	if len(records) == 0 {
		records = s.balanceLeaders(now)
	}
	return records, min(s.balancer.next(), x.uncleanAt, x.bypassAt)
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
