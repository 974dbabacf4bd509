package program

import (
	"slices"
	"testing"
	"time"

	"seedlog/cmd/internal/testkit/audit/reference"
	"seedlog/cmd/internal/testkit/moment"
)

// In each history the input has ended, and is consumed, at second 0.
func TestAServiceHasFinishedWhenItsOutputsHaveSettled(t *testing.T) {
	out, err := reference.Parse("out", nil)
	if err != nil {
		t.Fatal(err)
	}
	check, recording := Config{Checked: true, Wait: time.Minute}, Config{Recorded: []reference.Spec{out}, Wait: time.Minute}
	patient := Config{Checked: true, Wait: 30 * time.Second, WaitChosen: true}
	var forever []int64
	for second := range int64(1000) {
		forever = append(forever, second)
	}

	for name, c := range map[string]struct {
		cfg       Config
		stateless bool
		// idle counts the sends before the input.
		idle   int
		writes []int64
		want   int64
	}{
		"a sink":                              {cfg: check, want: 0},
		"a service that nothing judges":       {cfg: Config{Wait: time.Minute}, writes: []int64{0, 5}, want: 0},
		"a filter":                            {cfg: recording, stateless: true, writes: []int64{0}, want: 3},
		"a service without an output":         {cfg: recording, stateless: true, want: 60},
		"a relay":                             {cfg: check, writes: []int64{0, 5, 10, 15}, want: 30},
		"a relay that slows down":             {cfg: recording, writes: []int64{0, 10, 29}, want: 67},
		"a slow relay with a chosen wait":     {cfg: patient, writes: []int64{0, 25, 50, 75}, want: 105},
		"a heartbeat":                         {cfg: check, idle: 2, writes: forever, want: 0},
		"a service that never ceases to send": {cfg: check, writes: forever, want: 180},
	} {
		j := judge{wait: c.cfg.Wait}
		r := rhythm{recorded: reference.TopicsOf(c.cfg.Recorded), idleSends: map[string]int{"out": c.idle}, prompted: time.Unix(1, 0)}
		got := secondsUntil(func(second int64, now time.Time) bool {
			if slices.Contains(c.writes, second) {
				r.note(moment.Event{Step: moment.Stored, Topic: "out"}, true, now)
			}
			state := fleetState{resumed: true, rejoined: true, rhythm: r}
			return j.certain(observation{fleetState: state, quietPeriod: r.quietPeriod(c.cfg, c.stateless, false), now: now})
		})
		if got != c.want {
			t.Errorf("%s is stopped after %d s, want %d s", name, got, c.want)
		}
	}
}

func TestAServiceThatWritesWithoutCommitsIsNotStuck(t *testing.T) {
	j := judge{wait: time.Minute}
	got := secondsUntil(func(second int64, now time.Time) bool {
		state := fleetState{resumed: true, rhythm: rhythm{wroteAt: time.Unix(1+min(second, 100), 0)}}
		o := observation{fleetState: state, quietPeriod: 15 * time.Second, now: now}
		o.Uncommitted = 200
		return j.certain(o)
	})
	if got != 115 {
		t.Errorf("a service that writes for 100 s is stopped after %d s, want 115 s", got)
	}
}

func TestTheWaitForQuietOutputsEndsBeforeTheTimeout(t *testing.T) {
	j := judge{wait: 10 * time.Minute, settleBy: time.Unix(40, 0)}
	got := secondsUntil(func(_ int64, now time.Time) bool {
		state := fleetState{resumed: true, rejoined: true, rhythm: rhythm{wroteAt: time.Unix(1, 0)}}
		return j.certain(observation{fleetState: state, quietPeriod: j.wait, now: now})
	})
	if got != 40 {
		t.Errorf("the service is stopped after %d s, want 40 s", got)
	}
}

func TestTheQuietPeriodOfAReferenceRun(t *testing.T) {
	usual := Config{Wait: DefaultWait}
	first := Config{Wait: 3 * time.Minute, WaitChosen: true, MayEndEarly: true}
	patient := Config{Wait: 3 * time.Minute, WaitChosen: true}
	for name, c := range map[string]struct {
		cfg               Config
		answered          bool
		retries, stateful bool
		want              time.Duration
	}{
		"a copy":            {cfg: usual, answered: true, want: shortQuiet},
		"a second output":   {cfg: patient, answered: true, want: patient.Wait},
		"a filter":          {cfg: patient, want: patient.Wait},
		"an outbox":         {cfg: patient, answered: true, stateful: true, want: patient.Wait},
		"a copy, first":     {cfg: first, answered: true, want: shortQuiet},
		"a filter, first":   {cfg: first, want: first.Wait},
		"an outbox, first":  {cfg: first, answered: true, stateful: true, want: first.Wait},
		"finished retries":  {cfg: usual, answered: true, retries: true, want: longQuiet},
		"retries in memory": {cfg: usual, retries: true, want: DefaultWait},
		"a chosen period":   {cfg: Config{Wait: time.Hour, WaitChosen: true, Settle: time.Second}, stateful: true, want: time.Second},
	} {
		events := []moment.Event{
			{Step: moment.Fetched, Topic: "in", To: 200}, {Step: moment.Sending, Topic: "out"}, {Step: moment.Stored, Topic: "out"},
		}
		if c.retries {
			events = append(events, moment.Event{Step: moment.Sending, Topic: "retry"}, moment.Event{Step: moment.Fetched, Topic: "retry", To: 20})
		}
		r := rhythm{recorded: []string{"out"}}
		for _, e := range events {
			r.note(e, true, time.Unix(1, 0))
		}
		if got := r.quietPeriod(c.cfg, !c.stateful, c.answered); got != c.want {
			t.Errorf("%s must be quiet for %v, want %v", name, got, c.want)
		}
	}
}
