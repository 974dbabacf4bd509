package quorum

import (
	"seedlog/disk"
	"seedlog/node/quorum/internal/metadir"
	"seedlog/node/raft"
)

// Retention is metadata.max.retention.bytes and metadata.max.retention.ms. A negative value is no limit.
type Retention struct {
	Bytes, Ms int64
}

// expired returns how many of the oldest snapshots exceed the limits in r. The caller removes snapshots[:n]
// and the log below snapshots[n]. The newest two always stay. The files argument is the listing of the
// metadata log's directory.
func (r Retention) expired(snapshots []raft.SnapshotID, files []disk.Info, nowMs int64) (n int) {
	for ; n < len(snapshots)-2; n++ {
		var bytes, ageMs int64
		for _, f := range files {
			if offset, ok := metadir.FileOffset(f.Name); ok && (n == 0 || offset >= snapshots[n].EndOffset) {
				bytes += f.Size
			}
			if f.Name == SnapshotName(snapshots[n].EndOffset, snapshots[n].Epoch) {
				ageMs = nowMs - f.ModMillis
			}
		}
		withinSize := r.Bytes < 0 || bytes <= r.Bytes
		withinAge := r.Ms < 0 || ageMs <= r.Ms
		if withinSize && withinAge {
			break
		}
	}
	return n
}
