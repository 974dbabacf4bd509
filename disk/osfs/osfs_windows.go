package osfs

import (
	"errors"
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk"
)

// Disk refuses every call; see [Supported].
type Disk struct{}

var _ disk.Disk = (*Disk)(nil)

// New returns the file system.
func New(Options) *Disk { return new(Disk) }

func refuse(name string) error {
	return fmt.Errorf("%s: a node cannot store data on disk on Windows: %w", name, errors.ErrUnsupported)
}

// Open fails.
func (*Disk) Open(_ *task.T, name string, _ disk.Mode) (disk.File, error) { return nil, refuse(name) }

// Stat fails.
func (*Disk) Stat(_ *task.T, name string) (disk.Info, error) { return disk.Info{}, refuse(name) }

// ReadDir fails.
func (*Disk) ReadDir(_ *task.T, name string) ([]disk.Info, error) { return nil, refuse(name) }

// MkdirAll fails.
func (*Disk) MkdirAll(_ *task.T, name string) error { return refuse(name) }

// Rename fails.
func (*Disk) Rename(_ *task.T, name string, _ string) error { return refuse(name) }

// Remove fails.
func (*Disk) Remove(_ *task.T, name string) error { return refuse(name) }

// SyncDir fails.
func (*Disk) SyncDir(_ *task.T, name string) error { return refuse(name) }

// Lock fails.
func (*Disk) Lock(_ *task.T, name string) (disk.Closer, error) { return nil, refuse(name) }

// Usage fails.
func (*Disk) Usage(_ *task.T, name string) (disk.Usage, error) { return disk.Usage{}, refuse(name) }
