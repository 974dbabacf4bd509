package harness

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/checker/cluster"
	"seedlog/node/event"
	"seedlog/node/quorum"
	"seedlog/node/raft"
	"seedlog/node/replica"
	"seedlog/sim/simdisk"
)

// JudgeExits fails the run if from now on a node exits, unless it was told to stop or a fault explains the exit.
func (r *Run) JudgeExits() {
	for _, s := range r.Servers {
		s.OnExit(func(err error) {
			if !s.exitHasCause(err) {
				r.Rec.Failf(checker.Liveness, s.Name, "exits without an injected cause: %v", err)
			}
		})
	}
}

func (s *Server) exitHasCause(err error) bool {
	if err == nil {
		return s.StopAsked()
	}
	return s.failedDiskCalls() > s.failedAtStart ||
		(s.r.BlackBox != nil && s.r.BlackBox.damaged == s) ||
		(s.r.Cluster != nil && s.r.Cluster.Mixed && (errors.Is(err, quorum.ErrUnsupported) || errors.Is(err, kerr.UnsupportedVersion)))
}

// failedDiskCalls counts the calls that faults have failed on the server's disk.
func (s *Server) failedDiskCalls() (n int64) {
	for _, f := range simdisk.AllFaults() {
		if f == simdisk.SyncForgets { // the sync fails even if it has nothing to forget
			n += s.Disk.Count(f).Fired
		} else if f != simdisk.Slow && f != simdisk.Stalled && f != simdisk.PowerLost && f != simdisk.Wiped {
			n += s.Disk.Count(f).Effective
		}
	}
	return n
}

// Unsteady reports whether the node is not ready, or has proposed an ISR change that may still be applied.
func (s *Server) Unsteady() bool {
	return !s.Ready() || slices.ContainsFunc(s.Incarnation().Node.Replicas(), func(p *replica.Partition) bool { return p.Stats().Proposing })
}

// AwaitSteady waits until every node serves and every replica is in sync.
func (b *BlackBox) AwaitSteady() bool {
	return b.r.Require("every node is ready", ReadyWithin, b.r.BringUp) &&
		b.r.RequireNonePending("every partition has a full ISR", time.Minute, b.r.Cluster.UnderReplicated)
}

// ForbidElections fails the run if from now on the controller or a leader changes, an ISR shrinks, or a broker is
// fenced. The cluster must be steady.
func (b *BlackBox) ForbidElections() {
	r := b.r
	before := b.partitions()
	r.Observe(func(s *Server, e event.Event) {
		if e, ok := e.(quorum.Noted); ok && e.Note.Kind == raft.BecameLeader {
			r.Rec.Failf(checker.QuorumAvailable, s.Name, "is elected in epoch %d without a fault", e.Note.Epoch)
		}
	})
	r.OnFact(func(_ *Server, fact any) {
		if _, ok := fact.(quorum.Publishing); !ok {
			return
		}
		for _, s := range r.BrokerNodes {
			if b.Image.Broker(s.ID).Fenced {
				r.Rec.Failf(checker.QuorumAvailable, s.Name, "is fenced without a fault")
			}
		}
		for _, was := range before {
			if p := r.Cluster.Partition(was.Name()); p.LeaderEpoch != was.LeaderEpoch || len(p.ISR) < len(was.ISR) {
				r.Rec.Failf(checker.QuorumAvailable, p.Name(), "gets leader epoch %d and the ISR %v without a fault", p.LeaderEpoch, p.ISR)
			}
		}
	})
}

// KillForGood ends a node of a steady cluster, which then never returns. It counts as the damaged node. KillForGood
// calls replaced once other nodes have taken over all its work.
func (b *BlackBox) KillForGood(s *Server, power bool, replaced func()) {
	b.r.NoteFault(s.Name, "dies for good")
	b.r.CountFault("dead-node", true)
	s.Crash(power)
	b.Damage(s)
	b.dead = s
	s.Gone = true
	var watch func()
	watch = func() {
		needed := slices.ContainsFunc(b.partitions(), func(p *cluster.Partition) bool { return mayWaitFor(s.ID, p, b.hasLog) })
		registration := b.Image.Broker(s.ID)
		getsNewPartitions := registration != nil && !registration.Fenced
		if b.controller == s || needed || getsNewPartitions {
			b.r.World.Sched.At(b.r.World.Now().Add(100*time.Millisecond), watch)
		} else if !b.r.Stopping {
			replaced()
		}
	}
	watch()
}

// mayWaitFor reports whether an election would wait for a dead broker, if the other replicas crashed now. It would if that
// broker is still eligible, or if an eligible replica has not created its log: after a crash, that log looks lost.
func mayWaitFor(dead int32, p *cluster.Partition, hasLog func(broker int32, p *cluster.Partition) bool) bool {
	lacksLog := func(id int32) bool { return p.Member(id) && !hasLog(id, p) }
	return p.Member(dead) || (slices.Contains(p.Replicas, dead) && slices.ContainsFunc(p.Replicas, lacksLog))
}

func (b *BlackBox) hasLog(broker int32, p *cluster.Partition) bool {
	return slices.ContainsFunc(b.r.BrokerNodes, func(s *Server) bool {
		isReplica := func(r *replica.Partition) bool { return r.String() == p.Name() }
		return s.ID == broker && s.Ready() && slices.ContainsFunc(s.Incarnation().Node.Replicas(), isReplica)
	})
}
