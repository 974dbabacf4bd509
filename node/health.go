package node

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/health"
	"seedlog/node/internal/failure/stuck"
	"seedlog/node/internal/logs/setaside"
	"seedlog/node/replica"
	"seedlog/storage"
)

// StuckCondition is work of a node that keeps failing.
type StuckCondition = health.Condition

// Stuck returns the work that keeps failing, by kind and subject. It does not wait, and may be called while
// the node starts.
func (n *Node) Stuck() []StuckCondition { return n.stuck.Conditions() }

// SetAsideItem is a stray folder or a backup.
type SetAsideItem = health.SetAsideItem

func (n *Node) healthReport() health.Report {
	r := health.NewReport(n.cfg.NodeID, n.Stuck())
	r.SetAside = health.Total(n.setAside.Items())
	return r
}

// watchHealth starts the tasks that a node's report comes from.
func watchHealth(l *life) {
	env := setaside.Env{RT: l.h.RT, Disk: l.h.Disk, Node: l.cfg.NodeID, Events: l.h.Events}
	for _, d := range l.dirs {
		env.Dirs = append(env.Dirs, d.Dir)
	}
	l.n.setAside = setaside.New(env)
	l.controlled.Go("set-aside data", func(t *task.T) {
		l.n.ready.Wait(t, clock.Never) // the start sets strays aside, and needs the disks more
		l.n.setAside.Run(t)
	})
	l.controlled.Go("stuck conditions", failureProbes{l}.run)
}

// failureProbes finds the failures that show in the state of a node's parts.
type failureProbes struct{ l *life }

func (p failureProbes) run(t *task.T) {
	l := p.l
	probes := []stuck.Probe{p.offlineDirs, func(yield func(event.Event) bool) {
		if wait := l.currentWait(t); wait.what != "" && !wait.expected && !l.n.stop.IsSet() {
			yield(wait)
		}
	}}
	if l.replicas != nil {
		probes = append(probes, replica.Failures(l.replicas), l.groups.Failures, l.txns.Coordinator.Failures, l.shareState.Coordinator.Failures)
	}
	l.n.stuck.Run(t, probes...)
}

func (p failureProbes) offlineDirs(yield func(event.Event) bool) {
	for _, d := range p.l.dirs {
		if err := d.Err(); err != nil && !yield(event.Storage{Kind: storage.DirOffline.String(), Dir: d.Path(), Err: err}) {
			return
		}
	}
}

// controllerRequestFailed describes a request that the node repeats until the controller accepts it.
type controllerRequestFailed struct {
	request string
	err     error
}

func (controllerRequestFailed) Name() string       { return "controller-request-failed" }
func (controllerRequestFailed) Level() event.Level { return event.Debug }
func (e controllerRequestFailed) Fields(f *event.Fields) {
	f.Str("for", e.request)
	f.Err(e.err)
}

// noteRequest records the outcome of such a request.
func noteRequest(sink event.Sink, request string, err error) {
	if e := (controllerRequestFailed{request, err}); err != nil {
		sink.Emit(e)
	} else {
		stuck.Resolve(sink, e)
	}
}
