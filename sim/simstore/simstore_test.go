package simstore_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk/objstore"
	"seedlog/disk/objstore/storetest"
	"seedlog/sim/sched"
	"seedlog/sim/simstore"
	"seedlog/sim/trace"
)

type world struct {
	tb    testing.TB
	sched *sched.Scheduler
	store *simstore.Store
}

func newWorld(tb testing.TB, seed uint64) *world {
	cfg := sched.Calm()
	cfg.EpochMs = 1_700_000_000_000
	s := sched.New(seed, cfg, new(trace.Log))
	tb.Cleanup(s.Close)
	return &world{tb, s, simstore.New(s)}
}

// run starts fn in a new process on machine, and runs the scheduler until it is idle.
func (w *world) run(machine string, fn func(t *task.T, s objstore.Store)) {
	rt := w.sched.NewRuntime(machine, sched.ClockParams{})
	task.NewGroup(rt, machine).Go("main", func(t *task.T) { fn(t, w.store.Attach(rt)) })
	if w.sched.Run(nil, clock.Never) != sched.Idle {
		w.tb.Fatal(w.sched.Failure())
	}
}

func put(t *task.T, s objstore.Store, data string, cond objstore.Condition) error {
	_, err := s.Put(t, "k", objstore.Bytes(data), cond, t.Now().Add(time.Second))
	return err
}

func TestConformance(t *testing.T) {
	for name, faults := range map[string][]simstore.Fault{
		"Calm":       nil,
		"OddButTrue": {simstore.Slow, simstore.EmptyPage, simstore.ShortPage, simstore.UnorderedPage},
	} {
		t.Run(name, func(t *testing.T) {
			storetest.Run(t, func(tb testing.TB) storetest.Host {
				w := newWorld(tb, 1)
				for _, f := range faults {
					w.store.SetFault(simstore.All, f, 2)
				}
				return storetest.Host{Store: w.store.Attach(w.sched.World()), Run: func(main func(*task.T)) {
					w.run("a", func(t *task.T, _ objstore.Store) { main(t) })
				}}
			})
		})
	}
}

func TestFaultsOfWrites(t *testing.T) {
	unknown := []error{objstore.ErrTimeout, objstore.ErrUnavailable}
	for _, c := range []struct {
		fault         simstore.Fault
		errs          []error
		atOnce, later bool
	}{
		{simstore.Outage, []error{objstore.ErrUnavailable}, false, false},
		{simstore.Hang, []error{objstore.ErrTimeout}, false, false},
		{simstore.Throttle, []error{objstore.ErrThrottled}, false, false},
		{simstore.ExpiredCredentials, []error{objstore.ErrDenied}, false, false},
		{simstore.Conflict, []error{objstore.ErrConflict}, false, false},
		{simstore.LostResponse, unknown, true, true},
		{simstore.LateWrite, unknown, false, true},
	} {
		for seed := range uint64(4) {
			w := newWorld(t, seed)
			w.store.SetFault("a", c.fault, 1)
			w.run("a", func(tk *task.T, s objstore.Store) {
				err := put(tk, s, "x", objstore.IfAbsent())
				if _, ok := w.store.Object("k"); ok != c.atOnce || !slices.Contains(c.errs, errors.Unwrap(err)) {
					t.Errorf("%v: error %v, written %v", c.fault, err, ok)
				}
			})
			if _, ok := w.store.Object("k"); ok != c.later || w.store.Effects(c.fault) != 1 {
				t.Errorf("%v: written in the end %v, %d effects", c.fault, ok, w.store.Effects(c.fault))
			}
			w.run("b", func(tk *task.T, s objstore.Store) {
				if err := put(tk, s, "y", objstore.IfVersion("other")); !errors.Is(err, objstore.ErrPrecondition) {
					t.Errorf("%v hit another machine: %v", c.fault, err)
				}
			})
		}
	}
}

func TestFaultsOfReads(t *testing.T) {
	for fault, want := range map[simstore.Fault]error{
		simstore.ShortRead: objstore.ErrUnavailable, simstore.MissingObject: objstore.ErrNotExist, simstore.CorruptRead: nil,
	} {
		w := newWorld(t, 1)
		w.store.Set("k", []byte("contents"))
		w.store.SetFault(simstore.All, fault, 1)
		w.run("a", func(tk *task.T, s objstore.Store) {
			if data, _, err := objstore.ReadAll(tk, s, "k", 100, clock.Never); !errors.Is(err, want) || string(data) == "contents" {
				t.Errorf("%v: %q, %v", fault, data, err)
			}
			w.store.CalmDown()
			if data, _, err := objstore.ReadAll(tk, s, "k", 100, clock.Never); string(data) != "contents" {
				t.Errorf("after %v: %q, %v", fault, data, err)
			}
		})
	}
}

func TestAWriteOutlivesItsProcess(t *testing.T) {
	w := newWorld(t, 1)
	var changes []string
	w.store.Watch(func(c simstore.Change) {
		changes = append(changes, fmt.Sprintf("%s %s %s %v", c.Machine, c.Key, c.New, c.Created))
	})
	w.run("a", func(tk *task.T, s objstore.Store) {
		w.store.OnCall(func(string, simstore.Op, string) { tk.Runtime().(*sched.Runtime).Kill() })
		t.Errorf("a killed process got the response %v", put(tk, s, "x", objstore.IfAbsent()))
	})
	if want := []string{"a k x true"}; !slices.Equal(changes, want) || w.store.Counts("a") != (simstore.Counts{Puts: 1, PutBytes: 1}) {
		t.Errorf("changes %q, counts %+v", changes, w.store.Counts("a"))
	}
}

func TestALateWriteMeetsItsConditionWhenItArrives(t *testing.T) {
	w := newWorld(t, 1)
	w.store.SetFault("a", simstore.LateWrite, 1)
	w.run("a", func(tk *task.T, s objstore.Store) {
		if err := put(tk, s, "late", objstore.IfAbsent()); objstore.Rejected(err) || w.store.InFlight() != 1 {
			t.Errorf("error %v, %d requests in flight", err, w.store.InFlight())
		}
		w.store.Set("k", []byte("first"))
		w.store.CalmDown()
		if data, _ := w.store.Object("k"); string(data) != "first" || w.store.InFlight() != 0 {
			t.Errorf("the object is %q, %d requests in flight", data, w.store.InFlight())
		}
	})
}

func TestASeedReplays(t *testing.T) {
	hash := func(seed uint64) uint64 {
		w := newWorld(t, seed)
		for _, f := range simstore.Faults() {
			w.store.SetFault(simstore.All, f, 4)
		}
		w.run("a", func(tk *task.T, s objstore.Store) {
			for i := range 200 {
				key, until := fmt.Sprint("k", i%7), tk.Now().Add(time.Second)
				_, putErr := s.Put(tk, key, objstore.Bytes(key), objstore.IfAbsent(), until)
				data, _, getErr := objstore.ReadAll(tk, s, key, 100, tk.Now().Add(time.Second))
				page, _, listErr := s.List(tk, "", "", tk.Now().Add(time.Second))
				w.sched.Log().AddString(trace.Note, 0, fmt.Sprint(putErr, data, getErr, page, listErr))
			}
		})
		for _, f := range simstore.Faults() {
			if w.store.Effects(f) == 0 {
				t.Errorf("%v had no effect", f)
			}
		}
		return w.sched.Log().Hash()
	}
	a, again := hash(1), hash(1)
	if b := hash(2); a != again || a == b {
		t.Errorf("hashes: seed 1 %x, again %x, seed 2 %x", a, again, b)
	}
}
