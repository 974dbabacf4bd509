package live_test

import (
	"bytes"
	"runtime/pprof"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
)

func TestRunningTasksOfOneNameGetDifferentSlots(t *testing.T) {
	var dump bytes.Buffer
	live.Main(live.New(live.Options{Profiled: true}), func(main *task.T) {
		first := main.Group().Sub("first")
		first.Go("worker", func(*task.T) {})
		first.Wait(main)

		started := make(chan struct{})
		for range 2 {
			main.Go("worker", func(t *task.T) {
				started <- struct{}{}
				for t.Park(clock.Never) != task.Stopping {
				}
			})
			<-started
		}
		if err := pprof.Lookup("goroutine").WriteTo(&dump, 1); err != nil {
			t.Error(err)
		}
	})
	seen := map[string]bool{}
	for line := range strings.Lines(dump.String()) {
		if strings.Contains(line, `"task":"worker"`) {
			seen[line] = true
		}
	}
	if len(seen) < 2 {
		t.Errorf("two workers have the labels %v", seen)
	}
}

// timedRuntime has a LockTimer whose clock only the test moves.
type timedRuntime struct {
	task.Runtime
	timer *task.LockTimer
}

func (rt timedRuntime) Policy() task.Policy { return rt.timer }

func TestALockTimerFindsTheBusiestMutexOfEachClass(t *testing.T) {
	now := clock.Instant(1<<32 - 1000) // the low 32 bits wrap around soon
	rt := timedRuntime{timer: task.NewLockTimer(func() clock.Instant { return now })}
	use := func(class string, times int, each time.Duration) {
		m := task.NewMutex(rt, class)
		for range times {
			m.Lock()
			now = now.Add(each)
			m.Unlock()
		}
	}

	use("before the start", 6100, time.Microsecond)
	if !rt.timer.Start() || rt.timer.Start() {
		t.Fatal("exactly the first of two starts must succeed")
	}
	use("log", 610, time.Microsecond)
	use("log", 6100, time.Microsecond)
	use("budget", 61, 150*time.Microsecond)
	use("preempted", 61, time.Second)
	want := []task.LockTime{{Class: "budget", Locks: 61, Held: 61 * 150 * time.Microsecond}, {Class: "log", Locks: 6100, Held: 6100 * time.Microsecond}}
	if diff := cmp.Diff(want, rt.timer.Stop()); diff != "" {
		t.Error(diff)
	}

	buffer := []byte("in use")
	task.Freed(rt, buffer)
	if string(buffer) != "in use" {
		t.Error("a profiled runtime pays for overwriting freed memory")
	}
}
