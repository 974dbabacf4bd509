package oracle

import (
	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/node/config"
	"seedlog/node/event"
	"seedlog/scenarios/client"
	"seedlog/storage"
)

// Inspector runs a [Monitor] beside a scenario that judges a cluster only by what its clients see. Clients notice a
// replica that lacks committed records only if a second fault makes it the leader. The Monitor notices that at once.
//
// The Inspector has an Oracle of its own, and passes nothing but its verdict to the run. So what it learns from the
// disks, such as a permitted loss, can never excuse a violation in the scenario's own checks.
//
// All methods do nothing on a nil or stopped Inspector.
type Inspector struct {
	run, own *Oracle
	cleanup  *Cleanup
	stopped  bool
}

// NewInspector starts to watch a cluster whose nodes have not started yet. The nodes are in the order of their IDs.
func NewInspector(run *Oracle, nodes []*Node, voters []cluster.Voter, settings map[string]string) *Inspector {
	own := New(run.World, client.NewRecorder(), func() []*client.Topic { return nil })
	x := &Inspector{run: run, own: own, cleanup: newCleanup(own)}
	for _, node := range nodes {
		s := own.newNode(node.Machine)
		node.OnRename(func(to string) {
			if x.active() {
				x.cleanup.renamed(s, to)
			}
		})
	}

	own.Monitor = NewMonitor(own, voters)
	own.Monitor.SetDefaults(settings)
	x.scanLater()
	return x
}

func (x *Inspector) active() bool { return x != nil && !x.stopped }

func (x *Inspector) scanLater() {
	w := x.run.World
	w.Sched.At(w.Now().Add(scanInterval), func() {
		if x.active() {
			x.own.Monitor.Check()
			x.scanLater()
			x.stopIfFailed()
		}
	})
}

// AskedUnclean records that an operator has asked for an unclean election in a topic.
func (x *Inspector) AskedUnclean(topic string) {
	if x.active() {
		state := x.own.Monitor.Quorum.State
		state.AskedUnclean = append(state.AskedUnclean, topic)
	}
}

// Stop ends all checks early, which counts as an exemption. Call it before a disk is replaced or damaged,
// because the Monitor would take that change for a node's mistake.
func (x *Inspector) Stop() {
	if x.active() {
		x.run.World.Probe("monitor-stopped-early")
		x.run.Count(checker.Electable, 1)
		x.run.Excuse(checker.Electable, checker.ChangedFiles)
		x.Finish()
	}
}

// Finish checks the disks a last time, and adds the results of all checks to the run's verdict.
func (x *Inspector) Finish() {
	if x.active() {
		x.own.Monitor.Check()
		x.report()
	}
}

func (x *Inspector) report() {
	x.stopped = true
	x.own.Monitor.flushVerdict()
	_, _, _, failures := x.own.Rec.Take()
	x.own.Verdict.Merge(failures)

	x.run.Verdict.Merge(x.own.Verdict)
	x.run.Found = x.run.Found || !x.own.Verdict.OK()
}

func (x *Inspector) stopIfFailed() {
	if !x.own.Verdict.OK() || x.own.Rec.Failed() {
		x.report()
	}
}

// BeforeBoot records what a node that is about to start must recover.
func (x *Inspector) BeforeBoot(id int32, cfg *config.Config) {
	if x.active() {
		x.own.nodes[id-1].BeforeBoot(cfg)
		x.stopIfFailed()
	}
}

// Crash calls end, which must end the node's process, and records what that has destroyed.
func (x *Inspector) Crash(id int32, power bool, end func()) {
	if !x.active() {
		end()
		return
	}

	x.own.nodes[id-1].observeCrash(power, end)
	x.stopIfFailed()
}

// HandleEvent takes an event of a node.
func (x *Inspector) HandleEvent(id int32, e event.Event) {
	if !x.active() {
		return
	}

	s := x.own.nodes[id-1]
	s.HandleEvent(e)
	x.cleanup.HandleEvent(s, e)
	x.stopIfFailed()
}

// HandleFact takes a value that a node has passed to task.Report.
func (x *Inspector) HandleFact(id int32, fact any) {
	if !x.active() {
		return
	}

	s := x.own.nodes[id-1]
	s.HandleFact(fact)
	x.cleanup.HandleFact(s, fact)
	if raised, ok := fact.(storage.HighWatermarkRaised); ok {
		x.own.Monitor.Committed(s, raised)
	}
	x.stopIfFailed()
}
