package partition

import (
	"slices"
	"testing"
	"time"

	"seedlog/clock"
)

type allActive struct{}

func (allActive) Standing(int32) BrokerState { return BrokerState{Known: true, Epoch: 1} }

// heldLeader is broker 1, whose log ends at 100 when a hold of ten seconds begins. Its followers are at 100 and 90.
type heldLeader struct {
	*Leader
	end int64
	now clock.Instant
}

func newHeldLeader(isr ...int32) *heldLeader {
	l := &heldLeader{Leader: NewLeader(1, Registration{Leader: 1, Replicas: []int32{1, 2, 3}, ISR: isr}, 80, 80, 0), end: 100}
	l.FollowerFetched(FollowerFetch{Replica: 2, BrokerEpoch: 1, Offset: 100, LeaderEnd: 100})
	l.FollowerFetched(FollowerFetch{Replica: 3, BrokerEpoch: 1, Offset: 90, LeaderEnd: 100})
	l.BeginHold(l.end, clock.Instant(10*time.Second))
	l.advance()
	return l
}

func (l *heldLeader) advance() {
	l.AdvanceHold(l.end, ClusterView{Brokers: allActive{}, LagMax: time.Minute, Now: l.now})
}

func (l *heldLeader) fetch(id int32, offset int64) {
	l.FollowerFetched(FollowerFetch{Replica: id, BrokerEpoch: 1, Offset: offset, LeaderEnd: l.end, Now: l.now})
	l.advance()
}

func TestAHoldReleasesWhatAllFollowersHave(t *testing.T) {
	l := newHeldLeader(1, 2, 3)
	l.end = 101
	l.fetch(2, 101)
	if l.HoldReady() || l.Released(101) {
		t.Fatal("the hold does not wait for broker 3")
	}
	l.fetch(3, 100)
	if !l.HoldReady() || l.Released(101) {
		t.Fatal("broker 3 has the earlier records, but not the new one")
	}
	l.fetch(3, 101)
	if !l.Released(101) {
		t.Fatal("the write is not released")
	}
}

func TestAnOvertakenFetchDoesNotEndTheWaitForItsFollower(t *testing.T) {
	l := newHeldLeader(1, 2, 3)
	l.fetch(3, 100)
	l.fetch(3, 95)
	l.end = 101
	l.fetch(2, 101)
	if l.Released(101) {
		t.Fatal("a write is released that broker 3 lacks")
	}
	l.fetch(3, 101)
	if !l.Released(101) {
		t.Fatal("the write is not released")
	}
}

func TestASkippedFollowerDelaysNoWrite(t *testing.T) {
	l := newHeldLeader(1, 2, 3)
	if behind := l.SkipLaggards(); !slices.Equal(behind, []int32{3}) || !l.HoldReady() {
		t.Fatalf("behind: %v", behind)
	}
	l.end = 101
	l.advance()
	if l.Released(101) {
		t.Fatal("the hold does not wait for broker 2")
	}
	l.fetch(2, 101)
	if !l.Released(101) {
		t.Fatal("the hold waits for broker 3")
	}
}

func TestAFollowerJoinsDuringAHoldOnlyWithTheReleasedRecords(t *testing.T) {
	l := newHeldLeader(1, 2)
	if !l.HoldReady() || l.CanJoin(3) {
		t.Fatal("broker 3 has the high watermark, but lacks acknowledged records")
	}
	l.fetch(3, 100)
	if !l.CanJoin(3) {
		t.Fatal("broker 3 cannot join")
	}
}

func TestAFollowerThatCatchesUpDuringAHoldCanJoinUnderSteadyWrites(t *testing.T) {
	l := newHeldLeader(1)
	l.now += clock.Instant(time.Second)
	l.SkipLaggards()
	l.end = 110
	l.fetch(2, 110)

	l.fetch(3, 100)
	l.end = 120
	l.fetch(2, 120)
	if !l.Released(120) {
		t.Fatal("the hold waits for broker 3, which has not reached the log end")
	}

	l.fetch(3, 105)
	l.end = 130
	l.FollowerCaughtUp(3, l.now)
	l.fetch(2, 130)
	l.fetch(3, 120)
	if !l.CanJoin(3) {
		t.Fatal("the released records stay ahead of broker 3")
	}
}

func TestAHoldEndsByItself(t *testing.T) {
	l := newHeldLeader(1, 2, 3)
	l.now = clock.Instant(10 * time.Second)
	l.advance()
	if l.Holds() || !l.Released(100) {
		t.Fatal("the hold goes on")
	}
}
