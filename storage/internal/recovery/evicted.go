package recovery

import (
	"seedlog/clock/task"
	"seedlog/storage/destroy"
	"seedlog/storage/internal/folder"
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
	for ; err == nil && len(p.Segments) > 1 && destroy.Check(0, p.Segments[1].Base, destroy.Replaced{End: p.Eviction.Below}) == nil; p.Segments = p.Segments[1:] {
		err = p.Folder.Discard(t, p.Segments[0], false)
	}
	return err
}

// withdrawEviction resets the evicted offset before the log restarts, possibly below that offset. A tiered log
// always gets a remote log checkpoint, because the object store may have segments that are missing locally.
func (p *loading) withdrawEviction(t *task.T) error {
	next := folder.Eviction{Happened: p.Eviction.Happened, Generation: p.Eviction.Generation}
	if p.Settings.Tiered {
		next = folder.Eviction{Happened: true, Generation: p.Settings.TierGeneration}
	}
	if next == p.Eviction {
		return nil
	}
	p.Eviction = next
	return p.Folder.WriteEviction(t, p.Eviction)
}
