package api

import (
	"seedlog/clock/task"
	"seedlog/storage"
)

// compareEpochless finds the divergences that leader epochs do not show: the follower or the leader has
// messages of magic 0 or 1 where the other has newer records.
func (op *fetchOp) compareEpochless(t *task.T, target *fetchTarget, result *fetchResult) error {
	asked, log := target.asked, target.part.Log()
	if result.diverges || !target.leads || !op.fromReplica() || asked.lastFetchedEpoch >= target.epoch || asked.logStart < 0 || asked.offset <= asked.logStart {
		return nil
	}
	key := target.part.Key()
	state := op.image.Partition(key.Topic, key.Partition)
	unclean := state != nil && state.UncleanEpoch > max(asked.lastFetchedEpoch, 0)
	switch {
	// A follower that runs Kafka also sends no epoch after losing its checkpoint. That alone must not truncate its
	// log.
	case asked.lastFetchedEpoch < 0 && op.version >= 12 && (unclean || log.EpochAt(log.LogStartOffset()) < 0):
		end, err := storage.EpochlessEnd(t, log, asked.offset)
		if end < asked.offset {
			result.diverges, result.divergeEpoch, result.divergeOffset = true, 0, end
		}
		return err
	case asked.lastFetchedEpoch > 0 && unclean && log.EpochAt(asked.offset-1) < 0:
		stored, found, err := storage.StoredEpoch(t, log, asked.offset-1)
		if found && stored < 0 { // returning the previous epoch makes the follower truncate its whole last epoch
			result.diverges, result.divergeEpoch, result.divergeOffset = true, asked.lastFetchedEpoch-1, asked.offset
		}
		return err
	}
	return nil
}
