package client

import "seedlog/checker"

// ExcuseDownload reports whether the broker at addr may answer a fetch at offset without records, because the
// broker must first download them from the object store. If so, the run's statistics count the check as
// skipped.
func (r *Recorder) ExcuseDownload(partition, addr string, offset int64) bool {
	return r.countRemoteRead(partition, addr, offset) && r.Excuse(checker.RemoteReads, checker.PendingDownload)
}

// countRemoteRead reports whether the broker has an offset only in the object store. If so, it increments the
// run's checker.RemoteReads statistic.
func (r *Recorder) countRemoteRead(partition, addr string, offset int64) bool {
	remote := r.OnlyRemote != nil && r.OnlyRemote(partition, addr, offset)
	if remote {
		r.Count(checker.RemoteReads, 1)
	}
	return remote
}
