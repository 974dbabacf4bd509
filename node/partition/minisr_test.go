package partition

import (
	"testing"
	"time"

	"seedlog/clock"
)

func TestAddedReplicasDoNotChangeTheRequiredISR(t *testing.T) {
	for _, c := range []struct {
		adding, configured int
		isr                []int32
		writable           bool
	}{
		{2, 2, []int32{1}, true},
		{1, 3, []int32{1, 2}, true},
		{1, 2, []int32{1}, false},
		{0, 3, []int32{1, 2}, false},
	} {
		reg := three(c.isr...)
		reg.Adding = c.adding
		l := NewLeader(1, reg, 0, 0, 0)
		fetched(l, 2, 10, 10, 0)
		_, commits := l.AdvanceHighWatermark(10, c.configured, alone)
		if err := l.CheckMinInSync(c.configured); commits != c.writable || (err == nil) != c.writable {
			t.Errorf("%+v: commits %v, append error %v", c, commits, err)
		}
	}
}

// When a replica leaves the ISR, Kafka's controller may add that replica to the ELR, and then relies on the
// high watermark standing still. The AlterPartition response does not show the ELR, so the leader must commit
// nothing until the metadata arrives.
func TestAShrunkISRCommitsNothingUntilTheELRIsKnown(t *testing.T) {
	reg, now := three(1, 2), clock.Instant(time.Minute)
	reg.Adding = 2
	l := NewLeader(1, reg, 0, 0, 0)
	p, _ := l.Propose(10, time.Second, unregistered{}, 7, now)
	next := three(1)
	next.PartitionEpoch++
	if v := l.Answered(p, 0, next, now); v != Accepted {
		t.Fatal(v)
	}
	if _, commits := l.AdvanceHighWatermark(10, 2, alone); commits {
		t.Fatal("committed records that an eligible leader may lack")
	}
	next.Adding = 2
	l.Update(next, now)
	if _, commits := l.AdvanceHighWatermark(10, 2, alone); !commits {
		t.Fatal("nothing is committed although the ELR is empty")
	}
}
