package storage

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
)

// A directory with DirConfig.ReserveBytes stays online when its disk fills. Writes are refused
// with ErrFull in the order of their importance:
//
//	free space below   refused
//	the reserve        producers' appends
//	half the reserve   replication, coordinators' appends, new logs
//	zero               nothing more: checkpoints and the metadata log take space from the ballast
const (
	// spaceCheckInterval is how long a measurement of the free space is used.
	spaceCheckInterval = 500 * time.Millisecond
	// blockBytes is what a write may occupy beyond its length.
	blockBytes = 4 << 10
	// logOverheadBytes covers the small files of one log, which a creation or a clean stop writes.
	logOverheadBytes = 4 * blockBytes
)

// space is what a Dir knows about the free space of its disk.
type space struct {
	gate    task.Gate  // orders measurements and changes of the ballast
	budget  task.Int64 // bytes that may be written before the next measurement
	expires task.Int64 // the clock.Instant of the next measurement
	wanted  task.Int64 // while full, the size of the write that was refused first; otherwise 0
}

// Full reports whether the directory refuses producers' appends for lack of space.
func (d *Dir) Full() bool { return d.space.wanted.Load() > 0 }

// reserve is the free space that producers must leave on a disk of the given size.
func (d *Dir) reserve(total int64) int64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	return min(d.cfg.ReserveBytes, total/16) + min(int64(len(d.logs))*logOverheadBytes, total/8)
}

// admit returns ErrFull unless n more bytes may be written. Writes with priority may use half of
// the reserve.
func (d *Dir) admit(t *task.T, n int64, priority bool) error {
	s := &d.space
	if d.cfg.ReserveBytes <= 0 {
		return nil
	}
	n += blockBytes
	if int64(t.Now()) < s.expires.Load() {
		if full := d.Full(); full && !priority {
			return d.errFull()
		} else if !full && s.budget.Add(-n) >= 0 {
			return nil
		}
	}
	free, reserve, err := d.measure(t, n)
	if err != nil || !d.Full() || priority && free-n >= reserve/2 {
		return nil // if the disk cannot be measured, the write itself shows what is wrong
	}
	return d.errFull()
}

func (d *Dir) errFull() error { return fmt.Errorf("%w: %s", ErrFull, d.path) }

// measure reads the free space and decides whether the directory is full for a write of n bytes.
func (d *Dir) measure(t *task.T, n int64) (free, reserve int64, err error) {
	s := &d.space
	s.gate.Enter(t)
	defer s.gate.Leave(t)
	usage, err := d.env.Disk.Usage(t, d.path)
	s.expires.Store(int64(t.Now().Add(spaceCheckInterval)))
	if err != nil {
		return 0, 0, err
	}
	if usage.Total <= 0 { // some network and FUSE file systems report no size
		usage = disk.Usage{Total: 1 << 60, Free: 1 << 60}
	}
	reserve = d.reserve(usage.Total)
	spare := usage.Free - reserve - n
	// Other directories and processes may share the disk, so only a part is handed out.
	s.budget.Store(spare / 8)
	switch {
	case spare < 0:
		d.markFull(t, n, fmt.Errorf("%w: %d bytes are free and %d are reserved", disk.ErrNoSpace, usage.Free, reserve))
	case d.Full() && spare >= max(s.wanted.Load(), reserve/8):
		_ = d.inflateBallast(t) // the directory works without it
		s.budget.Store(0)
		s.wanted.Store(0)
		d.env.observe(Event{Kind: DirWritable, Dir: d.path, Bytes: usage.Free})
	}
	return usage.Free, reserve, nil
}

// markFull starts to refuse producers after a write of n bytes did not fit. Under space.gate.
func (d *Dir) markFull(t *task.T, n int64, cause error) {
	if d.Full() {
		return
	}
	d.space.wanted.Store(max(n, 1))
	d.space.expires.Store(int64(t.Now().Add(spaceCheckInterval)))
	d.env.observe(Event{Kind: DirFull, Dir: d.path, Err: cause})
	d.owe(nil, false, t.Now())
}

// outOfSpace records that a write of n bytes failed with err, and reports whether the directory
// can stay online.
func (d *Dir) outOfSpace(t *task.T, n int64, err error) bool {
	if d.cfg.ReserveBytes <= 0 || !errors.Is(err, disk.ErrNoSpace) {
		return false
	}
	d.space.gate.Enter(t)
	defer d.space.gate.Leave(t)
	d.markFull(t, n, err)
	return true
}

// spaceDue is when housekeeping looks at the free space again.
func (d *Dir) spaceDue() clock.Instant {
	if !d.Full() {
		return clock.Never
	}
	return clock.Instant(d.space.expires.Load())
}

// reclaim unlinks deleted data of a full directory without waiting for file.delete.delay.ms, and
// checks whether producers can resume.
func (d *Dir) reclaim(t *task.T) {
	if !d.Full() {
		return
	}
	for _, l := range d.Logs() {
		if o := l.Offsets(); o.LogStart == o.LogEnd && l.Size() > 0 && l.topic != MetadataTopic {
			_ = l.dropDeletedSegments(t) // a failure takes the log offline
		}
	}
	d.unlinkDue(t, clock.Never)
	_, _, _ = d.measure(t, 0) // tried again at spaceDue
}

// dropDeletedSegments removes the segments of a log whose records have all been deleted.
func (l *Log) dropDeletedSegments(t *task.T) error {
	l.enter(t)
	defer l.gate.Leave(t)
	o := l.Offsets()
	if err := l.Err(); err != nil || o.LogStart < o.LogEnd {
		return err
	}
	if l.active().size.Load() > 0 {
		if err := l.roll(t, o.LogEnd); err != nil {
			return err
		}
	}
	return l.moveStart(t, o.LogEnd)
}

// admit returns ErrFull unless n bytes may be appended. The metadata log is never refused,
// because deletions are written to it.
func (l *Log) admit(t *task.T, n int, priority bool) error {
	if n == 0 || l.topic == MetadataTopic {
		return nil
	}
	return l.Dir().admit(t, int64(n), priority)
}

// admitLog returns ErrFull unless a log of the topic may be created. Consumer groups cannot read
// without the internal topics, so those are never refused.
func (d *Dir) admitLog(t *task.T, topic string) error {
	if strings.HasPrefix(topic, "__") {
		return nil
	}
	return d.admit(t, logOverheadBytes, true)
}

// writeBatches writes at the end of the active segment. If another process has filled the disk, it
// undoes the write and returns ErrFull. Staged batches already have their offsets, so they take
// space from the ballast, as the metadata log does. Under the Gate.
func (l *Log) writeBatches(t *task.T, s *segment, batches []byte, at int64) error {
	undoable := l.staged == nil && l.topic != MetadataTopic
	l.keepOpen(t, s.file)
	err := s.file.with(t, func(f disk.File) error {
		if r, ok := f.(*retryFile); ok && undoable {
			f = r.File
		}
		_, err := f.WriteAt(t, batches, at)
		return err
	})
	if err == nil {
		return nil
	}
	if !undoable || !l.Dir().outOfSpace(t, int64(len(batches)), err) {
		return l.failed(t, err)
	}
	if err := s.file.Truncate(t, at); err != nil {
		return l.failed(t, err)
	}
	// A power loss must not mix the refused bytes with the next append. Dirty names force a sync.
	l.mu.Lock()
	l.namesDirty = true
	l.mu.Unlock()
	if err := l.syncUntil(t, func() bool { return !l.namesDirty && !l.syncing }); err != nil {
		return err
	}
	l.noteRefusal(batches)
	return l.Dir().errFull()
}
