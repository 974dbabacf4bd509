package space

import (
	"fmt"

	"seedlog/clock/task"
)

// As the disk fills up, the writes of background work, such as compaction, are refused before those of
// producers. Such a refusal does not mark the directory as full. The ballast (filler files that hold space for
// emergencies) is never released for a large background write.

// AdmitCopy checks whether n bytes of a new replica may be written. It returns ErrFull unless twice the
// free-space reserve (see Limits.ReserveBytes) would stay free afterwards.
func (g *Guard) AdmitCopy(t *task.T, n int64) error {
	return g.admitBackground(t, n, func(r room) bool { return r.ample(n) })
}

// AdmitTemporary checks whether a job that has already written `held` bytes may write n more, and returns
// ErrFull if not. It is meant for jobs such as compaction, which need space only until their output allows
// other files to be deleted. With n = 0 it checks whether the job may keep what it has written.
func (g *Guard) AdmitTemporary(t *task.T, held, n int64) error {
	return g.admitBackground(t, n, func(r room) bool { return r.fitsTemporary(held, n, g.Full()) })
}

func (g *Guard) admitBackground(t *task.T, n int64, fits func(room) bool) error {
	if g.cfg.ReserveBytes <= 0 {
		return nil
	}
	if int64(t.Now()) < g.expires.Load() && !g.Full() {
		if g.background.Add(-n) >= 0 {
			return nil
		}
		g.background.Add(n)
	}
	r, err := g.measure(t, 0)
	if err != nil || (g.exhausted.Load() == 0 && fits(r)) {
		return nil
	}
	return fmt.Errorf("%w for background work: %s: %w", ErrFull, g.path, r.shortage())
}
