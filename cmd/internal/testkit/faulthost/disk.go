package faulthost

import (
	"fmt"

	"seedlog/clock/task"
	"seedlog/disk"
)

var errDiskOfDead = fmt.Errorf("%w: the node was killed", disk.ErrIO)

// change runs a call that modifies the disk, unless the process has been killed. Reads need no such check,
// because they cannot affect a later process.
func (p *Process) change(call func() error) error {
	if !p.proceed() {
		return errDiskOfDead
	}
	return call()
}

type guardedDisk struct {
	disk.Disk
	p *Process
}

func (d guardedDisk) Open(t *task.T, path string, mode disk.Mode) (disk.File, error) {
	f := &guardedFile{p: d.p}
	if err := d.p.change(func() (err error) { f.File, err = d.Disk.Open(t, path, mode); return err }); err != nil {
		return nil, err
	}
	track[disk.Closer](d.p, d.p.files, f)
	return f, nil
}

func (d guardedDisk) Lock(t *task.T, path string) (disk.Closer, error) {
	l := &guardedLock{p: d.p}
	if err := d.p.change(func() (err error) { l.Closer, err = d.Disk.Lock(t, path); return err }); err != nil {
		return nil, err
	}
	track[disk.Closer](d.p, d.p.files, l)
	return l, nil
}

func (d guardedDisk) MkdirAll(t *task.T, path string) error {
	return d.p.change(func() error { return d.Disk.MkdirAll(t, path) })
}

func (d guardedDisk) Rename(t *task.T, from, to string) error {
	return d.p.change(func() error { return d.Disk.Rename(t, from, to) })
}

func (d guardedDisk) Remove(t *task.T, path string) error {
	return d.p.change(func() error { return d.Disk.Remove(t, path) })
}

func (d guardedDisk) SyncDir(t *task.T, path string) error {
	return d.p.change(func() error { return d.Disk.SyncDir(t, path) })
}

func (d guardedDisk) Inodes(t *task.T, path string) (disk.Usage, error) {
	if counter, ok := d.Disk.(disk.InodeCounter); ok {
		return counter.Inodes(t, path)
	}
	return disk.Usage{}, nil
}

func (d guardedDisk) IgnoresCase(t *task.T, path string) bool {
	return disk.IgnoresCase(t, d.Disk, path)
}

func (d guardedDisk) FileSizeLimit() int64 {
	if limiter, ok := d.Disk.(disk.FileSizeLimiter); ok {
		return limiter.FileSizeLimit()
	}
	return 0
}

func (d guardedDisk) DescriptorLimit() int {
	if limiter, ok := d.Disk.(disk.DescriptorLimiter); ok {
		return limiter.DescriptorLimit()
	}
	return 0
}

type guardedLock struct {
	disk.Closer
	p *Process
}

func (l *guardedLock) Close(t *task.T) error {
	forget[disk.Closer](l.p, l.p.files, l)
	return l.Closer.Close(t)
}

type guardedFile struct {
	disk.File
	p *Process
}

func (f *guardedFile) WriteAt(t *task.T, b []byte, off int64) (n int, err error) {
	err = f.p.change(func() error { n, err = f.File.WriteAt(t, b, off); return err })
	return n, err
}

func (f *guardedFile) WriteVec(t *task.T, bufs [][]byte, off int64) (n int64, err error) {
	err = f.p.change(func() error { n, err = f.File.WriteVec(t, bufs, off); return err })
	return n, err
}

func (f *guardedFile) Truncate(t *task.T, size int64) error {
	return f.p.change(func() error { return f.File.Truncate(t, size) })
}

func (f *guardedFile) Sync(t *task.T) error {
	return f.p.change(func() error { return f.File.Sync(t) })
}

func (f *guardedFile) StartWriteback(t *task.T, off, n int64) error {
	return f.p.change(func() error { return disk.StartWriteback(t, f.File, off, n) })
}

func (f *guardedFile) PunchHole(t *task.T, off, n int64) error {
	return f.p.change(func() error { return f.File.PunchHole(t, off, n) })
}

func (f *guardedFile) Cached(off, n int64) bool {
	prober, ok := f.File.(disk.CacheProber)
	return !ok || prober.Cached(off, n)
}

func (f *guardedFile) Close(t *task.T) error {
	forget[disk.Closer](f.p, f.p.files, f)
	return f.File.Close(t)
}
