package node_test

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/api/apitest"
)

// peak runs fn and returns the peak growth of the heap meanwhile, in bytes, including uncollected garbage.
func peak(fn func()) int64 {
	defer debug.SetGCPercent(debug.SetGCPercent(25))
	runtime.GC()
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(heap)
	base, top := heap[0].Value.Uint64(), uint64(0)
	stop := make(chan struct{})
	var wg sync.WaitGroup
	wg.Add(1)
	go func() {
		defer wg.Done()
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-stop:
				return
			case <-tick.C:
				metrics.Read(heap)
				top = max(top, heap[0].Value.Uint64())
			}
		}
	}()
	fn()
	close(stop)
	wg.Wait()
	return int64(top) - int64(base)
}

// testSize returns full if SEEDLOG_FULL is set, as it is in .ci/run, and quick otherwise.
func testSize(quick, full int) int {
	if os.Getenv("SEEDLOG_FULL") != "" {
		return full
	}
	return quick
}

// fullOnly skips a long variant of a test, unless SEEDLOG_FULL is set.
func fullOnly(t *testing.T) {
	t.Helper()
	if os.Getenv("SEEDLOG_FULL") == "" {
		t.Skip("NOT TESTED: a long variant; set SEEDLOG_FULL=1, as .ci/run does")
	}
}

// long skips the test unless SEEDLOG_LONG is set.
func long(t *testing.T) {
	t.Helper()
	if os.Getenv("SEEDLOG_LONG") == "" {
		t.Skip("NOT TESTED: takes minutes; set SEEDLOG_LONG=1")
	}
}

// Each array of each request is filled with as many elements as fit in a frame. The request and its response
// must stay within the memory budget of all requests. The limit of a frame differs by API, and a refused request says
// nothing about the cost of an accepted one, so the test halves the size until the node answers.
func TestWideRequestsStayWithinTheBudget(t *testing.T) {
	long(t)
	r := start(t, t.TempDir(), nil, nil)
	defer r.stop()
	r.createTopic("x", 1, nil)
	for _, k := range listed {
		largest := 2<<20 - 4096
		switch k[0] {
		case 0, 1:
			continue // Produce and Fetch have hand-written decoders, which account for their memory
		case 32:
			largest = 250 << 10
		}
		for _, version := range []int16{k[1], k[2]} {
			for _, filled := range []bool{false, true} {
				for size := largest; !r.answersWide(apitest.Wide(k[0], version, size, filled)); size /= 2 {
					if size < 32<<10 {
						t.Errorf("%s %d: no answer to a request of %d bytes", kmsg.NameForKey(k[0]), version, size)
						break
					}
				}
			}
		}
	}
}

// answersWide checks the memory that each request takes, and reports whether the node answered all of them.
func (r *running) answersWide(reqs []kmsg.Request) bool {
	all := true
	for _, req := range reqs {
		w := r.raw()
		b := w.frame(req)
		var reply []byte
		var err error
		began := time.Now()
		grew := peak(func() {
			// The write fails if the node closes the connection as soon as it has read the frame's size.
			if _, err = w.c.Write(b); err == nil {
				reply, err = w.receive()
			}
		})
		what := fmt.Sprintf("%s %d: %d bytes, answer %d (%v), %d MB in %v",
			kmsg.NameForKey(req.Key()), req.GetVersion(), len(b), len(reply), err, grew>>20, time.Since(began))
		tooMuch := grew > 300<<20 // the memory budget of 256 MiB, plus room for the frame, its response and uncollected garbage
		if tooMuch || errors.Is(err, os.ErrDeadlineExceeded) {
			r.t.Error("too much memory or time: " + what)
		} else {
			r.t.Log(what)
		}
		all = all && err == nil
	}
	return all
}
