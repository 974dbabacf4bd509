package saturation

import (
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/checker/cluster"
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/scenarios/harness"
	common "seedlog/scenarios/operator"
)

// operator takes a few random steps, each after the load has built up its backlogs.
type operator struct {
	common.Operator
	load *load
	// insists is set during an election or a reassignment, which goes ahead even if the successor is behind.
	insists  bool
	finished bool
	// late is the broker that has last started after the others' wait for it.
	late *harness.Server
}

// step is planned work or a fault. It reports whether it completed.
type step struct {
	name string
	do   func() bool
}

func addOperator(l *load, rng *rand.Rand) *operator {
	env, group := l.r.Env(requestTimeout)
	o := &operator{Operator: common.Operator{Env: env, Run: l.r, StepTimeout: 2 * time.Minute}, load: l}
	l.r.Observe(func(s *harness.Server, e event.Event) {
		if o.insists && e.Name() == "followers-behind" {
			l.expose(5*time.Second, func(p *partition) bool { return p.Leader == s.ID })
		}
	})

	l.r.Observe(o.checkSetAside)

	steps := 1 + rng.IntN(3)
	warmUp := 3 * l.lagMax
	if l.ailment != "" { // no backlog builds up while all nodes are healthy
		steps = 1
		warmUp = l.lagMax / 2
	}
	l.Add(group, "operator", func(t *task.T) {
		o.T = t
		o.Pause(warmUp/6, warmUp)
		for ; steps > 0 && o.Pause(time.Second, l.lagMax); steps-- {
			s := o.drawStep()
			o.Take(s.name, func() bool { return o.AwaitHealth() && s.do() })
		}
		o.finished = true
	})
	return o
}

func (o *operator) drawStep() step {
	if o.load.ailment != "" {
		return step{string(o.load.ailment), o.ail}
	}
	steps := []step{{"rolling-restart", o.roll}, {"cluster-restart", o.restartCluster}, {"reassignment", o.reassign}}
	if o.load.faults {
		steps = append(steps, step{"kill", o.kill}, step{"pause", o.freeze}, step{"connection-resets", o.resetConnections})
	}
	return steps[o.Rand.IntN(len(steps))]
}

// roll restarts two brokers. As in the manual, the second stops as soon as the cluster is healthy again.
func (o *operator) roll() bool {
	for _, s := range o.Shuffled(o.Run.BrokerNodes)[:2] {
		down := func() bool { return o.Pause(time.Second, 2*o.load.lagMax) }
		if !o.Restart([]*harness.Server{s}, down) || !o.AwaitHealth() {
			return false
		}
	}
	return true
}

// restartCluster stops all nodes, together or one after the other, and starts them in another order.
func (o *operator) restartCluster() bool {
	together := o.Rand.IntN(3) == 0
	for _, s := range o.Shuffled(o.Run.Servers) {
		if together {
			o.BeginStop(s)
		} else {
			o.stop(s)
		}
	}
	for slices.ContainsFunc(o.Run.Servers, (*harness.Server).Up) && o.Pause(100*time.Millisecond, 500*time.Millisecond) {
	}

	longest := o.load.leaderWait / 3 / time.Duration(len(o.Run.Servers)-1)
	for i, s := range o.Shuffled(o.Run.Servers) {
		if !o.Pause(200*time.Millisecond, longest) {
			return false
		}
		// A stop at the very moment when the quorum forms may count as a crash.
		quorumFormed := i == 0 || o.Run.Cluster.Controller() != nil
		if quorumFormed && o.Rand.IntN(3) == 0 && !o.interruptStart(s) {
			return false
		}
		o.start(s)
	}
	return true
}

// interruptStart starts a node and stops it again, usually before it serves.
func (o *operator) interruptStart(s *harness.Server) bool {
	o.start(s)
	if !o.Pause(time.Millisecond, time.Second) {
		return false
	}
	o.stop(s)
	return !s.Up()
}

// stop stops a node, and waits until it has exited.
func (o *operator) stop(s *harness.Server) {
	o.BeginStop(s)
	for s.Up() && o.Pause(100*time.Millisecond, 500*time.Millisecond) {
	}
}

// soon has the scheduler call fn, because a task cannot act on a machine. Once the run heals, it starts the nodes itself.
func (o *operator) soon(fn func()) {
	o.Run.World.Sched.At(o.Run.World.Now(), func() {
		if !o.Run.Stopping {
			fn()
		}
	})
}

func (o *operator) start(s *harness.Server) {
	o.soon(func() {
		if s.Incarnation() != nil {
			s.Crash(false) // releases the process that has exited
		}
		s.Start()
	})
}

// reassign gives a partition random replicas, and elects the preferred leaders.
func (o *operator) reassign() bool {
	o.insists = true
	defer func() { o.insists = false }()

	p := o.anyPartition()
	var target []int32
	for _, s := range o.Shuffled(o.Run.BrokerNodes)[:len(p.Replicas)] {
		target = append(target, s.ID)
	}
	return o.Reassign(p, target) && o.ElectPreferred()
}

func (o *operator) anyPartition() *cluster.Partition {
	partitions := o.Run.Cluster.Partitions()
	return partitions[o.Rand.IntN(len(partitions))]
}

// disturb lets a fault hit a random broker, and ends the fault after a while.
func (o *operator) disturb(what string, begin, end func(*harness.Server)) bool {
	s := o.Shuffled(o.Run.BrokerNodes)[0]
	length := harness.LogUniform(o.Rand, 500*time.Millisecond, 2*o.load.lagMax)
	o.Run.NoteFault(s.Name, "is %s for %v", what, length)
	o.load.expose(length+5*time.Second, func(p *partition) bool { return p.Leader == s.ID || p.Replicas[0] == s.ID })
	o.soon(func() { begin(s) })
	defer end(s)
	return o.Pause(length, length)
}

func (o *operator) kill() bool {
	return o.disturb("dead", func(s *harness.Server) { s.Crash(false) }, o.start)
}

func (o *operator) freeze() bool {
	return o.disturb("paused", (*harness.Server).Pause, func(s *harness.Server) { o.soon(s.Resume) })
}

func (o *operator) resetConnections() bool {
	p := o.anyPartition()
	one := o.Run.Servers[p.Replicas[0]-1]
	other := o.Run.Servers[p.Replicas[1]-1]
	o.soon(func() { o.Run.World.Net.ResetAll(one.Name, other.Name) })
	return true
}
