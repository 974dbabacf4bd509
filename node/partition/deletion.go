package partition

// DeletedBelow returns the offset below which a log must serve nothing, given that a DeleteRecords in the
// leader epoch epoch removed the records below offset. lastEpoch and epochs describe the log. The result may
// be above the log end. It stops short of records of later epochs, because Kafka and earlier releases reuse
// deleted offsets after an unclean election.
func DeletedBelow(offset int64, epoch, lastEpoch int32, epochs EpochCache) int64 {
	if lastEpoch <= epoch {
		return offset
	}
	_, end := epochs.EndOffsetForEpoch(epoch)
	return min(offset, end)
}
