package sched_test

import (
	"strings"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/sim/sched"
)

// sleeper is the state of a task whose work arrives without a wake-up.
type sleeper struct {
	changed, next *task.Signal
	pending       bool
}

// work starts a task, which is something that the trace shows.
func (x *sleeper) work(t *task.T) {
	if x.pending {
		x.pending = false
		t.Go("work", func(*task.T) {})
	}
}

func TestANudgeFindsWorkThatWokeNoTask(t *testing.T) {
	inAMinute := func(t *task.T) clock.Instant { return t.Now().Add(time.Minute) }
	shortensTo := func(wait time.Duration, halfway bool) func(*task.T, *sleeper) {
		return func(t *task.T, x *sleeper) {
			until := inAMinute(t)
			t.NoteHalfway(until) // must not excuse a wait with another deadline
			if x.pending {
				until = t.Now().Add(wait)
			}
			if halfway {
				t.NoteHalfway(until)
			}
			t.Park(until)
		}
	}

	for _, c := range []struct {
		name  string
		round func(t *task.T, x *sleeper)
		found bool
	}{
		{"a wait for a signal", func(t *task.T, x *sleeper) {
			x.work(t)
			x.changed.Wait(t, 0, inAMinute(t))
		}, true},
		{"a park", func(t *task.T, x *sleeper) {
			x.work(t)
			t.Park(clock.Never)
		}, true},
		{"a missed timer", func(t *task.T, x *sleeper) {
			if x.pending {
				t.Park(inAMinute(t))
			}
			t.Park(clock.Never)
		}, true},
		{"a wait that keeps its deadline", shortensTo(59*time.Second, false), false},
		{"a wait that is a little shorter", shortensTo(58*time.Second, false), true},
		{"a halfway wait that is halved", shortensTo(30*time.Second, true), false},
		{"a halfway wait that is more than halved", shortensTo(29*time.Second, true), true},
		{"work for another task", func(t *task.T, x *sleeper) {
			if x.pending {
				x.next.Raise()
			}
			t.Park(clock.Never)
		}, true},
		{"a pause", func(t *task.T, x *sleeper) {
			x.work(t)
			x.changed.Sleep(t, 0, inAMinute(t))
		}, false},
		{"a poll", func(t *task.T, x *sleeper) {
			x.work(t)
			t.Poll(inAMinute(t))
		}, false},
	} {
		for _, pending := range []bool{false, true} {
			s, rt := world(t, sched.Calm())
			x := &sleeper{changed: task.NewSignal(rt, "changed"), next: task.NewSignal(rt, "next")}
			spawn(rt, "next", func(t *task.T) { x.next.Sleep(t, 0, clock.Never) })
			spawn(rt, "sleeper", func(t *task.T) {
				for {
					c.round(t, x)
				}
			})

			var err error
			s.At(s.Now().Add(time.Second), func() {
				x.pending = pending
				_, err = rt.NudgeIfIdle()
			})
			s.Run(nil, s.Now().Add(2*time.Second))

			if want := pending && c.found; (err != nil) != want {
				t.Errorf("%s, with pending=%v: the nudge returned %v", c.name, pending, err)
			}
		}
	}
}

func TestANudgeSaysWhereTheTaskWaits(t *testing.T) {
	s, rt := world(t, sched.Calm())
	spawn(rt, "sleeper", func(t *task.T) {
		t.Park(clock.Never)
		t.Park(t.Now().Add(time.Minute))
	})

	var err error
	s.At(s.Now().Add(time.Second), func() { _, err = rt.NudgeIfIdle() })
	s.Run(nil, s.Now().Add(2*time.Second))

	if err == nil || !strings.Contains(err.Error(), "nudge_test.go:") {
		t.Errorf("the error does not name the waiting code: %v", err)
	}
}

func TestNudgesLetATimeoutExpire(t *testing.T) {
	s, rt := world(t, sched.Calm())
	expired := false
	spawn(rt, "idle", func(t *task.T) {
		for !expired {
			expired = t.Park(t.Now().Add(5*time.Second)) == task.TimedOut
		}
	})

	for i := range 20 {
		s.At(s.Now().Add(time.Duration(i)*time.Second), func() {
			if _, err := rt.NudgeIfIdle(); err != nil {
				t.Error(err)
			}
		})
	}
	s.Run(nil, s.Now().Add(20*time.Second))

	if !expired {
		t.Error("a nudge in each second has postponed a timeout of five seconds for twenty")
	}
}

// nudgeNewWaits checks each new wait of rt, and collects the errors.
func nudgeNewWaits(s *sched.Scheduler, rt *sched.Runtime) *[]error {
	errs := new([]error)
	s.Hooks().NewWaits = func(string) {
		if _, err := rt.NudgeNewWaits(); err != nil {
			*errs = append(*errs, err)
		}
	}
	return errs
}

func TestAPauseWithTheWrongPurposeFailsAtItsFirstUse(t *testing.T) {
	for _, c := range []struct {
		name  string
		pause func(t *task.T, s *task.Signal, until clock.Instant)
		wrong bool
	}{
		{"Poll", func(t *task.T, _ *task.Signal, until clock.Instant) { t.Poll(until) }, false},
		{"Park", func(t *task.T, _ *task.Signal, until clock.Instant) { t.Park(until) }, true},
		{"Sleep", func(t *task.T, s *task.Signal, until clock.Instant) { s.Sleep(t, 0, until) }, false},
		{"Wait", func(t *task.T, s *task.Signal, until clock.Instant) { s.Wait(t, 0, until) }, true},
		{"Wait for a timer", func(t *task.T, s *task.Signal, until clock.Instant) {
			for t.Now() < until {
				s.Wait(t, 0, until)
			}
		}, false},
	} {
		s, rt := world(t, sched.Calm())
		errs := nudgeNewWaits(s, rt)
		spawn(rt, "retrier", func(t *task.T) {
			t.Sleep(t.Now().Add(time.Second))
			c.pause(t, task.NewSignal(rt, "changed"), t.Now().Add(30*time.Millisecond))
			t.Go("retry", func(*task.T) {})
		})
		s.Run(nil, s.Now().Add(time.Minute))

		if found := len(*errs) > 0; found != c.wrong {
			t.Errorf("%s: the nudges returned %v", c.name, *errs)
		}
	}
}

func TestAWaitThatWasRightAtFirstCanStillLoseAWakeUp(t *testing.T) {
	s, rt := world(t, sched.Calm())
	errs := nudgeNewWaits(s, rt)
	x := new(sleeper)
	rounds := 0
	spawn(rt, "sleeper", func(t *task.T) {
		for ; ; rounds++ {
			x.work(t)
			t.Park(t.Now().Add(time.Minute))
		}
	})

	s.Run(nil, s.Now().Add(time.Second))
	if rounds != 1 || len(*errs) > 0 {
		t.Fatalf("the new wait was nudged %d times, with the errors %v", rounds, *errs)
	}

	x.pending = true
	var err error
	s.At(s.Now(), func() { _, err = rt.NudgeIfIdle() })
	s.Run(nil, s.Now().Add(time.Second))
	if err == nil {
		t.Error("the later nudge found no work")
	}
}
