package node

import (
	"fmt"
	"time"

	"seedlog/clock/task"
	"seedlog/node/event"
)

// A wait is first reported after waitReportMin, which is longer than an election takes. The pauses
// between reports then double up to waitReportMax.
const (
	waitCheckEvery = 2 * time.Second
	waitReportMin  = 6 * time.Second
	waitReportMax  = time.Minute
)

// nodeWaiting: the node has waited for something for a while.
type nodeWaiting struct {
	what, detail string
	waited       time.Duration
	expected     bool // nothing has to be fixed; it only takes long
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

// reportWaits logs what the node waits for, until its group stops.
func (l *life) reportWaits(t *task.T) {
	what, since, due := "", t.Now(), waitReportMin
	for t.Sleep(t.Now().Add(waitCheckEvery)) {
		e := l.currentWait(t)
		if e.what != what {
			what, since, due = e.what, t.Now(), waitReportMin
		}
		if e.waited = t.Now().Sub(since); what != "" && e.waited >= due {
			l.h.Events.Emit(e)
			due = e.waited + min(e.waited, waitReportMax)
		}
	}
}

// currentWait returns the first thing that the node lacks. Its what is "" if there is none.
func (l *life) currentWait(t *task.T) nodeWaiting {
	if why := l.quorum.WithoutLeader(t.Now()); why != "" {
		return nodeWaiting{what: "a leader of the metadata quorum", detail: why}
	}
	b := l.broker
	switch {
	case b != nil && !b.registered.IsSet():
		return nodeWaiting{what: "the controller to register this broker", detail: b.lastFailure()}
	case !l.hosted.IsSet():
		return nodeWaiting{what: "the metadata and the logs to load", expected: true}
	case b == nil:
		return nodeWaiting{}
	case l.n.stop.IsSet() && b.unfenced.IsSet() && !b.released.IsSet() && l.cfg.ControlledShutdown:
		return nodeWaiting{what: "the controller to move leadership away", detail: b.lastFailure()}
	case l.n.stop.IsSet():
		return nodeWaiting{}
	}
	if own := l.image.Load().Broker(l.cfg.NodeID); own == nil || own.Fenced {
		return nodeWaiting{what: "the controller to unfence this broker", detail: b.lastFailure()}
	}
	return nodeWaiting{}
}

// noteOutcome keeps the error of a registration or a heartbeat, or nil.
func (b *broker) noteOutcome(err error) {
	if b.registered.IsSet() {
		noteRequest(b.l.h.Events, "BrokerHeartbeat", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failure = err
}

// lastFailure describes the last request to the controller if it failed.
func (b *broker) lastFailure() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failure == nil {
		return ""
	}
	return fmt.Sprint("the last request failed: ", b.failure)
}
