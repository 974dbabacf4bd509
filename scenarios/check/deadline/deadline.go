// Package deadline checks that nodes act neither later nor earlier than documented. docs/internals/promises.md lists
// these time bounds.
//
// Faults may delay anything, so upper bounds apply only in calm periods, in which no fault affects the nodes.
// No fault makes a timer fire early, so lower bounds always apply.
package deadline

import (
	"fmt"
	"slices"
	"time"

	"seedlog/checker"
	"seedlog/clock"
	"seedlog/node/event"
	"seedlog/node/replica"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/ledger"
	"seedlog/scenarios/observers/wiretap"
	"seedlog/sim/simdisk"
)

const (
	pollEvery = 200 * time.Millisecond
	// slack is added to every upper bound, for disk calls, round trips and short back-offs.
	slack = 1500 * time.Millisecond
)

// watcher tracks the nodes' pending duties, and fails the run if one is overdue.
type watcher struct {
	r *harness.Run
	l *ledger.Ledger

	// calmSince is when the current calm period began, or clock.Never.
	calmSince clock.Instant
	// heldUntil is the time by which every task that the simulator's scheduler has deliberately delayed will have
	// run.
	heldUntil  clock.Instant
	diskFaults int64
	duties     map[duty]*owed
	round      int

	coordinators coordinatorState
	logs         logState
	// awaitStore holds the newly elected leaders of tiered partitions that are still waiting for the object store.
	// The value is the server's boot count at the election, so that the entry is ignored after a restart.
	awaitStore map[file]int
	// reports counts the partial failures, such as a stalled disk or an unreachable peer, that each process still
	// reports.
	reports map[process]int
}

// duty is something that a node must do in time. A change of any field makes it a new duty.
type duty struct {
	check   checker.Check
	server  *harness.Server
	what    string
	subject any
}

type owed struct {
	since clock.Instant
	round int // the last polling round in which the duty was pending
	boots int // the server's boot count when the deadline began; a different count means a restart
	// disturbed is set while a fault or an unavailable partition suspends the deadline.
	disturbed bool
}

func newWatcher(r *harness.Run, l *ledger.Ledger) *watcher {
	return &watcher{r: r, l: l, calmSince: clock.Never, duties: map[duty]*owed{}, reports: map[process]int{}}
}

// Watch starts this package's checks. It must be called before the run creates its nodes.
func Watch(r *harness.Run, l *ledger.Ledger, tap *wiretap.Tap) {
	w := newWatcher(r, l)
	w.watchCoordinators(tap)
	w.watchLogs()
	w.watchStore()
	w.watchReports()
	w.watchEarly(tap)
	tap.OnResponse(w.responded)
	var poll func()
	poll = func() {
		w.poll()
		r.World.Sched.At(r.World.Now().Add(pollEvery), poll)
	}
	poll()
}

func (w *watcher) poll() {
	if !w.calm() {
		w.calmSince = clock.Never
		w.interrupt()
		return
	}
	w.calmSince = min(w.calmSince, w.r.World.Now())
	w.round++
	w.pollCoordinators()
	w.pollLogs()
	for d, o := range w.duties { //order: each is counted or not
		if o.round < w.round {
			w.r.Verdict.Count(d.check, 1)
			if o.disturbed {
				w.r.Verdict.Excuse(d.check, checker.DisturbedTimer)
			}
			delete(w.duties, d)
		}
	}
}

// interrupt suspends the deadlines of all duties, because something may be delaying the nodes again. If a
// duty's deadline was running and its process has just stopped, the duty is dropped and counted as checked.
func (w *watcher) interrupt() {
	for d, o := range w.duties { //order: each entry is independent
		if !o.disturbed && (!d.server.Up() || d.server.Stopping() || d.server.Boots != o.boots) {
			w.r.Verdict.Count(d.check, 1)
			delete(w.duties, d)
		}
		o.disturbed = true
	}
}

// calm reports whether nothing is delaying the nodes. During the fault phase it is always false for a cluster,
// but may be true for a single broker.
func (w *watcher) calm() bool {
	r := w.r
	now := w.r.World.Now()
	if c := r.World.Sched.Config(); !r.Stopping && (r.Cluster != nil || !r.Prompt) {
		w.heldUntil = now.Add(pollEvery + max(time.Second, time.Duration(c.HoldMaxNs)))
		return false
	}
	before := w.diskFaults
	w.diskFaults = 0
	for _, s := range r.Servers {
		for _, f := range simdisk.AllFaults() {
			w.diskFaults += s.Disk.Count(f).Fired
		}
	}
	return now >= w.heldUntil && w.diskFaults == before && quiet(r) && !w.heldUpByStore() && !w.impaired()
}

// quiet reports whether all nodes serve and no fault is affecting them or the network.
func quiet(r *harness.Run) bool {
	troubled := func(s *harness.Server) bool {
		return !s.Gone && (!s.Ready() || s.Stopping() || s.Paused() || s.Offline || s.SpaceLimited || s.Disk.Delayed())
	}
	return len(r.Servers) > 0 && !slices.ContainsFunc(r.Servers, troubled) && r.World.Net.Quiet(pollEvery/2)
}

// owes records that duty d is still pending, and fails the run if d has been pending for longer than limit
// plus slack.
func (w *watcher) owes(d duty, invariant string, limit time.Duration) {
	o := w.duties[d]
	now := w.r.World.Now()
	if o == nil || o.disturbed {
		o = &owed{since: now, boots: d.server.Boots}
		w.duties[d] = o
	}
	o.round = w.round
	if waited := now.Sub(o.since); w.overdue(d, limit) && !w.r.Rec.Failed() {
		w.r.Rec.Failf(invariant, d.server.Name, "%s is overdue: %v have passed in a calm period, and the limit is %v: %v", d.what, waited, limit, d.subject)
	}
}

// overdue reports whether duty d has been pending for longer than limit plus slack. A duty whose deadline is
// suspended is never overdue.
func (w *watcher) overdue(d duty, limit time.Duration) bool {
	o := w.duties[d]
	return o != nil && !o.disturbed && w.r.World.Now().Sub(o.since)-slack > limit
}

// postpone suspends the deadline of a pending duty that its node cannot perform now.
func (w *watcher) postpone(d duty) { w.duties[d] = &owed{round: w.round, disturbed: true} }

// millis converts milliseconds to a Duration. It caps the result at a year, which no run reaches.
func millis[N int32 | int64](ms N) time.Duration {
	return time.Duration(min(int64(ms), 365*24*3600*1000)) * time.Millisecond
}

// watchStore maintains w.awaitStore, the newly elected leaders that must read their manifest from the object
// store before they serve.
func (w *watcher) watchStore() {
	w.awaitStore = map[file]int{}
	w.r.Observe(func(s *harness.Server, e event.Event) {
		key := func(topic string, index int32) file { return file{s, fmt.Sprintf("%s-%d", topic, index)} }
		switch e := e.(type) {
		case replica.FollowerBegan:
			delete(w.awaitStore, key(e.Topic, e.Partition))
			if e.Leader == s.ID && w.r.IsTiered(e.Topic) {
				w.awaitStore[key(e.Topic, e.Partition)] = s.Boots
			}
		case event.LeaderBegan:
			delete(w.awaitStore, key(e.Topic, e.Partition))
		}
	})
}

// heldUpByStore reports whether any newly elected leader is still waiting for the object store.
func (w *watcher) heldUpByStore() bool {
	for f, boots := range w.awaitStore { //order: any of them
		if f.server.Boots == boots {
			return true
		}
	}
	return false
}
