package storage

import (
	"time"

	"seedlog/clock/task"
	"seedlog/storage/internal/layout"
	"seedlog/storage/internal/segment"
)

// appendPosition is the position of an appended byte. It refers to the log by name, so that it does not keep a deleted
// log in memory.
type appendPosition struct {
	topic     string
	partition int32
	segment   *segment.Segment
	pos       int64
}

// sampleAppend reports the bytes [from, to) of s to the directory's estimate of its hot window.
func (w *writer) sampleAppend(t *task.T, s *segment.Segment, from, to int64) {
	if w.topic != MetadataTopic {
		w.Dir().appends.Appended(t.Now(), to-from, appendPosition{w.topic, w.partition, s, (from + to) / 2})
	}
}

// HotWindow estimates the age up to which appended records are still in the page cache. It considers only appends
// since the directory was opened, and ok is false if none of the sampled ones remains. It reads no data, but may
// open a bounded number of files.
func (d *Dir) HotWindow(t *task.T) (window time.Duration, ok bool) {
	return d.appends.Estimate(t.Now(), func(p appendPosition) (cached, exists bool) {
		d.mu.Lock()
		l := d.logs[layout.LogName(p.topic, p.partition)]
		d.mu.Unlock()
		if l == nil || l.ownErr() != nil {
			return false, false
		}
		segs := *l.segs.Load()
		if i := segment.Floor(segs, p.segment.Base); i < 0 || segs[i] != p.segment || p.pos >= p.segment.Size() {
			return false, false
		}
		return p.segment.Cached(t, p.pos, 1), true
	})
}
