// Package procedure simulates an operator who follows the procedures of the manual in docs/, such as replacing
// a broker, while faults go on. The operator retries a failed step for a while, and then gives the procedure
// up. The run's checks judge the outcome: none of the procedures may lose a record.
package procedure

import (
	"cmp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/cluster"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/harness"
	"seedlog/sim"
)

// Procedure is one of the operational procedures that the manual in docs/ describes.
type Procedure struct {
	Name string
	// Applies reports whether the procedure is possible with the run's nodes.
	Applies func(r *harness.Run) bool
	// Follow performs the procedure, and reports whether it completed.
	Follow func(o *Operator) bool
}

// Operator is a client that can also stop and start nodes and work on their disks.
type Operator struct {
	client.Env
	Run *harness.Run
	T   *task.T
	// StepTimeout replaces stepTimeout unless it is 0.
	StepTimeout time.Duration
}

// Work follows the procedure again and again until the faults end.
func (o *Operator) Work(p Procedure) {
	for o.sleep(o.Run.Pace(o.Rand, 100*time.Millisecond, 4*time.Second)) {
		if p.Follow(o) {
			o.Run.CountFault(p.Name, true)
		}
	}
}

// sleep waits for d. It returns false if the task is stopping or the faults have ended.
func (o *Operator) sleep(d time.Duration) bool { return o.T.Sleep(o.T.Now().Add(d)) && !o.Enough() }

// stepTimeout is how long the operator retries one step of a procedure before giving up.
const stepTimeout = 15 * time.Second

// retry calls step until it returns true. It gives up and returns false after stepTimeout, or when the faults
// end.
func (o *Operator) retry(step func() bool) bool {
	for until := o.T.Now().Add(cmp.Or(o.StepTimeout, stepTimeout)); !step(); {
		if o.T.Now() > until || !o.sleep(200*time.Millisecond) {
			return false
		}
	}
	return true
}

func (o *Operator) anyServer() *harness.Server {
	return o.Run.BrokerNodes[o.Rand.IntN(len(o.Run.BrokerNodes))]
}

// callAt sends req to s on a new connection, and returns the response, or nil after an error.
func (o *Operator) callAt(s *harness.Server, req kmsg.Request) kmsg.Response {
	return o.Once(o.T, s.Addr(), req)
}

func (o *Operator) call(req kmsg.Request) kmsg.Response { return o.callAt(o.anyServer(), req) }

// metadata returns the committed metadata of a cluster.
func (o *Operator) metadata() *cluster.State {
	o.Run.Monitor.Refresh()
	return o.Run.Monitor.Quorum.State
}

// partitions returns a copy of the list of the cluster's partitions.
func (o *Operator) partitions() []*cluster.Partition {
	if o.Run.Monitor != nil {
		o.Run.Monitor.Refresh()
	}
	return o.Run.Cluster.Partitions()
}

// leader returns the leader of a topic's partition 0, or a random server if no leader is known.
func (o *Operator) leader(topic *client.Topic) *harness.Server {
	if o.Run.Cluster != nil {
		if p := o.Run.Monitor.Quorum.State.Find(topic.ID, 0); p != nil && p.Leader > 0 {
			return o.Run.Servers[p.Leader-1]
		}
	}
	return o.anyServer()
}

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

// whileStopped stops a node cleanly, calls work(), and starts the node again. Nothing else starts the node
// meanwhile. The result is true if the node stopped cleanly and work() returned true.
func (o *Operator) whileStopped(s *harness.Server, work func() bool) bool {
	inc := s.Incarnation()
	if !s.Ready() || s.Stopping() || o.Run.Stopping {
		return false
	}
	o.Run.NoteFault(s.Name, "an operator stops the node")
	s.Stop()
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

// isCluster reports whether the run has several nodes.
func isCluster(r *harness.Run) bool { return len(r.Servers) > 1 }

func hasSeveralDirs(r *harness.Run) bool { return len(r.Servers[0].Recovery.LogDirs) > 1 }

// All lists the general procedures, which any run can use if their Applies function allows it. The others need
// a particular workload, topic or broker, and have their own constructors, such as [RepairOffline] and
// [Decommission].
func All() []Procedure {
	return []Procedure{
		{"broker-replacement", func(r *harness.Run) bool { return len(r.BrokerNodes) > 3 }, (*Operator).replaceBroker},
		{"controller-replacement", func(r *harness.Run) bool {
			return isCluster(r) && r.Cluster.Voting != harness.ReplacedVoters
		}, (*Operator).replaceController},
		{"unclean-election", func(r *harness.Run) bool { return isCluster(r) && slices.ContainsFunc(r.Topics, isUnclean) }, (*Operator).electUncleanly},
		{"data-disk-replacement", func(r *harness.Run) bool { return isCluster(r) && hasSeveralDirs(r) }, (*Operator).replaceDataDisk},
		{"folder-move", hasSeveralDirs, (*Operator).moveFolder},
		{"abandoned-move", hasSeveralDirs, (*Operator).abandonMove},
	}
}
