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
//	free blocks or inodes below   refused
//	twice the reserve             background work, as far as it would crowd out producers
//	the reserve                   producers' appends
//	half the reserve              replication, coordinators' appends, new logs
//	zero                          nothing more: checkpoints and the metadata log use the ballast
//
// A quota does not show in the free space. So a call that fails for lack of room counts as zero,
// until the ballast and a probe file fit again.
const (
	// spaceCheckInterval is how long a measurement of the free space is used.
	spaceCheckInterval = 500 * time.Millisecond
	// blockBytes is what a write may occupy beyond its length.
	blockBytes = 4 << 10
	// logOverheadBytes covers the small files of one log, which a creation or a clean stop writes.
	logOverheadBytes = 4 * blockBytes
	// probeBytes is how much must fit before a directory is written to again.
	probeBytes = 1 << 20
)

// space is what a Dir knows about the free space of its disk.
type space struct {
	gate    task.Gate  // orders measurements and changes of the ballast
	expires task.Int64 // the clock.Instant of the next measurement
	// What may be used before the next measurement.
	budget, background task.Int64 // bytes, by appends and by background work
	files              task.Int64

	wanted    task.Int64 // while full, the size of the write that was refused first; otherwise 0
	exhausted task.Int64 // what failed calls lacked: noBlocks and noInodes
	inUse     task.Int64 // 1 once the directory has logs: see beginUse
	fileMax   task.Int64 // the limit of a file's size, or 0 before the first measurement
	renames   task.Int64 // counts them: see retryCreate
}

const (
	noBlocks = 1 << iota
	noInodes
)

// Full reports whether the directory refuses producers' appends for lack of space.
func (d *Dir) Full() bool { return d.space.wanted.Load() > 0 }

// admit returns ErrFull unless n more bytes may be written. Writes with priority may use half of
// the reserve.
func (d *Dir) admit(t *task.T, n int64, priority bool) error {
	s := &d.space
	if d.cfg.ReserveBytes <= 0 {
		return nil
	}
	n += blockBytes
	if int64(t.Now()) < s.expires.Load() {
		if full := d.Full(); full && (!priority || s.exhausted.Load() != 0) {
			return d.errFull()
		} else if !full && s.budget.Add(-n) >= 0 {
			return nil
		}
	}
	r, err := d.measure(t, n)
	if err != nil || !d.Full() || priority && s.exhausted.Load() == 0 && r.fitsPriority(n) {
		return nil // if the disk cannot be measured, the write itself shows what is wrong
	}
	return d.errFull()
}

func (d *Dir) errFull() error { return fmt.Errorf("%w: %s", ErrFull, d.path) }

// chargeFiles counts files that are about to be created toward the next measurement.
func (d *Dir) chargeFiles(n int64) {
	if d.space.files.Add(-n) < 0 && !d.Full() {
		d.space.expires.Store(0)
	}
}

// measure reads the free space and decides whether the directory is full for a write of n bytes.
// When space gets short, it first unlinks deleted data without waiting for file.delete.delay.ms.
func (d *Dir) measure(t *task.T, n int64) (room, error) {
	s := &d.space
	s.gate.Enter(t)
	defer s.gate.Leave(t)
	r, err := d.readRoom(t)
	if err == nil && !r.ample(n) {
		s.gate.Leave(t) // unlinking may need the ballast
		unlinked := d.unlinkDue(t, clock.Never)
		s.gate.Enter(t)
		if unlinked {
			r, err = d.readRoom(t)
		}
	}
	s.expires.Store(int64(t.Now().Add(spaceCheckInterval)))
	if err != nil {
		return r, err
	}
	r.bytes.free -= d.growBallast(t, r, n)
	spare := r.bytes.spare() - n
	// Other directories and processes may share the disk, so only a part is handed out.
	s.budget.Store(spare / 8)
	s.files.Store((r.files.spare() - r.files.reserve) / 8)
	if r.ample(n) {
		s.background.Store((spare - r.bytes.reserve) / 8)
	} else {
		s.background.Store(-1)
	}
	if s.exhausted.Load() != 0 && r.fitsPriority(0) {
		err := d.withProbe(t, min(probeBytes, r.bytes.reserve/4), func() error { return d.restoreBallast(t) })
		if !errors.Is(err, disk.ErrNoSpace) {
			s.exhausted.Store(0)
		}
	}
	switch {
	case spare < 0 || r.files.spare() < 0:
		d.markFull(t, n, r.shortage())
	case d.Full() && s.exhausted.Load() == 0 && spare >= max(s.wanted.Load(), r.bytes.reserve/8) && r.files.spare() >= r.files.reserve/8:
		_ = d.restoreBallast(t) // the directory works without it
		s.budget.Store(0)
		s.wanted.Store(0)
		d.env.observe(Event{Kind: DirWritable, Dir: d.path, Bytes: r.bytes.free})
	}
	return r, nil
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

// holdSpace enters space.gate, unless t holds it. That is so when a change of the ballast has to wait
// for a descriptor, and one of the idle files that it closes reports a lack of space.
func (d *Dir) holdSpace(t *task.T) (leave func()) {
	if d.space.gate.Held(t) {
		return func() {}
	}
	d.space.gate.Enter(t)
	return func() { d.space.gate.Leave(t) }
}

// outOfSpace records that a call that needed n bytes failed with err, and reports whether the directory
// can stay online.
func (d *Dir) outOfSpace(t *task.T, n int64, err error) bool {
	if d.cfg.ReserveBytes <= 0 || !errors.Is(err, disk.ErrNoSpace) {
		return false
	}
	defer d.holdSpace(t)()
	lacked := int64(noBlocks)
	if isNameError(err) {
		lacked = noInodes
	}
	d.space.exhausted.Store(d.space.exhausted.Load() | lacked)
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
	_, _ = d.measure(t, 0) // tried again at spaceDue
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
	if l.Dir().beginUse(t); n == 0 || l.topic == MetadataTopic {
		return nil
	}
	if l.future {
		return l.Dir().AdmitCopy(t, int64(n))
	}
	return l.Dir().admit(t, int64(n), priority)
}

// admitLog returns ErrFull unless a log of the topic may be created. Consumer groups cannot read
// without the internal topics, so those are refused only when there are no inodes for them.
func (d *Dir) admitLog(t *task.T, topic string) error {
	d.beginUse(t)
	d.chargeFiles(filesPerLog)
	if logs := d.logCount(); logs > 0 && logs%ballastStep == 0 {
		d.space.expires.Store(0) // the measurement grows the ballast
	}
	if !strings.HasPrefix(topic, "__") {
		return d.admit(t, logOverheadBytes, true)
	}
	if topic == MetadataTopic || d.cfg.ReserveBytes <= 0 || int64(t.Now()) < d.space.expires.Load() && !d.Full() {
		return nil
	}
	if r, err := d.measure(t, 0); err == nil && r.files.free < filesPerLog || d.space.exhausted.Load()&noInodes != 0 {
		return d.errFull()
	}
	return nil
}

// claimFolder creates the folder of a new log without the ballast, which is of no help to a file
// system that limits the folders in a directory. Other errors are left to makeLog.
func (d *Dir) claimFolder(t *task.T, l *Log) error {
	if l.topic == MetadataTopic || d.cfg.ReserveBytes <= 0 {
		return nil
	}
	if err := d.rawDisk.MkdirAll(t, l.path); errors.Is(err, disk.ErrNoSpace) {
		return fmt.Errorf("%w: %w", ErrFull, err)
	}
	return nil
}

// writeBatches writes at the end of the active segment. If another process has filled the disk, it
// undoes the write and returns ErrFull. Staged batches already have their offsets, so they take
// space from the ballast, as the metadata log does. Under the Gate.
func (l *Log) writeBatches(t *task.T, s *segment, batches []byte, at int64) error {
	undoable := l.staged == nil && l.topic != MetadataTopic
	l.keepOpen(t, s.file)
	err := s.file.with(t, func(f disk.File) error {
		if !undoable {
			_, err := f.WriteAt(t, batches, at)
			return err
		}
		_, err := writeOnce(t, f, batches, at)
		if errors.Is(err, disk.ErrNoSpace) && l.Dir().unlinkDue(t, clock.Never) {
			_, err = writeOnce(t, f, batches, at)
		}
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
