package monitor

import (
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"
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
