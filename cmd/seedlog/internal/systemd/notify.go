// Package systemd runs a node as a systemd service of Type=notify. It tells systemd when the node has started,
// what the node is waiting for, and whether a restart can help after a failure.
package systemd

import (
	"context"
	"log/slog"
	"os"
	"strings"
	"sync"

	"github.com/coreos/go-systemd/v22/daemon"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/node"
	"seedlog/node/event"
)

// quorumWait is the field "for" of the event node-waiting while the node finds no active controller.
const quorumWait = "a leader of the metadata quorum"

// statusMaxBytes keeps a notification below 4096 bytes, because systemd discards longer ones.
const statusMaxBytes = 1024

// supervised reports whether systemd expects notifications from this process.
func supervised() bool { return os.Getenv("NOTIFY_SOCKET") != "" }

// Notifier is an event.Sink that follows a node's state, and reports the state to systemd.
type Notifier struct {
	next    event.Sink
	changed chan struct{}

	mu       sync.Mutex
	started  bool // `systemctl start` may return
	serving  bool
	stopping bool
	status   string // the text that `systemctl status` shows
}

// Watch returns a Notifier for the node that will run on the host. Call Watch before node.New.
func Watch(host *node.Host) *Notifier {
	n := &Notifier{next: host.Events, changed: make(chan struct{}, 1), status: "Starting"}
	if supervised() {
		host.Events = n
	}
	return n
}

// Run runs the node until the node stops. Outside systemd, no notification is sent.
func (n *Notifier) Run(rt *live.Runtime, watched *node.Node, log *slog.Logger) (err error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go n.send(ctx, log)
	live.Main(rt, func(t *task.T) {
		t.Group().Go("readiness", func(t *task.T) {
			if watched.Ready().Wait(t, clock.Never) == task.Woken {
				n.noteServing()
			}
		})
		err = watched.Run(t)
	})
	if watched.Ready().IsSet() {
		return err // the settings have worked, so a restart is worth trying
	}
	return StartFailure(err)
}

// send reports the state to systemd after each change, until ctx ends. The sending needs its own goroutine,
// because Emit must not wait.
func (n *Notifier) send(ctx context.Context, log *slog.Logger) {
	for {
		if _, err := daemon.SdNotify(false, n.message()); err != nil {
			log.Warn("cannot notify systemd", "error", err, "remedy", "allow AF_UNIX in the unit's RestrictAddressFamilies")
		}
		select {
		case <-n.changed:
		case <-ctx.Done():
			return
		}
	}
}

func (n *Notifier) noteServing() {
	n.update(func() {
		if !n.stopping {
			n.started = true
			n.serving = true
			n.status = "Serving"
		}
	})
}

// Emit implements event.Sink.
func (n *Notifier) Emit(e event.Event) {
	n.next.Emit(e)
	if state, ok := e.(event.NodeState); ok && state.Stage == "stopping" {
		n.update(func() {
			n.stopping = true
			n.status = "Stopping"
		})
	} else if e.Name() == "node-waiting" {
		n.update(func() { n.waiting(field(e, "for"), field(e, "detail")) })
	}
}

// waiting records what delays the startup or the shutdown. Waits of a serving node are left out, because no
// event marks their end.
func (n *Notifier) waiting(what, detail string) {
	text := strings.TrimSuffix("waiting for "+what+": "+detail, ": ")
	switch {
	case n.stopping:
		n.status = "Stopping: " + text
	case !n.serving:
		n.status = "Not serving yet: " + text
		// A quorum needs other nodes, and an operator may start those only after this `systemctl start` has
		// returned. The start must therefore end here, or the cluster could never form.
		n.started = n.started || what == quorumWait
	}
}

// update applies a change under the lock, and has the new state sent.
func (n *Notifier) update(change func()) {
	n.mu.Lock()
	change()
	n.mu.Unlock()
	select {
	case n.changed <- struct{}{}:
	default:
	}
}

// message returns the whole state in the format of sd_notify(3), which has one assignment on each line.
func (n *Notifier) message() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	status := strings.ToValidUTF8(n.status[:min(len(n.status), statusMaxBytes)], "")
	message := "STATUS=" + strings.NewReplacer("\n", " ", "\r", " ", "\x00", " ").Replace(status)
	switch {
	case !n.started:
		return message
	case n.stopping:
		return message + "\n" + daemon.SdNotifyStopping
	}
	return message + "\n" + daemon.SdNotifyReady
}

func field(e event.Event, key string) string {
	var fields event.Fields
	e.Fields(&fields)
	for _, f := range fields.List {
		if f.Key == key {
			return f.Text
		}
	}
	return ""
}
