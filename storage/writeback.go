package storage

import (
	"errors"
	"slices"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/storage/internal/segment"
)

// The kernel would keep gigabytes of appends in the page cache and then write them at once, which stalls
// appends. So a directory starts the writeback of every step as soon as it is complete, and the sync that
// follows finds little to write. Writeback makes nothing durable.

// writtenRange is the positions [from, to) of a segment.
type writtenRange struct {
	log      *Log
	seg      *segment.Segment
	from, to int64
}

// writeBack lists the steps that an append to the positions [from, to) has completed. It leaves out the
// page that is still appended to, since some devices make a write wait for that page's writeback.
func (w *writer) writeBack(s *segment.Segment, from, to int64) {
	d := w.Dir()
	step := d.syncStep()
	if step == 0 || from/step == to/step || w.topic == MetadataTopic {
		return
	}
	b := &d.backlog
	d.mu.Lock()
	b.writeback = append(b.writeback, writtenRange{w.Log, s, from / step * step, to / step * step})
	start := !b.pacing
	b.pacing = true
	d.mu.Unlock()
	if start {
		d.group.Go("writeback "+d.path, d.pace)
	}
}

// pace starts the writeback of the listed ranges until there are none.
func (d *Dir) pace(t *task.T) {
	for b := &d.backlog; !t.Stopping(); {
		d.mu.Lock()
		ranges := b.writeback
		b.writeback, b.pacing = nil, len(ranges) > 0
		d.mu.Unlock()
		if len(ranges) == 0 {
			return
		}
		for _, r := range ranges {
			r.log.startWriteback(t, r)
		}
	}
}

// startWriteback takes the place of the one task that may sync, and counts an error as a failed sync: a
// sync at the same time, or a later one, might not be told of it.
func (l *Log) startWriteback(t *task.T, r writtenRange) {
	if l.dirErr() != nil {
		return
	}
	l.mu.Lock()
	idle := l.errLocked() == nil && !l.syncing && l.pointMax == noPointMax
	start := idle && l.synced < l.leo.offset && slices.Contains(*l.segs.Load(), r.seg)
	l.syncing = l.syncing || start
	l.mu.Unlock()
	if !start {
		return
	}
	err := r.seg.WithLog(t, func(f disk.File) error { return disk.StartWriteback(t, f, r.from, r.to-r.from) })
	if err != nil && !errors.Is(err, ErrClosed) && !errors.Is(err, disk.ErrNotExist) { // else it was removed meanwhile
		_ = l.failed(t, err)
	}
	l.endSync()
}
