package workload

import (
	"strings"
	"sync/atomic"
	"time"

	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
)

// Clients is the set of client tasks of a run.
type Clients struct {
	text    []string
	names   []string
	starts  []func()
	running atomic.Int64
	// cordoned is the broker that an operator may cordon, or nil.
	cordoned *harness.Server
}

// Surroundings returns the environment and the task group for a new client.
type Surroundings func(timeout time.Duration) (client.Env, *task.Group)

// Add adds a client whose task calls the given function. The function must return soon after the client's
// Env.Enough reports true. The text argument describes the client, and its first word becomes the task's name.
func (w *Clients) Add(group *task.Group, text string, run func(t *task.T)) {
	w.text = append(w.text, text)
	w.names = append(w.names, group.Name())
	w.running.Add(1)
	w.starts = append(w.starts, func() {
		group.Go(strings.Fields(text)[0], func(t *task.T) {
			run(t)
			w.running.Add(-1)
		})
	})
}

// Start starts every client.
func (w *Clients) Start() {
	for _, fn := range w.starts {
		fn()
	}
}

// StartWith calls schedule for each client. schedule must either call start, now or later, or return false to
// leave the client out.
func (w *Clients) StartWith(schedule func(name string, start func()) bool) {
	for i, start := range w.starts {
		if !schedule(w.names[i], start) {
			w.running.Add(-1)
		}
	}
}

// Done reports whether every client has finished.
func (w *Clients) Done() bool { return w.running.Load() == 0 }

func (w *Clients) String() string { return strings.Join(w.text, ", ") }
