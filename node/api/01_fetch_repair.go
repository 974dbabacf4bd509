package api

// Fetch by a replica that repairs its log: see partition.RepairEpoch.

import (
	"seedlog/clock/task"
	"seedlog/node/partition"
)

// forRepair reports whether the request comes from a broker that is repairing its replica of the target.
func (op *fetchOp) forRepair(target *fetchTarget) bool {
	return target.asked.currentEpoch == partition.RepairEpoch && op.fromReplica() && op.session == nil && op.maxWaitMs <= 0 && len(op.targets) == 1
}

func (op *fetchOp) readForRepair(t *task.T, target *fetchTarget, result *fetchResult, left int64) int16 {
	err := target.part.Log().ReadForRepair(t, target.asked.offset, int32(min(int64(target.asked.maxBytes), left)), &result.data)
	result.hw, result.lso, result.logStart, result.aborted = -1, -1, result.data.LogStartOffset, true
	return errorCode(err)
}
