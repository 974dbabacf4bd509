package replica

// This file changes a replica's role. partition.Leader and partition.AfterAnswer have the overviews of the two roles.

import (
	"seedlog/clock/task"
	"seedlog/node/event"
	"seedlog/node/meta"
	"seedlog/node/mirror/link"
	"seedlog/node/partition"
)

// applyRole makes the replica a leader or a follower. An elected replica that cannot lead steps down: it
// takes the new leader epoch as a follower of itself, and so serves nobody. That applies if its broker is unregistered,
// if it must first recover from the object store, and if it fails to begin the epoch.
func (p *Partition) applyRole(t *task.T, state *meta.Partition, registered bool) error {
	p.mu.Lock()
	p.brokers.state = state
	p.Gaps.adopt(state.Removals.Gap)
	p.mu.Unlock()

	p.replacement.check(state)
	if p.Tier.remote != nil && p.awaitsRemote(t, registration(state), state.Leader == p.env.self && registered) {
		return nil
	}

	reg := registration(state)
	// A partition without a leader counts too. If the old leader went on, it would append to a log that the controller
	// is about to compare with the others.
	if state.Leader != p.env.self || !registered {
		p.follow(t, reg)
		return nil
	}

	err := p.lead(t, reg)
	if err != nil {
		p.follow(t, reg)
	}
	return err
}

func registration(state *meta.Partition) partition.Registration {
	reg := partition.Registration{
		Leader: state.Leader, LeaderEpoch: state.LeaderEpoch, PartitionEpoch: state.PartitionEpoch,
		Replicas: state.Replicas, ISR: state.ISR, Recovering: state.LeaderRecoveryState == 1,
	}
	if len(state.ELR) == 0 {
		reg.Adding = len(state.AddingReplicas)
	}
	return reg
}

// lead makes the replica the leader, or updates its replicas and ISR if it already leads in that epoch. A
// fetcher's append in progress finishes before the epoch begins, and later ones are dropped.
func (p *Partition) lead(t *task.T, reg partition.Registration) error {
	p.role.Enter(t)
	defer p.role.Leave(t)

	p.mu.Lock()
	if p.leader != nil && p.leader.LeaderEpoch() == reg.LeaderEpoch {
		before := p.leader.Registration()
		updated := p.leader.Update(reg, t.Now())
		if updated {
			p.reg = reg
		}
		p.mu.Unlock()
		if updated {
			p.proposer.emitISRChange(before, reg)
			p.advanceHighWatermark()
			p.notifyWaiters()
		}
		p.Producers.completeHistorySoon(reg) // also if an AlterPartition response has brought this ISR already
		return nil
	}

	old := p.reg
	p.mu.Unlock()
	if reg.LeaderEpoch < old.LeaderEpoch {
		return nil
	}

	if err := p.Gaps.keepLogStart(t); err != nil {
		return err
	}
	if err := p.Removals.repeatDeletion(t); err != nil {
		return err
	}
	if err := (Mirrored{p, reg.LeaderEpoch}).truncateLateCopies(t); err != nil {
		return err
	}

	// The epoch is recorded now, and not with its first append. A follower's last epoch may be later than that of any
	// record in this log, and the log can tell it where to truncate only if it knows a still later epoch.
	call := p.env.diskCalls.Begin(t)
	start, err := p.log.Epochs().Begin(t, reg.LeaderEpoch)
	call.End()
	if err != nil {
		return err
	}
	p.env.emit(event.LeaderBegan{Topic: p.topic, Partition: p.key.Partition, LeaderEpoch: reg.LeaderEpoch, Offset: start})

	mirrorState := link.StateOf(p.env.image.Load(), p.topic)
	p.mu.Lock()
	p.mirrorState = mirrorState
	needsGap := p.Gaps.becomeLeader(mirrorState)
	// No follower's position is kept from an earlier leadership of this broker. The followers may have truncated their
	// logs since, so their old fetch offsets prove nothing.
	p.leader = partition.NewLeader(p.env.self, reg, start, p.log.HighWatermark(), t.Now())
	// An earlier leader may have acknowledged a DeleteRecords, which followers must apply before they join the
	// ISR.
	p.leader.RequireLogStart(p.log.LogStartOffset())
	p.Hold.resume(start, t.Now())
	p.reg = reg
	p.raiseHighWatermark() // consumers must not see the stale high watermark from the checkpoint
	p.mu.Unlock()

	if needsGap {
		p.env.gapNeeded.Raise()
	}
	p.commits.syncTail(t)
	p.advanceHighWatermark()
	p.notifyWaiters()
	p.Producers.completeHistorySoon(reg)
	if reg.Recovering {
		p.isr.enqueue(p)
	}
	return nil
}

// follow makes the replica a follower of reg.Leader, which may be meta.NoLeader. Delayed operations fail at
// once, and leader appends in progress finish before anything is fetched.
//
// follow does not truncate the log. Committed records may lie above this replica's high watermark, and the replica
// could be elected before it had fetched them again. Only the new leader can say which records must go.
//
// follow does nothing if the replica is closed. That replica must stay in its old leader epoch: closing does
// not fence the log (storage.LeaderEpochs.Fence), so the log may still write batches that were buffered in that epoch.
func (p *Partition) follow(t *task.T, reg partition.Registration) {
	p.role.Enter(t)
	defer p.role.Leave(t)

	p.mu.Lock()
	if p.closed || reg.LeaderEpoch < p.reg.LeaderEpoch {
		p.mu.Unlock()
		return
	}

	began := reg.LeaderEpoch > p.reg.LeaderEpoch
	led := p.leader != nil
	p.leader = nil
	p.reg = reg
	if led {
		p.Hold.leadershipEnded()
	}
	p.Gaps.becomeFollower()
	p.mu.Unlock()

	// The requests that wait for the old role can no longer succeed. Without this check, their clients would learn of
	// the new leader only at their timeouts.
	p.notifyWaiters()

	// Leader appends do not take the role gate, and one may already have passed its check of the role. Without the
	// fence, it could write its batch after the fetcher has compared this log with the new leader's.
	if led {
		p.log.Epochs().Fence(t, reg.LeaderEpoch)
	}

	// FollowerBegan includes the log end offset, which is unknown for a log that was too damaged to load. For such
	// a log, emit the event only when it returns to service after its repair (p.reloading).
	if (began && !p.log.Integrity().Unloaded()) || p.reloading.Load() {
		o := p.log.Offsets()
		p.env.emit(FollowerBegan{Topic: p.topic, Partition: p.key.Partition, Leader: reg.Leader, LeaderEpoch: reg.LeaderEpoch,
			Offset: o.LogEnd, Epoch: int64(o.LatestEpoch)})
	}
}

// close takes the replica out of service and fails its delayed operations. If the replica is moving between
// log directories, close returns a function that cancels the move, and otherwise nil.
func (p *Partition) close() (cancelMove func(*task.T)) {
	p.mu.Lock()
	p.closed = true
	p.leader = nil
	cancelMove = p.moves.CloseLocked()
	p.mu.Unlock()

	// No append or fetch will check the lists again, so the operations on them would wait until their deadlines.
	p.notifyWaiters()
	return cancelMove
}
