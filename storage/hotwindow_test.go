package storage

import (
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/live"
)

func TestTheEstimateIsCloseAtEveryScale(t *testing.T) {
	const day = 24 * time.Hour
	var s hotSampler[time.Duration] // the place of an append is its age at the end of the day
	s.Init(live.New(live.Options{}))
	for at := time.Duration(0); at < day; at += time.Second {
		s.Appended(clock.Instant(at), 100, day-at)
	}
	for want := 20 * time.Second; want < day; want += want / 3 {
		probes := 0
		got, ok := s.Estimate(clock.Instant(day), func(age time.Duration) (bool, bool) {
			probes++
			return (age <= want && probes != 3) || (age == day && want < day/2), true // a replay has evicted a new page and loaded the oldest
		})
		if !ok || got > want || got < want*8/10 || probes > hotSamplesMax {
			t.Errorf("got %v with %d probes, want %v", got, probes, want)
		}
	}
	if _, ok := s.Estimate(clock.Instant(day), func(time.Duration) (bool, bool) { return true, false }); ok {
		t.Error("deleted records have a window")
	}
}
