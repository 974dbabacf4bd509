package harness

import (
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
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
	return s.DiskHasFailed() ||
		(s.r.BlackBox != nil && s.r.BlackBox.damaged == s) ||
		(s.r.Cluster != nil && s.r.Cluster.Mixed && (errors.Is(err, quorum.ErrUnsupported) || errors.Is(err, kerr.UnsupportedVersion)))
}

// DiskHasFailed reports whether a fault has failed a disk call since the server's process started.
func (s *Server) DiskHasFailed() bool { return s.failedDiskCalls() > s.failedAtStart }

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
