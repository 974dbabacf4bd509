package monitor

import (
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"seedlog/clock/task"
)

// contend makes a goroutine wait for a mutex.
func contend() {
	var mu sync.Mutex
	var waiter sync.WaitGroup
	mu.Lock()
	waiter.Go(func() {
		mu.Lock()
		defer mu.Unlock()
	})
	time.Sleep(blockSampleEvery)
	mu.Unlock()
	waiter.Wait()
}

func TestMutexAndBlockProfilesHaveSamples(t *testing.T) {
	n := newTestNode(t, "http.pprof.enable", "true")
	defer runtime.SetMutexProfileFraction(0)
	defer runtime.SetBlockProfileRate(0)

	for _, profile := range []string{"mutex", "block"} {
		end := time.Now().Add(time.Minute)
		for !strings.Contains(n.expect("/debug/pprof/"+profile+"?debug=1", 200), "monitor.contend") {
			if time.Now().After(end) {
				t.Fatalf("the %s profile has no sample of the contention", profile)
			}
			contend()
		}
	}
}

func TestTheHeldLocksAreMeasuredForALimitedTime(t *testing.T) {
	n := newTestNode(t, "http.pprof.enable", "true")
	defer runtime.SetMutexProfileFraction(0)
	defer runtime.SetBlockProfileRate(0)
	for _, seconds := range []string{"0", "51", "x"} {
		n.expect("/debug/pprof/held?seconds="+seconds, 400)
	}

	var done atomic.Bool
	var user sync.WaitGroup
	user.Go(func() {
		for m := task.NewMutex(n.rt, "busy"); !done.Load(); time.Sleep(10 * time.Microsecond) {
			for range 100 {
				m.Lock()
				done.Load()
				m.Unlock()
			}
		}
	})
	page := n.expect("/debug/pprof/held?seconds=1", 200)
	done.Store(true)
	user.Wait()
	if !strings.Contains(page, " busy\n") {
		t.Errorf("the page lacks the mutex: %s", page)
	}
}
