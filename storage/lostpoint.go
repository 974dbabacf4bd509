package storage

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/record"
)

// A log has no line in the recovery point checkpoint if it is new, if the checkpoint was lost, or if its
// folder was copied from another directory. Only in a new log may any bad batch be a crash's torn tail.
// So a new log has a marker until a checkpoint lists it. For any other log, recovery infers a point
// that lets it cut nothing but an unfinished write.

// newLogMarker is an empty file in the folder of a log that no recovery point checkpoint has listed yet.
const newLogMarker = "recovery-point-pending"

// markNew creates the files that tell a new log from an adopted one. The caller syncs the directory.
func (p *loading) markNew(t *task.T) error {
	p.marked = true
	for _, name := range [...]string{newLogMarker, summariesFile} {
		if err := putEmptyFile(t, p.l.env.Disk, p.l.path+"/"+name); err != nil {
			return err
		}
	}
	return nil
}

func putEmptyFile(t *task.T, d disk.Disk, path string) error {
	f, err := d.Open(t, path, disk.Create)
	if err != nil {
		return err
	}
	defer f.Close(t)
	return f.Truncate(t, 0)
}

// markedLogs lists the logs that have the marker of a new log.
func (d *Dir) markedLogs() []*Log {
	return slices.DeleteFunc(d.Logs(), func(l *Log) bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return !l.marked
	})
}

// unmark removes the markers of logs that a checkpoint has listed. After an error the next checkpoint
// tries again.
func (d *Dir) unmark(t *task.T, logs []*Log) {
	for _, l := range logs {
		d.checkpoints.Enter(t) // a new log of the same name waits for it: see forget
		d.mu.Lock()
		here := d.logs[l.Name()] == l
		d.mu.Unlock()
		if path := l.Path(); here && parent(path) == d.path {
			err := d.env.Disk.Remove(t, path+"/"+newLogMarker)
			l.mu.Lock()
			l.marked = l.marked && (l.path != path || err != nil && !errors.Is(err, disk.ErrNotExist))
			l.mu.Unlock()
		}
		d.checkpoints.Leave(t)
	}
}

// inferRecoveryPoint puts the recovery point after the last intact batch, so that damage before that
// batch is corruption. So are bad bytes after it, unless they look like an unfinished write and no other
// file says that the log reached further.
func (p *loading) inferRecoveryPoint(t *task.T) error {
	s := p.segs[len(p.segs)-1]
	tail, err := s.findTail(t)
	if err != nil {
		return err
	}
	p.checkpoint, p.inferred, p.storePoint = tail.offset, true, true
	if tail.pos == s.size.Load() {
		return nil
	}
	reached := max(p.hw, p.summaries[s.base].end)
	if n := len(p.snapshots); n > 0 {
		reached = max(reached, p.snapshots[n-1])
	}
	if reached > tail.offset || tail.wholeBatch || p.stoppedCleanly {
		p.checkpoint = max(reached, tail.offset+1)
	}
	return nil
}

// segmentTail is what follows the last intact batch of a segment.
type segmentTail struct {
	offset, pos int64
	wholeBatch  bool // it begins with a batch that has all its bytes, but wrong ones
}

// findTail finds the last intact batch. After a bad one it tries every position.
func (s *segment) findTail(t *task.T) (tail segmentTail, err error) {
	tail.offset = s.base
	err = s.files.with(t, &s.log, func(f disk.File) error {
		sc := scanner{file: f, limit: s.size.Load(), chunk: replayChunk * 4}
		for pos := int64(0); pos+record.LogOverhead < sc.limit; pos++ {
			head, err := sc.peek(t, pos, record.LogOverhead)
			if err != nil {
				return err
			}
			follows := baseOffsetOf(head) >= tail.offset && s.fits(baseOffsetOf(head))
			if pos > tail.pos && (!follows || [4]byte(head[8:]) == [4]byte{}) {
				continue
			}
			sc.pos = pos
			b, whole, err := sc.next(t)
			if whole {
				err = sc.check(t, &b)
			}
			switch {
			case err == nil && follows:
				tail, pos = segmentTail{offset: b.NextOffset(), pos: b.end()}, b.end()-1
			case err != nil && !errors.Is(err, errBadBatch):
				return err
			case pos == tail.pos:
				tail.wholeBatch = whole
			}
		}
		return nil
	})
	return tail, err
}

// checkpointInferred stores the inferred recovery points of loaded logs, before anything is appended to
// them: without one, a later crash could not be told from damage.
func (d *Dir) checkpointInferred(t *task.T, logs ...*Log) error {
	if !slices.ContainsFunc(logs, func(l *Log) bool { return l.pointInferred }) {
		return nil
	}
	return d.CheckpointRecoveryPoints(t)
}
