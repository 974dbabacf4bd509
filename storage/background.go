package storage

import (
	"fmt"

	"seedlog/clock/task"
)

// Background work gives way to producers: it is refused while they still have space, and its
// refusal does not make the directory full. Its large writes never take from the ballast.

// AdmitCopy returns ErrFull unless n bytes of a new replica fit and leave producers as much space
// as the reserve has.
func (d *Dir) AdmitCopy(t *task.T, n int64) error {
	return d.admitBackground(t, n, func(r room) bool { return r.ample(n) })
}

// AdmitTemporary returns ErrFull unless background work may write a file of n bytes that lets it
// delete others, such as a snapshot.
func (l *Log) AdmitTemporary(t *task.T, n int64) error { return l.admitTemporary(t, 0, n) }

// admitTemporary is AdmitTemporary for a job that has written held bytes. With n = 0 it tells
// whether the job may keep them.
func (l *Log) admitTemporary(t *task.T, held, n int64) error {
	d := l.Dir()
	return d.admitBackground(t, n, func(r room) bool { return r.fitsTemporary(held, n, d.Full()) })
}

func (d *Dir) admitBackground(t *task.T, n int64, fits func(room) bool) error {
	s := &d.space
	if d.cfg.ReserveBytes <= 0 {
		return nil
	}
	if int64(t.Now()) < s.expires.Load() && !d.Full() {
		if s.background.Add(-n) >= 0 {
			return nil
		}
		s.background.Add(n)
	}
	r, err := d.measure(t, 0)
	if err != nil || s.exhausted.Load() == 0 && fits(r) {
		return nil
	}
	return fmt.Errorf("%w for background work: %s: %w", ErrFull, d.path, r.shortage())
}

// mayRoll reports whether there is room to roll a segment that takes no append.
func (l *Log) mayRoll(t *task.T) bool { return l.admitTemporary(t, 0, 0) == nil }
