package handover

// This file has the leader's decisions about followers that are behind.

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/node/partition"
)

// Survey sums up the possible successors of a broker's leaders.
type Survey struct {
	// Losing lists the brokers whose election could lose acknowledged records of some partition, in ascending order.
	Losing []int32

	behind []int32
	atRisk [][]partition.Successor // the successors of each partition in which one is losing
	copied map[int32]int64         // the sum of each broker's log ends
}

// Add adds the successors of one partition.
func (s *Survey) Add(successors []partition.Successor) {
	if s.copied == nil {
		s.copied = map[int32]int64{}
	}
	atRisk := false
	for _, x := range successors {
		s.copied[x.ID] += x.End
		if x.Behind {
			s.behind = with(s.behind, x.ID)
		}
		if x.Loses {
			s.Losing = with(s.Losing, x.ID)
			atRisk = true
		}
	}
	if atRisk {
		s.atRisk = append(s.atRisk, successors)
	}
}

func with(sorted []int32, id int32) []int32 {
	if i, found := slices.BinarySearch(sorted, id); !found {
		return slices.Insert(sorted, i, id)
	}
	return sorted
}

// AtRisk returns how many partitions could lose acknowledged records.
func (s *Survey) AtRisk() int { return len(s.atRisk) }

// Avoided returns the brokers that the controller should elect last when this broker stops. The list applies to all
// partitions. So it names brokers that are merely behind only if none is losing, or it could leave no better choice.
func (s *Survey) Avoided() []int32 {
	if len(s.Losing) > 0 {
		return s.Losing
	}
	return s.behind
}

// canAvoidLoss reports whether each partition that is at risk has a successor that is not [Survey.Avoided].
func (s *Survey) canAvoidLoss() bool {
	safe := func(x partition.Successor) bool { return !slices.Contains(s.Losing, x.ID) }
	for _, successors := range s.atRisk {
		if !slices.ContainsFunc(successors, safe) {
			return false
		}
	}
	return true
}

// Drain decides whether a stopping broker waits for its followers beyond [CatchUpMax].
//
// Under sustained load, in-sync followers can be many seconds behind. The hold slows the producers down, so those
// followers catch up if the broker stays. It stays while a follower that lacks acknowledged records is copying. That holds
// even if another follower could take over, because in a stop of the whole cluster the other one is about to leave too.
//
// A follower that has copied nothing since the hold began has probably failed. The broker waits for it only if some
// partition has no other successor.
type Drain struct {
	silence    time.Duration
	began      clock.Instant
	copied     map[int32]int64
	advancedAt map[int32]clock.Instant
}

// NewDrain takes the survey at the beginning of the holds. The Drain gives up on a follower after the given silence.
func NewDrain(s Survey, silence time.Duration, now clock.Instant) *Drain {
	return &Drain{silence: silence, began: now, copied: s.copied, advancedAt: map[int32]clock.Instant{}}
}

// GoesOn takes a new survey, and reports whether the broker must wait longer.
func (d *Drain) GoesOn(s Survey, now clock.Instant) bool {
	copying := false
	for _, id := range s.Losing {
		if s.copied[id] > d.copied[id] {
			d.advancedAt[id] = now
		}
		if at, advanced := d.advancedAt[id]; advanced && now.Sub(at) < d.silence {
			copying = true
		}
	}
	d.copied = s.copied
	return copying || (now.Sub(d.began) < d.silence && !s.canAvoidLoss())
}
