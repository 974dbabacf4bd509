package partition

// DeletedBelow returns the offset below which a log must serve no records, after a DeleteRecords request. The
// first two arguments are the offset below which the request deleted, and the leader epoch in which it was
// served. The other two are the log's latest epoch and its epoch cache.
//
// The result can be above the log end. It never covers records of later epochs than the request's, because
// Kafka and earlier Seedlog releases reuse deleted offsets after an unclean election.
func DeletedBelow(offset int64, epoch, lastEpoch int32, epochs EpochCache) int64 {
	if lastEpoch <= epoch {
		return offset
	}
	_, end := epochs.EndOffsetForEpoch(epoch)
	return min(offset, end)
}
