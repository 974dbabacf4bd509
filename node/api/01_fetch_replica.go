package api

// This file handles Fetch requests from followers, and consumers that read from the closest replica.
//
// A follower identifies itself by its replica id and, from version 15, its broker epoch. It reads to the end
// of the leader's log. Its fetch offset shows the leader how much it has replicated, which drives the high
// watermark and the ISR. The epoch of its last record shows whether the logs have diverged.
//
// From version 11, a consumer that sends its rack is redirected to a replica in that rack, if
// replica.selector.class enables this (KIP-392). A follower serves such consumers up to its own high
// watermark.

import (
	"errors"

	"seedlog/clock/task"
	"seedlog/node/partition"
	"seedlog/node/replica"
)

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
func (op *fetchOp) fromReplica() bool { return op.replicaID >= 0 }

// authorizeReplica checks that only a broker fetches as a follower.
func (op *fetchOp) authorizeReplica() {
	op.falseReplica = op.fromReplica() && op.caller.authorizeNode() != 0
}

// anyReplica reports whether the client may read from a follower.
func (op *fetchOp) anyReplica() bool { return !op.fromReplica() && op.version >= 11 }

// checkReplica rejects a broker that is not a follower of the partition, or whose broker epoch is stale.
func (op *fetchOp) checkReplica(part *replica.Partition, target *fetchTarget) error {
	if op.staleReplica() {
		return errStaleReplica
	}
	return part.CheckFollower(op.replicaID, target.asked.currentEpoch)
}

// staleReplica reports whether the request comes from an earlier incarnation of a follower.
func (op *fetchOp) staleReplica() bool {
	b := op.image.Broker(op.replicaID)
	return b != nil && op.replicaEpoch != -1 && op.replicaEpoch < b.Epoch
}

// otherRack reports whether a consumer could be sent to a replica that is closer than this broker.
func (op *fetchOp) otherRack() bool {
	if len(op.rack) == 0 || op.fromReplica() || !op.s.Config().RackAware {
		return false
	}
	self := op.image.Broker(op.s.NodeID)
	return self == nil || self.Fenced || self.Rack == nil || *self.Rack != unsafeText(op.rack)
}

// settle checks that the replica's role and leader epoch did not change during the read, which would make the
// records invalid for this client. It also reports a follower's progress to the partition.
func (op *fetchOp) settle(t *task.T, target *fetchTarget, result *fetchResult) error {
	if !op.fromReplica() || result.diverges {
		if !target.part.ServesStill(target.epoch, target.leads) {
			return replica.ErrNotLeader
		}
		return nil
	}
	err := target.part.FollowerFetched(target.epoch, partition.FollowerFetch{
		Replica: op.replicaID, BrokerEpoch: op.replicaEpoch,
		Offset: target.asked.offset, LogStart: target.asked.logStart,
		LeaderEnd: end(op.bound(target), &result.data), Now: t.Now(),
	})
	result.data.HighWatermark = target.part.Log().HighWatermark() // the follower's progress may have advanced it
	return err
}

// throttled reports whether a follower must not be sent the partition's data now.
func (op *fetchOp) throttled(t *task.T, target *fetchTarget) bool {
	return op.fromReplica() && target.part.Throttled(t, op.replicaID)
}

// count charges the bytes sent to a follower to the replication throttles.
func (op *fetchOp) count(t *task.T) {
	if !op.fromReplica() {
		return
	}
	for i := range op.targets {
		if p := op.targets[i].part; p != nil {
			p.SentToReplica(t, op.replicaID, op.results[i].data.Size)
		}
	}
}

// sendElsewhere sets the result's preferred read replica if another replica is closer to the consumer. It
// reports whether it did so.
func (op *fetchOp) sendElsewhere(target *fetchTarget, result *fetchResult) bool {
	if !target.leads || !op.otherRack() {
		return false
	}
	nearest := target.part.NearestInRack(unsafeText(op.rack), target.asked.offset, op.listener)
	if nearest == op.s.NodeID {
		return false
	}
	o := target.part.Log().Offsets()
	result.elsewhere, result.preferred = true, nearest
	result.hw, result.lso, result.logStart = o.HighWatermark, o.LastStable, o.LogStart
	result.aborted = op.readCommitted
	target.end, target.hidden = o.HighWatermark, false
	return true
}
