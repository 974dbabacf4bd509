package api

// This file handles Fetch requests from followers, and consumers that read from the closest replica.
//
// A follower identifies itself by its replica id and, from version 15, its broker epoch. It reads to the end
// of the leader's log. Its fetch offset shows the leader how much it has replicated, which drives the high
// watermark and the ISR; partition.Leader has the overview. The epoch of its last record shows whether the logs have
// diverged; see partition.AfterAnswer.
//
// From version 11, a consumer that sends its rack is redirected to a replica in that rack, if
// replica.selector.class enables this (KIP-392). A follower serves such consumers up to its own high
// watermark.

import (
	"errors"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/api/internal/fetchsession"
	"seedlog/node/api/internal/wire"
	"seedlog/node/partition"
	"seedlog/node/replica"
)

// pacePeriods is how many times a follower's pace is renewed within replica.lag.time.max.ms.
const pacePeriods = 6

var (
	// errUnknownEpoch means that the log does not know where the epoch of the client's last record ended.
	errUnknownEpoch = errors.New("the end of the last fetched epoch is not known")
	// errOffsetNotAvailable means that the leader has committed the offset, but this follower has not replicated
	// it yet.
	errOffsetNotAvailable = errors.New("offset is not available yet")
	// errStaleReplica means that the follower has restarted since it sent the request.
	errStaleReplica = errors.New("fetch with a stale broker epoch")
)

// fromReplica reports whether the request comes from a follower.
func (op *fetchOp) fromReplica() bool { return op.ReplicaID >= 0 }

// authorizeReplica sets op.deniedReplica if the request claims to be from a follower, but its principal lacks
// CLUSTER_ACTION.
func (op *fetchOp) authorizeReplica() {
	op.deniedReplica = op.fromReplica() && op.caller.authorizeNode() != 0
}

// anyReplica reports whether the client may read from a follower. A broker that is about to close its port sends such
// clients back to the leader.
func (op *fetchOp) anyReplica() bool {
	return !op.fromReplica() && op.Version >= 11 && !op.handler.clients.handedOver(op.image)
}

// checkReplica rejects a broker that is not a follower of the partition, or whose broker epoch is stale.
func (op *fetchOp) checkReplica(part *replica.Partition, target *fetchsession.Target) error {
	// The follower may have lost records in its restart, so the offset in this older request proves nothing.
	if op.staleReplica() {
		return errStaleReplica
	}
	return part.CheckFollower(op.ReplicaID, target.Request.CurrentEpoch)
}

// staleReplica reports whether the request has an old broker epoch, which means that the follower has
// registered again since it sent the request.
func (op *fetchOp) staleReplica() bool {
	b := op.image.Broker(op.ReplicaID)
	return b != nil && op.ReplicaEpoch != -1 && op.ReplicaEpoch < b.Epoch
}

// otherRack reports whether a consumer might be redirected to another replica: rack-aware fetching is on, and
// this broker is fenced or not in the consumer's rack.
func (op *fetchOp) otherRack() bool {
	if len(op.Rack) == 0 || op.fromReplica() || !op.handler.Config().RackAware {
		return false
	}
	self := op.image.Broker(op.handler.NodeID)
	return self == nil || self.Fenced || self.Rack == nil || *self.Rack != unsafeText(op.Rack)
}

// confirmRead checks that the replica's role and leader epoch did not change during the read, which would make the
// records invalid for this client. It also reports a follower's progress to the partition.
func (op *fetchOp) confirmRead(t *task.T, target *fetchsession.Target, result *wire.FetchResult) error {
	// A diverged follower has other records below its fetch offset. Counting that offset would commit records that the
	// follower does not have.
	if !op.fromReplica() || result.Diverges {
		if !target.Replica.ServesStill(target.Epoch, target.Leads) {
			return replica.ErrNotLeader
		}
		return nil
	}

	// Only the request's own offset says what the follower has appended. In a pipeline, target.From also covers records
	// that were sent and may never arrive.
	err := target.Replica.FollowerFetched(target.Epoch, partition.FollowerFetch{
		Replica: op.ReplicaID, BrokerEpoch: op.ReplicaEpoch,
		Offset: target.Request.Offset, LogStart: target.Request.LogStart,
		LeaderEnd: boundOffset(op.bound(target), &result.Data), Now: op.heardAt(t), ReadAt: t.Now(), Pace: op.pace(),
	})
	if op.Pipelined && err == nil {
		if at, ok := target.Cached.Sent.CaughtUp(target.Request.Offset); ok {
			target.Replica.FollowerCaughtUp(target.Epoch, op.ReplicaID, at)
		}
	}

	result.Data.HighWatermark = target.Replica.Log().HighWatermark() // reread it: recording the follower's progress may have advanced it
	return err
}

// pace returns the follower's pace, which is unknown without a session.
func (op *fetchOp) pace() time.Duration {
	if op.session == nil {
		return 0
	}
	return op.session.Pace.Mean()
}

// notePace records after a read whether the follower is busy.
func (op *fetchOp) notePace(now clock.Instant, sendsRecords bool) {
	unacknowledged := slices.ContainsFunc(op.targets, func(t fetchsession.Target) bool { return t.Unacknowledged })
	op.session.Pace.Read(sendsRecords || unacknowledged || op.windowFull, now, op.handler.pacePeriod())
}

func (h *fetchHandler) pacePeriod() time.Duration {
	return millis(h.Config().ReplicaLagTimeMaxMs) / pacePeriods
}

// heardAt returns the time for which a read shows the client's position. The requests of a pipeline can outlive their
// follower by many waits, so there it is the arrival of the newest one.
func (op *fetchOp) heardAt(t *task.T) clock.Instant {
	if op.Pipelined {
		return op.receivedAt
	}
	return t.Now()
}

// throttled reports whether the replication throttle currently forbids sending the partition's data to the
// requesting follower.
func (op *fetchOp) throttled(t *task.T, target *fetchsession.Target) bool {
	return op.fromReplica() && target.Replica.Throttled(t, op.ReplicaID) && !target.Replica.KeepsUp(op.ReplicaID, target.From)
}

// chargeReplication charges the bytes sent to a follower to the replication throttles.
func (op *fetchOp) chargeReplication(t *task.T) {
	if !op.fromReplica() {
		return
	}
	for i := range op.targets {
		if p := op.targets[i].Replica; p != nil && op.results[i].Data.Size > 0 {
			p.SentToReplica(t, op.ReplicaID, op.results[i].Data.Size)
		}
	}
}

// redirectToPreferred sets the result's preferred read replica if another replica is closer to the consumer. It
// reports whether it did so.
func (op *fetchOp) redirectToPreferred(target *fetchsession.Target, result *wire.FetchResult) bool {
	if !target.Leads || !op.otherRack() {
		return false
	}
	nearest := target.Replica.NearestInRack(unsafeText(op.Rack), target.Request.Offset, op.listener)
	if nearest == op.handler.NodeID {
		return false
	}
	o := target.Replica.Log().Offsets()
	result.HasPreferred = true
	result.Preferred = nearest
	result.HighWatermark = o.HighWatermark
	result.LastStable = o.LastStable
	result.LogStart = o.LogStart
	result.ListsAborted = op.ReadCommitted
	target.End = o.HighWatermark
	target.HasUnreadable = false
	return true
}

// The rest of this file serves Fetch requests from a replica that is repairing damage in its own log; see
// partition.RepairEpoch.

// forRepair reports whether the request comes from a broker that is repairing damage in its replica of the
// given partition. Such a broker sends partition.RepairEpoch as the current leader epoch.
func (op *fetchOp) forRepair(target *fetchsession.Target) bool {
	singleRead := op.session == nil && op.MaxWaitMs <= 0 && len(op.targets) == 1
	return target.Request.CurrentEpoch == partition.RepairEpoch && op.fromReplica() && singleRead
}

func readForRepair(t *task.T, target *fetchsession.Target, result *wire.FetchResult, left int64) int16 {
	err := target.Replica.Log().Integrity().ReadForRepair(t, target.Request.Offset, int32(min(int64(target.Request.MaxBytes), left)), &result.Data)
	result.HighWatermark = -1
	result.LastStable = -1
	result.LogStart = result.Data.LogStartOffset
	result.ListsAborted = true
	return errorCode(err)
}
