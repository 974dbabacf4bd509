package quorum

import (
	"strconv"
	"strings"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/destroy"
)

// Retention is metadata.max.retention.bytes and metadata.max.retention.ms. A negative value is no limit.
type Retention struct {
	Bytes, Ms int64
}

// expired returns how many of the oldest snapshots to remove, with the log below the next one. The
// newest two always stay. files are those of the metadata log's directory.
func (r Retention) expired(snapshots []snapshotID, files []disk.Info, nowMs int64) (n int) {
	for ; n < len(snapshots)-2; n++ {
		var bytes, ageMs int64
		for _, f := range files {
			if offset, ok := retainedAt(f.Name); ok && (n == 0 || offset >= snapshots[n].end) {
				bytes += f.Size
			}
			if f.Name == snapshots[n].name() {
				ageMs = nowMs - f.ModMillis
			}
		}
		if (r.Bytes < 0 || bytes <= r.Bytes) && (r.Ms < 0 || ageMs <= r.Ms) {
			break
		}
	}
	return n
}

// retainedAt returns the offset in the name of a snapshot or a segment.
func retainedAt(name string) (offset int64, ok bool) {
	if end, _, ok := ParseSnapshotName(name); ok {
		return end, true
	}
	base, isSegment := strings.CutSuffix(name, ".log")
	offset, err := strconv.ParseInt(base, 10, 64)
	return offset, isSegment && err == nil
}

// clean removes what a new snapshot makes superfluous: first the log below the oldest snapshot that
// stays, then the older snapshots. So the log always begins at or below the end of a snapshot, and a
// member that is a little behind needs none. A new segment begins, so that a later snapshot can
// remove the present one.
func (h *Host) clean(t *task.T, id snapshotID) error {
	snapshots := append(h.store(id), id)
	if err := h.log.Roll(t); err != nil || len(snapshots) == 1 {
		return err
	}
	n := len(snapshots) - 2
	if r := h.cfg.Retention; r != nil && (h.env.DiskFull == nil || !h.env.DiskFull()) {
		files, err := h.env.Disk.ReadDir(t, h.path)
		if err != nil {
			return err
		}
		n = r.expired(snapshots, files, t.UnixMilli())
	}
	if err := destroy.Check(h.log.LogStartOffset(), snapshots[n].end, destroy.Replaced{End: id.end}); err != nil {
		return err
	}
	if _, err := h.log.DeleteRecords(t, snapshots[n].end); err != nil {
		return err
	}
	return h.removeSnapshots(t, snapshots[:n])
}
