package space

import (
	"fmt"

	"seedlog/clock/task"
)

// Background work gives way to producers: it is refused while they still have space, and its
// refusal does not make the directory full. Its large writes never take from the ballast.

// AdmitCopy returns ErrFull unless n bytes of a new replica fit and leave producers as much space
// as the reserve has.
func (g *Guard) AdmitCopy(t *task.T, n int64) error {
	return g.admitBackground(t, n, func(r room) bool { return r.ample(n) })
}

// AdmitTemporary returns ErrFull unless a job that has written held bytes may write n more. It is for files
// that will allow others to be deleted. With n = 0 it checks whether the job may keep the held bytes.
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
	if err != nil || g.exhausted.Load() == 0 && fits(r) {
		return nil
	}
	return fmt.Errorf("%w for background work: %s: %w", ErrFull, g.path, r.shortage())
}
