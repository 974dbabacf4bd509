package operator

import (
	"slices"
	"time"

	"seedlog/scenarios/harness"
	"seedlog/sim"
)

// This file has the steps that stop and start nodes.

// onMachine runs fn as a scheduler callback, outside any task, so that fn can act on machines as a fault does.
// It waits until fn has returned.
func (o *Operator) onMachine(fn func()) {
	done := false
	o.Run.World.Sched.At(o.Run.World.Now(), func() {
		fn()
		done = true
	})
	o.await(func() bool { return done })
}

// await waits until done returns true. Unlike sleep, it does not give up when the faults end.
func (o *Operator) await(done func() bool) {
	for !done() && o.T.Sleep(o.T.Now().Add(5*time.Millisecond)) {
	}
}

// BeginStop asks a node to stop cleanly, and does not wait.
func (o *Operator) BeginStop(s *harness.Server) {
	o.Run.NoteFault(s.Name, "an operator stops the node")
	s.Stop()
}

// whileStopped stops a node cleanly, calls work(), and starts the node again. Nothing else starts the node
// meanwhile. The result is true if the node stopped cleanly and work() returned true.
func (o *Operator) whileStopped(s *harness.Server, work func() bool) bool {
	inc := s.Incarnation()
	if !s.Ready() || s.Stopping() || o.Run.Stopping {
		return false
	}
	o.BeginStop(s)
	return o.onceStopped(s, inc, work)
}

// onceStopped is the part of whileStopped that follows the request to stop the process inc.
func (o *Operator) onceStopped(s *harness.Server, inc *sim.Incarnation, work func() bool) bool {
	held := false
	o.await(func() bool { return s.Incarnation() != inc || !s.Up() })
	o.onMachine(func() {
		ended, err := inc.Ended()
		held = ended && err == nil && !s.Offline && !s.Formatting && (s.Incarnation() == inc || s.Incarnation() == nil)
		if held {
			s.Crash(false)
			s.Formatting = true
		}
	})
	if !held {
		return false
	}
	defer o.onMachine(func() {
		s.Formatting = false
		s.Start()
		s.WatchReady()
	})
	return work()
}

// AwaitHealth waits until every node serves and every replica is in sync, as `seedlog cluster health` requires.
func (o *Operator) AwaitHealth() bool {
	return o.retry(func() bool {
		starting := func(s *harness.Server) bool { return !s.Ready() }
		return !slices.ContainsFunc(o.Run.Servers, starting) && len(o.Run.Cluster.UnderReplicated()) == 0
	})
}

// Restart stops the nodes together, calls whileDown, and starts them again.
func (o *Operator) Restart(nodes []*harness.Server, whileDown func() bool) bool {
	if len(nodes) == 0 {
		return whileDown()
	}
	for _, s := range nodes {
		o.BeginStop(s)
	}
	return o.onceStopped(nodes[0], nodes[0].Incarnation(), func() bool { return o.Restart(nodes[1:], whileDown) })
}
