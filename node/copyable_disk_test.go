package node_test

import (
	"os"
	"sync"
	"sync/atomic"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/disk/osfs"
)

// copyableDisk is the real disk. A test can copy a directory of it while the node runs.
type copyableDisk struct {
	*osfs.Disk
	names sync.RWMutex                // locked for reading by each call that may add or remove a name
	syncs atomic.Pointer[syncWatcher] // if set, watches the segments that are opened from then on
}

// copyTree copies a directory as a kill would leave it. No file is created, renamed or removed meanwhile.
// Appends go on, so a copied file may end with a torn write.
func (d *copyableDisk) copyTree(to, from string) error {
	d.names.Lock()
	defer d.names.Unlock()
	return os.CopyFS(to, os.DirFS(from))
}

func (d *copyableDisk) Open(t *task.T, name string, mode disk.Mode) (disk.File, error) {
	d.names.RLock()
	defer d.names.RUnlock()

	f, err := d.Disk.Open(t, name, mode)
	if w := d.syncs.Load(); w != nil && err == nil {
		return w.watch(f), nil
	}
	return f, err
}

func (d *copyableDisk) MkdirAll(t *task.T, name string) error {
	d.names.RLock()
	defer d.names.RUnlock()
	return d.Disk.MkdirAll(t, name)
}

func (d *copyableDisk) Rename(t *task.T, from, to string) error {
	d.names.RLock()
	defer d.names.RUnlock()
	return d.Disk.Rename(t, from, to)
}

func (d *copyableDisk) Remove(t *task.T, name string) error {
	d.names.RLock()
	defer d.names.RUnlock()
	return d.Disk.Remove(t, name)
}
