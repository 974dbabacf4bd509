package sim

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/sim/sched"
	"seedlog/sim/simdisk"
	"seedlog/sim/simnet"
	"seedlog/sim/simstore"
	"seedlog/sim/trace"
)

// World is the environment of one simulated run: its scheduler, network, object store and machines.
type World struct {
	Sched *sched.Scheduler
	Net   *simnet.Net
	Trace *trace.Log
	// Store is the object store of all machines.
	Store *simstore.Store

	machines []*Machine
	clients  int
	probes   map[string]int64
	onEvent  []func(m *Machine, e event.Event)
	onDisk   []func(m *Machine, c simdisk.Change)
	onStep   func()
	fields   event.Fields
}

// New returns an empty world that records its trace in log. If log is nil, the trace is only hashed.
func New(seed uint64, sc sched.Config, nc simnet.Config, log *trace.Log) *World {
	if log == nil {
		log = new(trace.Log)
	}
	s := sched.New(seed, sc, log)
	return &World{Sched: s, Net: simnet.New(s, nc), Store: simstore.New(s), Trace: log, probes: make(map[string]int64)}
}

// Close ends the simulation and all tasks that are still running in it.
func (w *World) Close() { w.Sched.Close() }

// Now is the simulated time.
func (w *World) Now() clock.Instant { return w.Sched.Now() }

// Run advances the simulation until the given condition holds or the simulated time limit has passed. It
// reports whether the condition was met.
func (w *World) Run(until func() bool, limit time.Duration) bool {
	if condition := until; w.onStep != nil {
		until = func() bool {
			defer w.onStep()
			return condition != nil && condition()
		}
	}
	return w.Sched.Run(until, w.Now().Add(limit)) == sched.Met
}

// Failure returns the failure that ended the run, such as a panic or deadlock, or nil.
func (w *World) Failure() *sched.Failure { return w.Sched.Failure() }

// Client creates a new machine for a client, and returns its task group and its network interface.
func (w *World) Client(name string) (*task.Group, *simnet.Iface) {
	w.clients++
	rt := w.Sched.NewRuntime(name, sched.ClockParams{})
	return task.NewGroup(rt, name), w.Net.Attach(rt)
}

// Probe counts one occurrence of a named situation, so that tests can check that runs reach it.
func (w *World) Probe(name string) { w.probes[name]++ }

// Probes returns the count of each probe. Node events count as probes.
func (w *World) Probes() map[string]int64 { return w.probes }

// OnEvent calls fn for every event of every node, as it happens.
func (w *World) OnEvent(fn func(m *Machine, e event.Event)) { w.onEvent = append(w.onEvent, fn) }

// OnDiskChange calls fn for every write, sync, truncation, rename and removal on every machine, as it takes effect.
func (w *World) OnDiskChange(fn func(m *Machine, c simdisk.Change)) { w.onDisk = append(w.onDisk, fn) }

// OnStep makes Run call fn between the scheduler's steps, outside any task.
func (w *World) OnStep(fn func()) { w.onStep = fn }

// Phase notes the beginning of a part of the run in the trace.
func (w *World) Phase(name string) { w.Trace.AddString(trace.PhaseStart, 0, name) }

// Machines lists the machines in the order they were added.
func (w *World) Machines() []*Machine { return w.machines }

// sink adds a node's events to the trace and counts them as probes.
type sink struct {
	m    *Machine
	dead func() bool
}

// Emit implements event.Sink.
func (s sink) Emit(e event.Event) {
	if s.dead() {
		return
	}
	w := s.m.world
	w.probes[e.Name()]++
	w.Trace.AddString(trace.NodeEvent, uint64(s.m.number), e.Name())
	w.fields.List = w.fields.List[:0]
	e.Fields(&w.fields)
	for _, f := range w.fields.List {
		if f.IsNum {
			w.Trace.Add(trace.NodeField, uint64(s.m.number), uint64(f.Num), 0)
		} else {
			w.Trace.AddString(trace.NodeField, uint64(s.m.number), f.Text)
		}
	}
	for _, fn := range w.onEvent {
		fn(s.m, e)
	}
}
