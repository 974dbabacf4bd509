package handover

import (
	"slices"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/node/partition"
)

type successors = []partition.Successor

func ready(id int32) partition.Successor { return partition.Successor{ID: id, End: 100} }

func losing(id int32, end int64) partition.Successor {
	return partition.Successor{ID: id, End: end, Behind: true, Loses: true}
}

func survey(partitions ...successors) (s Survey) {
	for _, p := range partitions {
		s.Add(p)
	}
	return s
}

func TestHowLongADrainLasts(t *testing.T) {
	for _, c := range []struct {
		name string
		at   func(second int64) Survey
		want int64
	}{
		{"only records with acks=all are missing", func(s int64) Survey { return survey(successors{{ID: 2, End: s, Behind: true}}) }, 2},
		{"a frozen follower can be passed over", func(int64) Survey { return survey(successors{losing(2, 0), ready(3)}) }, 2},
		{"the only follower is frozen", func(int64) Survey { return survey(successors{losing(2, 0)}) }, 10},
		{"each follower is behind somewhere", func(int64) Survey {
			return survey(successors{losing(2, 0), ready(3)}, successors{ready(2), losing(3, 0)})
		}, 10},
		{"a follower copies for 15 s", func(s int64) Survey { return survey(successors{losing(2, min(s, 15)), ready(3)}) }, 25},
	} {
		d := NewDrain(c.at(0), 10*time.Second, 0)
		second := int64(2)
		for d.GoesOn(c.at(second), clock.Instant(time.Duration(second)*time.Second)) {
			second++
		}
		if second != c.want {
			t.Errorf("%s: the drain ends after %d s, want %d", c.name, second, c.want)
		}
	}
}

func TestOnlyALosingFollowerIsAvoidedIfAllAreBehind(t *testing.T) {
	s := survey(successors{losing(2, 0), ready(3)}, successors{ready(2), {ID: 3, Behind: true}})
	if got := s.Avoided(); !slices.Equal(got, []int32{2}) {
		t.Errorf("the brokers %v are avoided, want only 2", got)
	}
}
