package moment

import (
	"fmt"
	"slices"

	"seedlog/cmd/internal/testkit/intercept"
)

// Spec describes a moment.
type Spec struct {
	Step Step
	// Topic and ClientID match everything if they are empty.
	Topic, ClientID string
	// Skip is the number of matching requests that pass first.
	Skip int
}

func (s Spec) matches(e Event) bool {
	topic := s.Topic == "" || s.Topic == e.Topic
	client := s.ClientID == "" || s.ClientID == e.ClientID
	return s.Step == e.Step && topic && client
}

// Trap holds one request or response, until Release or Cut is called.
type Trap struct {
	watcher *Watcher
	hold    intercept.Hold
	reached chan struct{}

	// The Watcher's lock guards these fields.
	spec  Spec
	event Event
}

// HoldAt sets a Trap for the next moment that matches.
func (w *Watcher) HoldAt(spec Spec) (*Trap, error) {
	if steps := []Step{Fetched, Sending, Stored, Committing, Committed}; !slices.Contains(steps, spec.Step) {
		return nil, fmt.Errorf("unknown step %q; the steps are %v", spec.Step, steps)
	}
	if spec.Skip < 0 {
		return nil, fmt.Errorf("the number of requests to skip must not be negative: %d", spec.Skip)
	}
	if err := w.cluster.CheckFaults(); err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	t := &Trap{watcher: w, spec: spec, reached: make(chan struct{})}
	w.traps = append(w.traps, t)
	return t, nil
}

// Reached is closed when the moment has come.
func (t *Trap) Reached() <-chan struct{} { return t.reached }

// Event returns the step that is held, or the zero value before the moment.
func (t *Trap) Event() Event {
	t.watcher.mu.Lock()
	defer t.watcher.mu.Unlock()
	return t.event
}

// Release lets the held message go on. Before the moment, it removes the Trap.
func (t *Trap) Release() {
	t.disarm()
	t.hold.Release()
}

// Cut discards the held message and closes its connection. Before the moment, it removes the Trap.
func (t *Trap) Cut() {
	t.disarm()
	t.hold.Cut()
}

func (t *Trap) disarm() {
	w := t.watcher
	w.mu.Lock()
	defer w.mu.Unlock()
	w.traps = slices.DeleteFunc(w.traps, func(other *Trap) bool { return other == t })
}

// spring reports whether the trap catches an event of the exchange.
func (t *Trap) spring(x *exchange, e Event) bool {
	if !t.spec.matches(e) || slices.Contains(x.skippedBy, t) {
		return false
	}
	if t.spec.Skip > 0 {
		t.spec.Skip--
		x.skippedBy = append(x.skippedBy, t)
		return false
	}
	t.event = e
	x.hold(&t.hold, e)
	close(t.reached)
	return true
}
