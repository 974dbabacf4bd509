package partition

// DeletedBelow returns the offset below which a log must serve nothing, given that the leader of epoch deleted
// the records below offset. The result may be above the log end. It never covers records of later epochs:
// Kafka and earlier releases reuse deleted offsets after an unclean election.
func DeletedBelow(offset int64, epoch, lastEpoch int32, epochs EpochCache) int64 {
	if lastEpoch <= epoch {
		return offset
	}
	_, end := epochs.EndOffsetForEpoch(epoch)
	return min(offset, end)
}
