package storage

// This test enumerates the ways in which a change of a small log can be interrupted:
//
//	setup ──► steps ──interruption──► recovery ──interruption──► recovery ──► checks
//
// An interruption is a kill before a disk call, or a failure of that call and then an attempt at a clean stop. The next
// process finds the page cache as it was, or one of the outcomes of simdisk.Disk.PowerLosses. Most interruptions leave the
// same files as some other, so each distinct state is visited once.
//
// The recovered log must be online and keep the promise of the script. It must then stay the same through any power loss,
// take appends, and leave only durable files at a clean stop. Only one task runs at a time, so races are left to
// crash_test.go and the models.

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/sim/trace"
)

// crashCase is a script whose steps are interrupted. scriptRun.step defines the words.
type crashCase struct {
	name         string
	replica      replicaKind
	setup, steps string
	once         bool   // the log is too long for a second interruption
	thenLose     string // the suffix of the files that are lost after the first interruption, if the power stays on
}

func crashCases() []crashCase {
	const (
		two   = "p t x | epoch t x p sync checkpoint "     // the segments 0 and 3
		three = "p t | x p | epoch t x p sync checkpoint " // the segments 0, 2 and 4
		far   = "0x200000000"                              // beyond the relative offsets of a segment
	)
	long := strings.Repeat("p ", 45) // the time index spans two sectors
	sole := replicaKind{sole: true}
	compact := replicaKind{compact: true}
	tiered := replicaKind{tiered: true}
	return []crashCase{
		{name: "roll", replica: sole, setup: "p sync checkpoint t x", steps: "| p sync checkpoint"},
		{name: "roll of a new log", setup: "p", steps: "| epoch p sync"},
		{name: "roll after a clean start", setup: "p t x stop start", steps: "| sync"},
		{name: "roll after a segment point", replica: sole, setup: "p t x checkpoint", steps: "point | sync"},
		{name: "roll over a wide gap", replica: compact, setup: "p", steps: "p:" + far},
		{name: "rolls whose offsets add up to a wide gap", replica: compact, setup: "p", steps: "p:0x50000000 | p:0xa0000000 | p"},
		{name: "roll over a narrow gap", replica: compact, setup: "p sync checkpoint", steps: "p:0x7fffffff"},
		{name: "roll of an empty segment", replica: compact, setup: "p p:" + far + " truncate:" + far + " sync checkpoint", steps: "p:0x400000000"},
		{name: "roll of an empty log", replica: compact, setup: "p p | delete:2 sync checkpoint", steps: "p:" + far},
		{name: "roll without a recovery point", setup: "p sync checkpoint t x", steps: "| p sync", thenLose: "recovery-point-offset-checkpoint"},

		{name: "truncation in a segment", setup: "p t x epoch p point checkpoint", steps: "truncate:1 epoch p stop"},
		{name: "truncation of segments", setup: three, steps: "truncate:1"},
		{name: "truncation at a boundary", setup: three + "stop start", steps: "truncate:2"},
		{name: "truncation of unsynced segments", setup: "p | p p | p", steps: "truncate:2"},
		{name: "truncation of a wide gap", replica: compact, setup: "p p | p p:" + far + " sync checkpoint", steps: "truncate:1"},
		{name: "truncation of everything", setup: two, steps: "empty:9"},
		{name: "truncation of everything at a boundary", setup: two, steps: "empty:3"},
		{name: "truncation of everything at the start", setup: "p t x stop start", steps: "empty:0"},
		{name: "truncation of everything after a crash", setup: "p p stop start p kill start", steps: "empty:9"},
		{name: "truncation below the start", setup: two + "delete:4", steps: "empty:1"},
		{name: "truncation for the object store", replica: tiered, setup: "p | p | p sync evict:1 checkpoint", steps: "remote:9"},

		{name: "swap", replica: compact, setup: "p t | x p | p sync checkpoint", steps: "compact"},
		{name: "swap above the recovery point", replica: replicaKind{sole: true, compact: true}, setup: "p p point | p | sync", steps: "compact"},

		{name: "deletion of segments", setup: three, steps: "delete:5 unlink"},
		{name: "deletion of unsynced segments", replica: sole, setup: "p | t", steps: "delete:1"},
		{name: "deletion of all records", replica: sole, setup: "p p", steps: "delete:2 | sync"},
		{name: "deletion of uploaded segments", replica: tiered, setup: three, steps: "evict:4"},
		{name: "deletion of a log", replica: sole, setup: "p p delete:1 checkpoint", steps: "drop unlink create"},

		{name: "clean stop", replica: sole, setup: "p epoch t x", steps: "stop"},
		{name: "clean stop after a deletion", setup: three + "delete:4", steps: "stop", thenLose: "checkpoint"},
		{name: "clean stop after a deletion in an idle log", setup: three + "stop start delete:4", steps: "stop", thenLose: "checkpoint"},
		{name: "clean stop after a deletion of one record", setup: "p | p sync checkpoint delete:1", steps: "stop", thenLose: "offset-checkpoint"},
		{name: "clean stop after a resumed deletion", setup: three + "store-start:4 kill start", steps: "stop", thenLose: "checkpoint"},
		{name: "clean start", replica: compact, setup: two + "stop", steps: "start stop"},

		{name: "recovery of an unsynced eviction", replica: tiered, setup: three + "fail-eviction:4 kill", steps: "start"},
		{name: "recovery without indexes", setup: two + "stop lose:.index lose:.timeindex", steps: "start"},
		{name: "recovery without transaction indexes", setup: two + "stop lose:.txnindex", steps: "start"},
		{name: "recovery without the indexes of a segment point", setup: "p t x point kill lose:index", steps: "start"},
		{name: "recovery of a long index below a segment point", setup: long + "point kill clear:.timeindex", steps: "start stop", once: true},
		{name: "recovery without summaries", setup: two + "| sync checkpoint kill lose:summaries", steps: "start"},
		{name: "recovery without snapshots", setup: two + "stop lose:.snapshot", steps: "start"},
		{name: "recovery without checkpoints", setup: two + "stop lose:checkpoint", steps: "start"},
	}
}

func TestEveryCrashPoint(t *testing.T) {
	// The shorter runs take fixed samples. Even the shortest has a kill before each call, and fails each sync.
	size := crashSample{otherFailures: 16, powerLosses: 24}
	if os.Getenv("SEEDLOG_LONG") != "" {
		size = crashSample{otherFailures: 1, powerLosses: 1, recoveries: 1}
	} else if os.Getenv("SEEDLOG_FULL") != "" {
		size = crashSample{otherFailures: 1, powerLosses: 1, recoveries: 200}
	}

	for _, c := range crashCases() {
		t.Run(c.name, func(t *testing.T) {
			// The clock stands still, so that equal histories write equal files.
			s := sched.New(1, sched.Config{StepMaxNs: 1, EpochMs: sched.Calm().EpochMs, LivelockSteps: 1 << 40}, new(trace.Log))
			defer s.Close()

			e := &enumeration{crashCase: c, size: size, seen: map[visit]bool{}}
			g := task.NewGroup(withoutAccounts{s.NewRuntime("broker", sched.ClockParams{})}, "main")
			g.Go("main", e.run)
			s.Run(func() bool { return g.Len() == 0 }, clock.Never)
			if f := s.Failure(); f != nil {
				t.Fatalf("%s\n%v", strings.Join(e.history, "\n"), f)
			}
			t.Logf("%d failed calls, %d interrupted recoveries, %d recovered states", e.failedCalls, e.recoveries, e.states)
		})
	}
}

// withoutAccounts is a runtime that ignores [task.Account]. An enumeration opens millions of directories on one runtime,
// and the account of each would keep that directory and its disk in memory.
type withoutAccounts struct{ *sched.Runtime }

func (rt withoutAccounts) Policy() task.Policy { return rt }

func (withoutAccounts) Account(string, func() (held, needed int64)) {}

// crashSample says that one in so many cases is tried. 0 means none.
type crashSample struct {
	otherFailures uint64 // failures of calls other than syncs
	powerLosses   uint64 // first interruptions that are also followed by power losses
	recoveries    uint64 // recoveries that are interrupted in turn
}

// crashState is a disk without a process, and what its log must serve.
type crashState struct {
	disk *simdisk.Disk
	promise
}

// visit identifies a state at one stage of the enumeration.
type visit struct {
	stage   string
	disk    uint64
	offsets promisedOffsets
	epoch   int32 // of the last batch; it tells apart the batches that a script writes at one offset
}

type enumeration struct {
	crashCase
	size    crashSample
	t       *task.T
	seen    map[visit]bool
	history []string // what has led to the current state
	draws   constantSource

	failedCalls, recoveries, states int
}

// constantSource decides how much a failed write stores, and whether a failed sync evicts its pages.
type constantSource uint64

const evictPages, keepPages constantSource = 1<<63 | 2, 1<<63 | 3

func (c *constantSource) Uint64() uint64 { return uint64(*c) }

// callFailure is one way in which a disk call can fail.
type callFailure struct {
	name   string
	faults []simdisk.Fault // the call suffers the one that applies to it
	draws  constantSource
}

// A lack of space is a failure of its own, because a log repeats or skips such a call and carries on.
var callFailures = map[simdisk.Op][]callFailure{
	simdisk.OpRead: {{"a failed read", []simdisk.Fault{simdisk.ReadError}, keepPages}},
	simdisk.OpWrite: {
		{"a failed write", []simdisk.Fault{simdisk.WriteError}, keepPages},
		{"a write without space", []simdisk.Fault{simdisk.WriteFull}, keepPages},
	},
	simdisk.OpMeta: {
		{"a failure", []simdisk.Fault{simdisk.NameError, simdisk.CloseError}, keepPages},
		{"a lack of space", []simdisk.Fault{simdisk.NameFull, simdisk.CloseFull}, keepPages},
	},
	simdisk.OpSync: {
		{"a failed sync", []simdisk.Fault{simdisk.SyncError}, keepPages},
		{"a sync without space", []simdisk.Fault{simdisk.SyncFull}, keepPages},
		{"a failed sync that marks its pages clean", []simdisk.Fault{simdisk.SyncForgets}, keepPages},
		{"a failed sync that evicts its pages", []simdisk.Fault{simdisk.SyncForgets}, evictPages},
	},
}

func (e *enumeration) run(t *task.T) {
	e.t = t
	blank := simdisk.New(simdisk.Config{Rand: func(string) *rand.Rand { return rand.New(&e.draws) }, Latency: simdisk.None{}})
	blank.MakeDir("/data")

	e.interrupt(crashState{disk: blank}, "start create "+e.setup, e.steps, func(s crashState) {
		if e.thenLose != "" {
			e.loseFiles(s)
			return
		}
		e.recoverTwice(s)
		if s.sampled(e.size.powerLosses) {
			e.losePower(s, e.recoverTwice)
		}
	})
	ensure(e.failedCalls > 0 && e.states > 1, "the steps have changed no file")
}

func (s crashState) sampled(oneIn uint64) bool {
	return oneIn > 0 && s.disk.Fingerprint(isLeftover)%oneIn == 0
}

// loseFiles continues without the files of thenLose. Without a recovery point, torn batches may rightly keep a log
// offline, so it tries neither evicted pages nor a second interruption.
func (e *enumeration) loseFiles(s crashState) {
	if e.draws != evictPages {
		r := e.begin(s)
		r.eachFile(e.thenLose, r.disk.RemoveFile)
		e.verify(r.state())
	}
}

// recoverTwice verifies the recovery from s, and the recoveries that follow each interruption of that one.
func (e *enumeration) recoverTwice(s crashState) {
	e.verify(s)
	if e.once || !s.sampled(e.size.recoveries) || !e.firstVisit("recovery", s) {
		return
	}

	e.recoveries++
	e.interrupt(s, "", "start", func(s crashState) {
		e.verify(s)
		e.losePower(s, e.verify)
	})
}

func (e *enumeration) begin(s crashState) *scriptRun {
	return &scriptRun{promise: s.promise, t: e.t, replica: e.replica, disk: s.disk.Clone()}
}

func (r *scriptRun) state() crashState { return crashState{r.disk, r.promise} }

func (e *enumeration) firstVisit(stage string, s crashState) bool {
	v := visit{stage: stage, disk: s.disk.Fingerprint(isLeftover), offsets: s.promisedOffsets}
	if n := len(s.batches); n > 0 {
		v.epoch = s.batches[n-1].LeaderEpoch
	}
	first := !e.seen[v]
	e.seen[v] = true
	return first
}

// after calls fn with one more event in the history. A failed check panics, and so leaves the history for the report.
func (e *enumeration) after(event string, fn func()) {
	e.history = append(e.history, event)
	fn()
	e.history = e.history[:len(e.history)-1]
}

// diskCall is a call that a script makes if nothing fails.
type diskCall struct {
	op     simdisk.Op
	path   string
	before crashState // zero if the state has been visited
}

// interrupt runs setup and then steps, and calls next with each new state that an interruption of the steps leaves.
func (e *enumeration) interrupt(from crashState, setup, steps string, next func(crashState)) {
	stage := setup + steps
	var calls []diskCall
	whole := e.begin(from)
	check(whole.run(setup))
	whole.disk.OnCall(func(op simdisk.Op, path string) {
		call := diskCall{op: op, path: path}
		if e.firstVisit(stage, whole.state()) {
			call.before = crashState{whole.disk.Clone(), whole.promise}
		}
		calls = append(calls, call)
	})
	check(whole.run(steps))
	whole.kill()

	for i, call := range calls {
		where := fmt.Sprintf(" at call %d of %q, on %s", i, steps, call.path)
		e.draws = keepPages
		if call.before.disk != nil {
			e.after("a kill"+where, func() { next(call.before) })
		}

		if call.op != simdisk.OpSync && uint64(i)%e.size.otherFailures != 0 {
			continue
		}
		for _, failure := range callFailures[call.op] {
			e.after(failure.name+where, func() {
				r := e.begin(from)
				check(r.run(setup))
				if e.fail(r, steps, i, failure) && e.firstVisit(stage, r.state()) {
					next(r.state())
				}
			})
		}
	}

	e.draws = keepPages
	e.after(fmt.Sprintf("a kill after %q", steps), func() { next(whole.state()) })
}

// fail runs the steps with a failure of one call, and then tries a clean stop. It reports whether the failure applied.
func (e *enumeration) fail(r *scriptRun, steps string, call int, failure callFailure) bool {
	current := -1
	fired := false
	e.draws = failure.draws
	r.disk.OnCall(func(simdisk.Op, string) { current++ })
	r.disk.OnReuse(func(path, what string) { panic(path + " is " + what + " again after a failure") })
	for _, fault := range failure.faults {
		r.disk.Arm(&simdisk.Injection{Fault: fault, Match: func(string) bool {
			fired = fired || current == call
			return current == call
		}})
	}

	// A step may survive the failure. The promise then includes its result.
	_ = r.run(steps)
	if r.dir != nil {
		_ = r.stop()
	}
	r.kill()

	if failure.draws == evictPages {
		r.promise = r.withoutUnsynced()
	}
	if fired {
		e.failedCalls++
	}
	return fired
}

func (e *enumeration) losePower(s crashState, next func(crashState)) {
	for outcome, d := range s.disk.PowerLosses() {
		e.after("a power loss in which "+outcome, func() { next(crashState{d, s.withoutUnsynced()}) })
	}
}

// recovered starts a process on a copy of s, and checks its log.
func (e *enumeration) recovered(s crashState) *scriptRun {
	e.states++
	checkCleanMarker(s.disk)

	r := e.begin(s)
	check(r.start())
	r.promise = r.checkRecovered(e.t, r.log)
	if r.log != nil {
		checkSealed(r.disk, r.log)
	}
	return r
}

// verify checks the log that a recovery from s yields, and that this log lasts.
func (e *enumeration) verify(s crashState) {
	if !e.firstVisit("verify", s) {
		return
	}
	r := e.recovered(s)
	defer r.kill()
	if !e.firstVisit(fmt.Sprint("recovered, clean: ", r.dir.WasClean()), r.state()) {
		return
	}

	restart := func(s crashState) {
		if e.firstVisit("restart", s) {
			e.recovered(s).kill()
		}
	}
	e.after("a recovery", func() { e.losePower(r.state(), restart) })

	// Appends write some sectors again, and could thereby hide that those were not durable.
	e.after("a recovery and a clean stop", func() {
		check(r.stop())
		restart(r.state())
	})
	if r.log == nil {
		return
	}

	e.after("a recovery, appends and a kill", func() {
		r := e.recovered(s)
		r.epoch = 9
		check(r.run("p | p sync checkpoint kill"))
		restart(r.state())
	})
}
