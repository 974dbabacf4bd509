package node

import (
	"cmp"
	"time"

	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/quorum"
)

// A wait is first reported after waitReportMin, which is longer than an election takes. The pauses
// between reports then double up to waitReportMax.
const (
	waitCheckEvery = 2 * time.Second
	waitReportMin  = task.Timeout(6 * time.Second)
	waitReportMax  = task.Timeout(time.Minute)
)

// nodeWaiting is the event that is logged when the node has long been waiting to become ready or to shut down.
type nodeWaiting struct {
	what, detail string
	waited       time.Duration
	expected     bool // the wait is normal, and needs no action from the operator
}

func (nodeWaiting) Name() string { return "node-waiting" }

func (e nodeWaiting) Level() event.Level {
	if e.expected {
		return event.Info
	}
	return event.Warn
}

func (e nodeWaiting) Fields(f *event.Fields) {
	f.Str("for", e.what)
	f.Int("waited-ms", e.waited.Milliseconds())
	if e.detail != "" {
		f.Str("detail", e.detail)
	}
}

// waitReporter explains why a node is not ready, or is slow to shut down. It only reads the node's state.
type waitReporter struct {
	env    *env
	quorum *quorum.Host
	broker *brokerLifecycle // nil unless the node is a broker
}

// run logs what the node is waiting for, until t is stopped.
func (w *waitReporter) run(t *task.T) {
	what := ""
	since := t.Now()
	due := waitReportMin.In(t.Runtime())
	for t.Sleep(t.Now().Add(waitCheckEvery)) {
		e := w.current()
		if e.what != what {
			what = e.what
			since = t.Now()
			due = waitReportMin.In(t.Runtime())
		}
		e.waited = t.Now().Sub(since)
		if what != "" && e.waited >= due {
			w.env.Events.Emit(e)
			due = e.waited + min(e.waited, waitReportMax.In(t.Runtime()))
		}
	}
}

// current returns the first thing that the node waits for, or the zero value.
func (w *waitReporter) current() nodeWaiting {
	if why := w.quorum.WithoutLeader(w.env.RT.Now()); why != "" {
		return nodeWaiting{what: "a leader of the metadata quorum", detail: why}
	}
	b := w.broker
	switch {
	case b != nil && !b.registered.IsSet():
		return nodeWaiting{what: "the controller to register this broker", detail: b.lastFailure()}
	case !w.env.state.loaded.IsSet():
		return nodeWaiting{what: "the metadata and the logs to load", expected: true}
	case b == nil:
		return nodeWaiting{}
	case w.env.state.stop.IsSet() && b.unfenced.IsSet() && !b.mayShutDown.IsSet() && w.env.cfg.ControlledShutdown:
		return nodeWaiting{what: "the controller to move leadership away", detail: cmp.Or(b.lastFailure(), "followers may still be copying")}
	case w.env.state.stop.IsSet():
		return nodeWaiting{}
	}
	if own := w.env.image.Load().Broker(w.env.cfg.NodeID); own == nil || own.Fenced {
		return nodeWaiting{what: "the controller to unfence this broker", detail: b.lastFailure()}
	}
	return nodeWaiting{}
}

// failures yields an event with what the node is waiting for, unless that wait is normal. The health monitor
// polls it, as a stuck.Probe.
func (w *waitReporter) failures(yield func(event.Event) bool) {
	if wait := w.current(); wait.what != "" && !wait.expected && !w.env.state.stop.IsSet() {
		yield(wait)
	}
}
