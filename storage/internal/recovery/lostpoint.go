package recovery

import (
	"seedlog/clock/task"
	"seedlog/storage/internal/files"
	"seedlog/storage/internal/layout"
)

// markNew creates the files that distinguish a new log from a log written by Kafka or an earlier release. The
// caller syncs the directory.
func (p *loading) markNew(t *task.T) error {
	p.Marked = true
	for _, name := range [...]string{layout.NewLogMarker, layout.SummariesFile} {
		if err := files.PutEmpty(t, p.Folder.Disk(), p.Folder.HeldPath()+"/"+name); err != nil {
			return err
		}
	}
	return nil
}

// inferRecoveryPoint chooses a recovery point for a log that has no checkpointed one. Recovery treats invalid
// bytes below that point as corruption, and those above it as an unfinished write.
//
// The point is normally the end of the last intact batch. It is set higher if the invalid bytes after that
// batch cannot be an unfinished write. Any one of these facts rules that out: the bytes have the length of a
// whole batch, the shutdown was clean, or another file shows that the log was longer.
func (p *loading) inferRecoveryPoint(t *task.T) error {
	s := p.Segments[len(p.Segments)-1]
	tail, err := s.FindTail(t)
	if err != nil {
		return err
	}
	p.Point, p.inferred, p.StorePoint = tail.Offset, true, true
	if tail.Pos == s.Size() {
		return nil
	}
	reached := max(p.HighWatermark, p.summaries[s.Base].End)
	if n := len(p.snapshots); n > 0 {
		reached = max(reached, p.snapshots[n-1])
	}
	if reached > tail.Offset || tail.WholeBatch || p.StoppedCleanly {
		p.Point = max(reached, tail.Offset+1)
	}
	return nil
}
