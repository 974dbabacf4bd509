package disk

import (
	"fmt"
	"sync"
	"sync/atomic"

	"seedlog/clock/task"
)

// Range is a part of a file that will be sent later. Its bytes are read piece by piece during the send, so
// overwriting them changes what is sent. A Range pins its file: the descriptor stays open until the last
// Release, because a reused descriptor would send another file's bytes.
//
// Truncating the file below the end of a Range invalidates the Range. The truncation waits for reads in progress, and
// Begin returns false from then on. The sender must then close its connection, because it has already sent the
// frame's length.
type Range struct {
	Off, Len int64

	file    Pinned
	pins    *Pins
	active  int // the number of reads in progress, each between a Begin and its End
	invalid bool
	freed   bool
}

// Pinned is the File behind a Range.
type Pinned interface {
	File
	// ReadPinned is ReadAt, and works after Close for as long as a Range is pinned.
	ReadPinned(t *task.T, p []byte, off int64) (int, error)
}

// Descriptor is implemented by operating system files, for senders that use sendfile. That call may block on
// the device, so it must be made between Admit and Release, which apply the file's limit on concurrent calls.
type Descriptor interface {
	FD() int
	Admit(t *task.T)
	Release()
}

// InMemory is implemented by files that exist only in memory and never change, so that a sender need not copy
// them.
type InMemory interface {
	// Contents returns the whole file. The bytes are valid while a Range of the file is pinned.
	Contents() []byte
}

// File is the pinned file.
func (r *Range) File() File { return r.file }

// Slice returns a new Range for the n bytes at offset off within r. It works even if the file has been closed.
// If r is invalid, so is the result. r and the result must each be released.
func (r *Range) Slice(off, n int64) *Range {
	s := &Range{Off: r.Off + off, Len: n, file: r.file, pins: r.pins}
	r.pins.mu.Lock()
	defer r.pins.mu.Unlock()
	s.invalid = r.invalid || r.freed
	s.freed = r.freed
	if !s.freed {
		r.pins.ranges = append(r.pins.ranges, s)
	}
	return s
}

// Begin must be called before each read of a piece of r. If it returns false, a truncation has invalidated r, and the
// sender must close its connection. Otherwise the sender must call End after the read.
func (r *Range) Begin() bool {
	r.pins.mu.Lock()
	defer r.pins.mu.Unlock()
	if r.invalid || r.freed {
		return false
	}
	r.active++
	return true
}

// End finishes the read that Begin started.
func (r *Range) End() {
	r.pins.mu.Lock()
	r.active--
	var last func()
	if r.freed && r.active == 0 {
		last = r.pins.drop(r)
	}
	wake := r.pins.wakeAll()
	r.pins.mu.Unlock()
	for _, w := range wake {
		w.Wake()
	}
	if last != nil {
		last()
	}
}

// ReadAt copies a piece of the range, for senders that cannot use sendfile: TLS and the simulated network. off
// is relative to the start of the range. The error is ErrClosed if the range is invalid, and also ErrIO if a failed sync
// has invalidated it.
func (r *Range) ReadAt(t *task.T, p []byte, off int64) (int, error) {
	n := 0
	err := ErrClosed
	if r.Begin() {
		defer r.End()
		n, err = r.file.ReadPinned(t, p, r.Off+off)
	}
	if r.pins.syncFailed.Load() { // checked after the read, because CutAll does not wait for it
		return 0, fmt.Errorf("read %s after a failed sync: %w: %w", r.file.Path(), ErrIO, ErrClosed)
	}
	return n, err
}

// Cut reports whether a truncation, or a failed sync, has invalidated the range.
func (r *Range) Cut() bool {
	r.pins.mu.Lock()
	defer r.pins.mu.Unlock()
	return r.invalid
}

// Release unpins the file once the reads in progress have ended. Further calls do nothing.
func (r *Range) Release() {
	r.pins.mu.Lock()
	var last func()
	if !r.freed {
		r.freed = true
		if r.active == 0 {
			last = r.pins.drop(r)
		}
	}
	wake := r.pins.wakeAll()
	r.pins.mu.Unlock()
	for _, w := range wake {
		w.Wake()
	}
	if last != nil {
		last()
	}
}

// Pins tracks the ranges of one open file, for implementations of File. It uses a sync.Mutex, because
// goroutines that are not tasks also call it. The mutex is never held across a wait.
type Pins struct {
	mu      sync.Mutex
	ranges  []*Range
	waiters []*task.T
	closed  bool
	onLast  func()

	syncFailed atomic.Bool // written under mu
}

// New pins a range of f. After Close or CutAll, it returns a range that is already invalid.
func (p *Pins) New(f Pinned, off, n int64) *Range {
	r := &Range{Off: off, Len: n, file: f, pins: p}
	p.mu.Lock()
	if p.closed {
		r.invalid = true
		r.freed = true
	} else {
		r.invalid = p.syncFailed.Load()
		p.ranges = append(p.ranges, r)
	}
	p.mu.Unlock()
	return r
}

// Any reports whether any Range still pins the file.
func (p *Pins) Any() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.ranges) > 0
}

// Close marks the file as closed. It calls free() once no range is left: now, or when the last one is
// released.
func (p *Pins) Close(free func()) {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return
	}
	p.closed = true
	if len(p.ranges) > 0 {
		p.onLast, free = free, nil
	}
	p.mu.Unlock()
	if free != nil {
		free()
	}
}

// Closed reports whether Close was called.
func (p *Pins) Closed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.closed
}

// CutAbove invalidates every range that extends beyond size, and waits for their reads in progress. The caller must
// prevent new ranges beyond size.
func (p *Pins) CutAbove(t *task.T, size int64) {
	for {
		p.mu.Lock()
		busy := false
		for _, r := range p.ranges {
			if r.Off+r.Len > size {
				r.invalid = true
				busy = busy || r.active > 0
			}
		}
		if !busy {
			p.mu.Unlock()
			return
		}
		p.waiters = append(p.waiters, t)
		p.mu.Unlock()
		t.ParkHard()
	}
}

// CutAll invalidates every range after a failed sync. That includes later ranges, because a reader may pin one before it
// learns of the failure. CutAll does not wait for reads in progress.
func (p *Pins) CutAll() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.syncFailed.Store(true)
	for _, r := range p.ranges {
		r.invalid = true
	}
}

func (p *Pins) drop(r *Range) (last func()) {
	for i, o := range p.ranges {
		if o == r {
			p.ranges = append(p.ranges[:i], p.ranges[i+1:]...)
			break
		}
	}
	if len(p.ranges) == 0 {
		last, p.onLast = p.onLast, nil
	}
	return last
}

func (p *Pins) wakeAll() []*task.T {
	w := p.waiters
	p.waiters = nil
	return w
}
