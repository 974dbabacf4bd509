package program

import (
	"testing"
	"time"

	"seedlog/cmd/internal/testkit/audit"
)

// secondsUntil asks for a decision once a second, and returns -1 if it never comes.
func secondsUntil(decided func(second int64, now time.Time) bool) int64 {
	for second := range int64(1000) {
		if decided(second, time.Unix(1+second, 0)) {
			return second
		}
	}
	return -1
}

func TestASeedEndsWhenItsVerdictIsCertain(t *testing.T) {
	hole := audit.Progress{Backlog: audit.Backlog{MissingKeys: 1}, Drained: true, Overtaken: true}
	for name, c := range map[string]struct {
		at   func(o *observation, second int64)
		want int64
	}{
		"has caught up":                 {func(*observation, int64) {}, 0},
		"may repeat its output":         {func(o *observation, _ int64) { o.restarted = true }, 2},
		"has repeated its output":       {func(o *observation, _ int64) { o.Broken, o.MissingKeys = true, 9 }, 0},
		"has done nothing":              {func(o *observation, _ int64) { o.lacking = true }, 60},
		"must rejoin its group":         {func(o *observation, s int64) { o.rejoined = s >= 7 }, 7},
		"has passed over a record":      {func(o *observation, _ int64) { o.Progress, o.dropped = hole, true }, 10},
		"may have it in a database":     {func(o *observation, _ int64) { o.Progress = hole }, 60},
		"writes through a slow outbox":  {func(o *observation, s int64) { o.Drained, o.MissingKeys = true, 3-s/50 }, 150},
		"starts slowly, and then idles": {func(o *observation, s int64) { o.resumed, o.Uncommitted = s >= 50, 1-s/100 }, 100},
		"is hit by a late fault":        {func(o *observation, s int64) { o.hitAt, o.Uncommitted = time.Unix(min(s, 40), 0), 1 }, 100},
		"crashes in a loop":             {func(o *observation, s int64) { o.resumed, o.Uncommitted = s%2 == 0, 1 }, 60},
	} {
		j := judge{wait: time.Minute}
		got := secondsUntil(func(second int64, now time.Time) bool {
			o := observation{fleetState: fleetState{resumed: true, rejoined: true}, now: now}
			c.at(&o, second)
			return j.certain(o)
		})
		if got != c.want {
			t.Errorf("a service that %s is stopped after %d s, want %d s", name, got, c.want)
		}
	}
}

func TestTheInputWaitsForASlowStart(t *testing.T) {
	for name, c := range map[string]struct {
		at   func(second int64) startSigns
		want int64
	}{
		"a consumer":                   {func(s int64) startSigns { return startSigns{up: s >= 30, consumes: s >= 32, positioned: s >= 50} }, 50},
		"a producer":                   {func(s int64) startSigns { return startSigns{up: s >= 30} }, 35},
		"a consumer without its topic": {func(s int64) startSigns { return startSigns{up: true, consumes: true, lacksTopic: s >= 30} }, 32},
	} {
		var s starter
		if got := secondsUntil(func(second int64, now time.Time) bool { return s.mayFeed(c.at(second), now) }); got != c.want {
			t.Errorf("%s gets its input after %d s, want %d s", name, got, c.want)
		}
	}
}
