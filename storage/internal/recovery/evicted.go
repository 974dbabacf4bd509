package recovery

import (
	"seedlog/clock/task"
	"seedlog/storage/internal/layout"
)

// readEviction reads the remote log checkpoint, if the folder has one.
func (p *loading) readEviction(t *task.T) (err error) {
	if _, ok := p.sizes[layout.RemoteLogFile]; ok {
		p.Eviction, err = p.Folder.ReadEviction(t)
	}
	return err
}

// dropEvicted removes the evicted segments that a crash has left or brought back.
func (p *loading) dropEvicted(t *task.T) error {
	err := p.readEviction(t)
	for ; err == nil && len(p.Segments) > 1 && p.Segments[1].Base <= p.Eviction.Below; p.Segments = p.Segments[1:] {
		err = p.Folder.Discard(t, p.Segments[0], false)
	}
	return err
}

// withdrawEviction is called before the log begins again, maybe below the offset that it had evicted up to.
func (p *loading) withdrawEviction(t *task.T) error {
	if p.Eviction.Below == 0 {
		return nil
	}
	p.Eviction.Below = 0
	return p.Folder.WriteEviction(t, p.Eviction)
}
