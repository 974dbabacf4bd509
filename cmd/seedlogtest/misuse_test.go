package seedlogtest_test

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"seedlog/cmd/seedlogtest"
)

// recorder is a testing.TB that records failures and output. Its cleanups run when recorder.end is called.
type recorder struct {
	testing.TB
	cleanups []func()
	failure  string

	mu     sync.Mutex
	output strings.Builder
}

func (r *recorder) Cleanup(fn func()) { r.cleanups = append(r.cleanups, fn) }
func (r *recorder) Output() io.Writer { return r }

func (r *recorder) Write(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.output.Write(b)
}

func (r *recorder) Fatalf(format string, args ...any) {
	r.failure = fmt.Sprintf(format, args...)
	runtime.Goexit()
}

// end runs the cleanups and returns the output.
func (r *recorder) end() string {
	for _, fn := range slices.Backward(r.cleanups) {
		fn()
	}
	r.cleanups = nil
	return r.output.String()
}

func expectFailure(t *testing.T, want string, test func(*recorder)) {
	r, done := &recorder{TB: t}, make(chan struct{})
	go func() {
		defer close(done)
		test(r)
	}()
	<-done
	r.end()
	if !strings.Contains(r.failure, want) {
		t.Errorf("the test failed with %q, want %q", r.failure, want)
	}
}

func TestMisuseFailsTheTestAtOnce(t *testing.T) {
	type cluster = *seedlogtest.Cluster
	produce := seedlogtest.Requests{API: "Produce"}
	for want, misuse := range map[string]func(cluster){
		"there is no node 4":                func(c cluster) { c.Node(4) },
		"there is no node 0":                func(c cluster) { c.Isolate(0) },
		"there is no node 9":                func(c cluster) { c.MoveGroupCoordinator("g", 9) },
		"node 1 is not paused":              func(c cluster) { c.Node(1).Resume() },
		"node 1 is already paused":          func(c cluster) { c.Node(1).Pause(); c.Node(1).Pause() },
		"node 1 is paused, not stopped":     func(c cluster) { c.Node(1).Pause(); c.Node(1).Start() },
		"node 1 is not running":             func(c cluster) { c.Node(1).Kill(); c.Node(1).Kill() },
		"node 2 is not running":             func(c cluster) { c.Node(2).Kill(); c.Node(2).Pause() },
		"node 3 is not running":             func(c cluster) { c.Node(3).Kill(); c.MoveLeader("t", 0, 3) },
		"node 1 is already isolated":        func(c cluster) { c.Isolate(1); c.Isolate(1) },
		"cannot start while it is isolated": func(c cluster) { c.Isolate(1); c.Node(1).Kill(); c.Node(1).Start() },
		`there is no topic "t"`:             func(c cluster) { c.Leader("t", 0) },
		"partitions are 0 to 2":             func(c cluster) { c.GroupCoordinator("g"); c.Leader("__consumer_offsets", 3) },
		"1 of 3 nodes are available":        func(c cluster) { c.Node(1).Kill(); c.Node(2).Pause(); c.GroupCoordinator("g") },
		"the report cannot read the logs":   func(c cluster) { c.Node(1).Kill(); c.Node(2).Kill(); c.Node(3).Pause(); c.Report() },
		"has no directory":                  func(c cluster) { c.Node(1).Dir() },
		"StopChaos needs the option Chaos":  func(c cluster) { c.StopChaos() },
		`unknown API ""`:                    func(c cluster) { c.DropResponses(seedlogtest.Requests{}) },
		`unknown error "OOPS"`:              func(c cluster) { c.FailResponses(produce, "OOPS") },
		"the delay must be positive":        func(c cluster) { c.DelayResponses(produce, 0) },
		"the count must not be negative":    func(c cluster) { c.DropResponses(seedlogtest.Requests{API: "Fetch", Count: -1}) },
		"Heartbeat requests name no topic":  func(c cluster) { c.DropResponses(seedlogtest.Requests{API: "Heartbeat", Topic: "t"}) },
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			expectFailure(t, want, func(r *recorder) { misuse(seedlogtest.Start(r, three, seedlogtest.InMemory())) })
			if time.Since(began) > 5*time.Second {
				t.Errorf("%q took %v", want, time.Since(began))
			}
		})
	}
}

func TestOptionsThatCannotWorkFailTheTest(t *testing.T) {
	memory := seedlogtest.InMemory()
	for want, opts := range map[string][]seedlogtest.Option{
		"add the option InMemory":      nil,
		"needs the option Chaos":       {memory, seedlogtest.ChaosInterval(time.Second)},
		"interval between faults must": {memory, seedlogtest.Chaos(1), seedlogtest.ChaosInterval(0)},
		"kills need at least 3 nodes":  {memory, seedlogtest.Chaos(1, seedlogtest.Kills)},
		`unknown kind of fault "fire"`: {memory, seedlogtest.Chaos(1, "fire")},
	} {
		synctest.Test(t, func(t *testing.T) { expectFailure(t, want, func(r *recorder) { seedlogtest.Start(r, opts...) }) })
	}
}

func TestPowerOffNeedsMemory(t *testing.T) {
	needsDisk(t)
	expectFailure(t, "start the cluster with InMemory", func(r *recorder) { seedlogtest.Start(r).Node(1).PowerOff() })
}

func TestAClusterInRealTimeRefusesClientsInVirtualTime(t *testing.T) {
	c := seedlogtest.Start(t, seedlogtest.InMemory())
	synctest.Test(t, func(t *testing.T) {
		if _, err := c.Dial(t.Context(), "tcp", c.Brokers()[0]); err == nil || !strings.Contains(err.Error(), "the same synctest.Test") {
			t.Errorf("Dial returns %v", err)
		}
	})
}

func TestAClusterRefusesUseAfterItsTest(t *testing.T) {
	expectFailure(t, "the cluster is closed", func(r *recorder) {
		c := seedlogtest.Start(r, seedlogtest.InMemory())
		r.end()
		if _, err := c.Dial(t.Context(), "tcp", c.Brokers()[0]); err == nil {
			t.Error("Dial succeeds")
		}
		c.Stop()
		c.Node(1).Start()
	})
}
