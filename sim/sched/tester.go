package sched

// Hooks let a scenario answer the calls of task.Tester. Each may be nil.
type Hooks struct {
	// Knob chooses a value from least to usual. The default is usual.
	Knob func(name string, least, usual int64) int64
	// Buggify decides whether a rare path is taken. The default is never.
	Buggify func(name string) bool
	// Violated receives a failed assertion. The default is to fail the run.
	Violated func(machine, invariant, text string)
}

// Hooks returns the scheduler's hooks, for the caller to set.
func (s *Scheduler) Hooks() *Hooks { return &s.hooks }

// Knob implements task.Tester.
func (rt *Runtime) Knob(name string, least, usual int64) int64 {
	if knob := rt.s.hooks.Knob; knob != nil && least < usual {
		return knob(name, least, usual)
	}
	return usual
}

// Buggify implements task.Tester.
func (rt *Runtime) Buggify(name string) bool {
	return rt.s.hooks.Buggify != nil && !rt.inert() && rt.s.hooks.Buggify(name)
}

// Violated implements task.Tester.
func (rt *Runtime) Violated(invariant, text string) {
	switch {
	case rt.inert():
	case rt.s.hooks.Violated != nil:
		rt.s.hooks.Violated(rt.machine, invariant, text)
	default:
		rt.s.Fail(Invariant, "%s: %s", invariant, text)
	}
}
