package partition

// DeletedBelow is the offset below which a log must serve nothing, after the leader of an epoch has deleted
// the records below an offset. It may be above the log end. Records of later epochs are never included:
// Kafka and earlier releases reuse deleted offsets after an unclean election.
func DeletedBelow(offset int64, epoch, lastEpoch int32, epochs EpochCache) int64 {
	if lastEpoch <= epoch {
		return offset
	}
	_, end := epochs.EndOffsetForEpoch(epoch)
	return min(offset, end)
}
