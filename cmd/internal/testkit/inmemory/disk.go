package inmemory

import (
	"math/rand/v2"
	"sync"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/sim/simdisk"
)

// Disk is the simulator's disk, made safe for goroutines. Its calls take no time and never fail at random.
type Disk struct {
	mu  sync.Mutex // guards sim with its mounts and files
	sim *simdisk.Disk
}

// DefaultDiskBytes is a disk's usual size. It is small to save memory: at its first start, a node writes a file of a
// thousandth of the disk's size, to reserve space for emergencies.
const DefaultDiskBytes = 2 << 30

// NewDisk returns an empty disk of DefaultDiskBytes.
func NewDisk() *Disk { return NewDiskOf(DefaultDiskBytes) }

// NewDiskOf returns an empty disk of the given size.
func NewDiskOf(capacityBytes int64) *Disk {
	return &Disk{sim: simdisk.New(simdisk.Config{
		Rand:     func(string) *rand.Rand { return rand.New(rand.NewPCG(0, 0)) },
		Latency:  simdisk.None{},
		Capacity: capacityBytes,
		Power:    simdisk.Power{None: 1},
	})}
}

// Mount opens the disk for a process. It invalidates the handles and locks of the previous process.
func (d *Disk) Mount(rt task.Runtime) disk.Disk {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sim.Kill()
	return &mount{&d.mu, d.sim.Mount(rt)}
}

// PowerOff loses everything that was not synced.
func (d *Disk) PowerOff() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.sim.PowerLoss()
}

func locked[T any](mu *sync.Mutex, fn func() T) T {
	mu.Lock()
	defer mu.Unlock()
	return fn()
}

func lockedResult[T any](mu *sync.Mutex, fn func() (T, error)) (T, error) {
	mu.Lock()
	defer mu.Unlock()
	return fn()
}

type mount struct {
	mu  *sync.Mutex
	sim *simdisk.Mount
}

func (m *mount) Open(t *task.T, path string, mode disk.Mode) (disk.File, error) {
	f, err := lockedResult(m.mu, func() (disk.File, error) { return m.sim.Open(t, path, mode) })
	if err != nil {
		return nil, err
	}
	return &file{mu: m.mu, sim: f.(disk.Pinned)}, nil
}

func (m *mount) Lock(t *task.T, path string) (disk.Closer, error) {
	l, err := lockedResult(m.mu, func() (disk.Closer, error) { return m.sim.Lock(t, path) })
	if err != nil {
		return nil, err
	}
	return &dirLock{m.mu, l}, nil
}

func (m *mount) Stat(t *task.T, path string) (disk.Info, error) {
	return lockedResult(m.mu, func() (disk.Info, error) { return m.sim.Stat(t, path) })
}

func (m *mount) ReadDir(t *task.T, path string) ([]disk.Info, error) {
	return lockedResult(m.mu, func() ([]disk.Info, error) { return m.sim.ReadDir(t, path) })
}

func (m *mount) Usage(t *task.T, path string) (disk.Usage, error) {
	return lockedResult(m.mu, func() (disk.Usage, error) { return m.sim.Usage(t, path) })
}

func (m *mount) MkdirAll(t *task.T, path string) error {
	return locked(m.mu, func() error { return m.sim.MkdirAll(t, path) })
}

func (m *mount) Rename(t *task.T, from, to string) error {
	return locked(m.mu, func() error { return m.sim.Rename(t, from, to) })
}

func (m *mount) Remove(t *task.T, path string) error {
	return locked(m.mu, func() error { return m.sim.Remove(t, path) })
}

func (m *mount) SyncDir(t *task.T, path string) error {
	return locked(m.mu, func() error { return m.sim.SyncDir(t, path) })
}

type dirLock struct {
	mu  *sync.Mutex
	sim disk.Closer
}

func (l *dirLock) Close(t *task.T) error {
	return locked(l.mu, func() error { return l.sim.Close(t) })
}

// file wraps a simulated file with the disk's lock. It tracks the byte ranges that readers still use in the
// field "pins", rather than in the simulated file, because Truncate must wait for those readers without
// holding the disk's lock.
type file struct {
	mu   *sync.Mutex
	sim  disk.Pinned
	pins disk.Pins
}

func (f *file) Path() string                              { return f.sim.Path() }
func (f *file) Range(off, n int64) *disk.Range            { return f.pins.New(f, off, n) }
func (f *file) HasRanges() bool                           { return f.pins.Any() }
func (f *file) Advise(*task.T, disk.Advice, int64, int64) {}

func (f *file) ReadAt(t *task.T, p []byte, off int64) (int, error) {
	return lockedResult(f.mu, func() (int, error) { return f.sim.ReadAt(t, p, off) })
}

func (f *file) ReadPinned(t *task.T, p []byte, off int64) (int, error) {
	return lockedResult(f.mu, func() (int, error) { return f.sim.ReadPinned(t, p, off) })
}

func (f *file) WriteAt(t *task.T, p []byte, off int64) (int, error) {
	return lockedResult(f.mu, func() (int, error) { return f.sim.WriteAt(t, p, off) })
}

func (f *file) WriteVec(t *task.T, bufs [][]byte, off int64) (int64, error) {
	return lockedResult(f.mu, func() (int64, error) { return f.sim.WriteVec(t, bufs, off) })
}

func (f *file) Size(t *task.T) (int64, error) {
	return lockedResult(f.mu, func() (int64, error) { return f.sim.Size(t) })
}

func (f *file) Truncate(t *task.T, size int64) error {
	f.pins.CutAbove(t, size)
	return locked(f.mu, func() error { return f.sim.Truncate(t, size) })
}

func (f *file) Sync(t *task.T) error {
	return locked(f.mu, func() error { return f.sim.Sync(t) })
}

func (f *file) PunchHole(t *task.T, off, n int64) error {
	return locked(f.mu, func() error { return f.sim.PunchHole(t, off, n) })
}

// Close closes the file. The simulated file's data stays pinned until readers have released all their ranges.
func (f *file) Close(t *task.T) error {
	pin := f.sim.Range(0, 0)
	err := locked(f.mu, func() error { return f.sim.Close(t) })
	f.pins.Close(func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		pin.Release()
	})
	return err
}
