package recovery

import (
	"seedlog/clock/task"
	"seedlog/storage/destroy"
	"seedlog/storage/internal/folder"
	"seedlog/storage/internal/layout"
)

// readEviction loads p.Eviction from the partition's remote log checkpoint, if that file exists. The
// checkpoint records which segments were removed locally and remain in the object store.
func (p *loading) readEviction(t *task.T) (err error) {
	if _, ok := p.sizes[layout.RemoteLogFile]; ok {
		p.Eviction, err = p.Folder.ReadEviction(t)
	}
	return err
}

// dropEvicted removes the local files of segments that were already evicted to the object store. A crash may
// have interrupted or undone their removal.
func (p *loading) dropEvicted(t *task.T) error {
	err := p.readEviction(t)
	for ; err == nil && len(p.Segments) > 1 && destroy.Check(0, p.Segments[1].Base, destroy.Replaced{End: p.Eviction.Below}) == nil; p.Segments = p.Segments[1:] {
		err = p.Folder.Discard(t, p.Segments[0], false)
	}
	return err
}

// withdrawEviction resets and checkpoints p.Eviction.Below, the offset below which a startup removes local
// segments. It is called before the log is emptied and restarted at a new offset, which may be lower than
// Below. For a tiered log it also sets Happened, because the object store may have segments that are missing
// locally.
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
