package api

import "math"

// diverged compares the epoch of the client's last record with the log, and records any divergence in result
// (KIP-595). It returns false if the log does not know where that epoch ended. A consumer that is ahead of a
// follower has not diverged, because the leader may have those records.
func (op *fetchOp) diverged(target *fetchTarget, result *fetchResult) (known bool) {
	asked := target.asked
	if asked.lastFetchedEpoch < 0 {
		return true
	}
	log, logEnd := target.part.Log(), int64(math.MaxInt64)
	if !target.leads {
		logEnd = log.LogEndOffset()
	}
	var epoch int32
	var end int64
	if target.leads && op.fromReplica() {
		epoch, end = replicaEpochEnd(target, result)
	} else {
		epoch, end = log.EndOffsetForEpoch(asked.lastFetchedEpoch)
	}
	switch {
	case epoch < 0 || end < 0:
		return false
	case end >= logEnd:
		return true
	}
	if epoch < asked.lastFetchedEpoch || end < asked.offset {
		result.diverges, result.divergeEpoch, result.divergeOffset = true, epoch, end
	}
	return true
}

// replicaEpochEnd is where a follower's last epoch ended in the leader's log. If the follower's
// records end at the log start and the leader does not know the epoch before that, they cannot be
// confirmed. They then count as diverged, or the follower would join the ISR with them.
func replicaEpochEnd(target *fetchTarget, result *fetchResult) (epoch int32, end int64) {
	asked, log := target.asked, target.part.Log()
	epoch, end = log.ReplicaEpochEnd(asked.lastFetchedEpoch)
	if asked.lastFetchedEpoch >= target.epoch { // this leader wrote the follower's last record
		return epoch, end
	}
	start := log.LogStartOffset()
	result.checksStart = start > 0
	if start > 0 && end == start && asked.logStart < start && log.EpochAt(start-1) < 0 {
		end--
	}
	return epoch, end
}
