package simdisk

import (
	"errors"
	"io"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/sim/trace"
)

var (
	errNotDir      = errors.New("not a directory")
	errNotWritable = errors.New("file is open for reading only")
)

// file is an open file of one simulated process.
type file struct {
	m        *Mount
	n        *inode
	path     string
	writable bool
	pins     disk.Pins
}

var (
	_ disk.Pinned           = (*file)(nil)
	_ disk.WritebackStarter = (*file)(nil)
)

// Path implements disk.File.
func (f *file) Path() string { return f.path }

// begin starts a simulated disk call by calling Mount.enter. It returns disk.ErrClosed instead if the file is
// closed.
func (f *file) begin(t *task.T, op Op, name string, bytes int) (call, error) {
	if f.pins.Closed() {
		return call{}, opErr(name, f.path, disk.ErrClosed)
	}
	return f.m.enter(t, op, f.path, bytes)
}

// finish ends a simulated disk call, and returns err wrapped with the operation's name and the path. If the
// process died during the call, it returns the error from Mount.leave instead.
func (f *file) finish(t *task.T, c call, name string, err error) error {
	if gone := f.m.leave(t, c, f.path); gone != nil {
		return gone
	}
	if err != nil && err != io.EOF {
		return opErr(name, f.path, err)
	}
	return err
}

// ReadAt implements disk.File.
func (f *file) ReadAt(t *task.T, p []byte, off int64) (int, error) {
	c, err := f.begin(t, OpRead, "read", len(p))
	if err != nil {
		return 0, err
	}
	return f.read(t, c, p, off, false)
}

// ReadPinned implements disk.Pinned.
func (f *file) ReadPinned(t *task.T, p []byte, off int64) (int, error) {
	c, err := f.m.enter(t, OpRead, f.path, len(p))
	if err != nil {
		return 0, err
	}
	return f.read(t, c, p, off, true)
}

func (f *file) read(t *task.T, c call, p []byte, off int64, pinned bool) (n int, err error) {
	d := f.m.d
	switch {
	case len(p) == 0:
	case d.fires(ReadError, f.path):
		d.effective(ReadError)
		err = disk.ErrIO
	default:
		if d.fires(BitRot, f.path) {
			d.rot(d.faults[BitRot].match)
		}
		n = f.n.read(d, p, off)
		if n < len(p) {
			err = io.EOF
		}
		if readable, failed := f.n.distort(p[:n], off, pinned); failed != nil {
			return readable, f.finish(t, c, "read", failed)
		}
	}
	d.note(trace.DiskRead, f.n.id, uint64(off), uint64(n))
	err = f.finish(t, c, "read", err)
	if err != nil && err != io.EOF {
		n = 0
	}
	return n, err
}

// WriteAt implements disk.File.
func (f *file) WriteAt(t *task.T, p []byte, off int64) (int, error) {
	c, err := f.begin(t, OpWrite, "write", len(p))
	if err != nil {
		return 0, err
	}
	f.reportReuse(f.n.writeFailed, "written")
	first := f.splitWrite(c, len(p), off)
	n, err := f.write(p[:first], off)
	if first < len(p) && err == nil { // pause between two pages of the write; the process may be killed here
		if gone := f.m.leave(t, c, f.path); gone != nil {
			return n, gone
		}
		c = call{}
		var k int
		k, err = f.write(p[first:], off+int64(first))
		n += k
	}
	err = f.finish(t, c, "write", err)
	if err != nil && !errors.Is(err, disk.ErrNoSpace) { // a file may be written again after ErrNoSpace, because that error leaves its content well defined
		f.n.writeFailed = f.m
	}
	if err == nil && off == 0 && int64(n) == f.n.size {
		f.n.syncFailed = nil // the whole file was rewritten, so an earlier failed sync no longer matters
	}
	return n, err
}

// WriteVec implements disk.File.
func (f *file) WriteVec(t *task.T, bufs [][]byte, off int64) (int64, error) {
	if len(bufs) == 1 {
		n, err := f.WriteAt(t, bufs[0], off)
		return int64(n), err
	}
	var all []byte
	for _, b := range bufs {
		all = append(all, b...)
	}
	n, err := f.WriteAt(t, all, off)
	return int64(n), err
}

// splitWrite returns how many bytes to write before the call's latency elapses. That is usually all n, but a
// write that spans pages sometimes pauses at a page boundary.
func (f *file) splitWrite(c call, n int, off int64) int {
	pages := (off+int64(n)-1)/pageSize - off/pageSize
	if c.after <= 0 || pages <= 0 || f.m.d.sideRng.IntN(4) != 0 {
		return n
	}
	at := off/pageSize + 1 + f.m.d.sideRng.Int64N(pages)
	return int(at*pageSize - off)
}

func (f *file) write(p []byte, off int64) (int, error) {
	d := f.m.d
	if err := f.mayChange(); err != nil {
		return 0, err
	}
	if len(p) == 0 {
		return 0, nil
	}
	if d.trace != nil {
		d.trace.AddBytes(trace.DiskWrite, d.id<<48|f.n.id, uint64(off), p)
	}
	f.n.mtime = f.m.rt.UnixMilli()
	var fault error
	part := p
	switch {
	case !within(off+int64(len(p)), d.limits.fileBytes):
		part = p[:max(d.limits.fileBytes-off, 0)]
		fault = disk.ErrFileTooLarge
	case d.fires(WriteError, f.path):
		part = f.part(WriteError, p)
		fault = disk.ErrIO
	case d.fires(WriteFull, f.path):
		part = f.part(WriteFull, p[:len(p)-1])
		fault = disk.ErrNoSpace
	case d.fires(Misdirected, f.path):
		d.misdirect(f.n, f.path, p, off)
		return len(p), nil
	}
	n := f.n.write(d, part, off)
	d.changed(Change{Kind: Wrote, File: File{d, f.n}, Path: f.path, From: off, To: off + int64(n)})
	if n < len(part) {
		d.faults[NoSpace].fired++
		d.effective(NoSpace)
		return n, disk.ErrNoSpace
	}
	return n, fault
}

// part returns the random prefix of p that a failing write stores.
func (f *file) part(why Fault, p []byte) []byte {
	f.m.d.effective(why)
	return p[:f.m.d.faults[why].rng.IntN(len(p)+1)]
}

func (f *file) mayChange() error {
	switch {
	case !f.writable:
		return errNotWritable
	case f.m.d.readOnly:
		f.m.d.effective(ReadOnly)
		return disk.ErrReadOnly
	}
	return nil
}

func (f *file) mayTruncate(size int64) error {
	if err := f.mayChange(); err != nil {
		return err
	}
	if size > f.n.size && !within(size, f.m.d.limits.fileBytes) {
		return disk.ErrFileTooLarge
	}
	if err := f.m.d.nameError(f.path); err != nil {
		return err
	}
	return f.m.d.lacksSpace(NameFull, f.path)
}

// Truncate implements disk.File.
func (f *file) Truncate(t *task.T, size int64) error {
	f.pins.CutAbove(t, size)
	c, err := f.begin(t, OpMeta, "truncate", 0)
	if err != nil {
		return err
	}
	if err = f.mayTruncate(size); err == nil {
		f.m.d.note(trace.DiskTruncate, f.n.id, uint64(size), 0)
		f.n.mtime = f.m.rt.UnixMilli()
		f.n.truncate(f.m.d, size)
		f.m.d.changed(Change{Kind: Truncated, File: File{f.m.d, f.n}, Path: f.path})
	}
	return f.finish(t, c, "truncate", err)
}

// Sync implements disk.File.
func (f *file) Sync(t *task.T) error {
	c, err := f.begin(t, OpSync, "sync", 0)
	if err != nil {
		return err
	}
	f.reportReuse(f.n.syncFailed, "synced")
	forgets, err := f.sync()
	return f.finishSync(t, c, "sync", forgets, err)
}

// StartWriteback implements disk.WritebackStarter. It makes nothing durable. Real writeback lets data reach
// the device before a sync, but that needs no modeling, since any unsynced data may survive a simulated power
// loss anyway. StartWriteback can fail like Sync, and a later Sync does not repeat that error.
func (f *file) StartWriteback(t *task.T, off, n int64) error {
	c, err := f.begin(t, OpWrite, "writeback", 0)
	if err != nil {
		return err
	}
	f.m.d.note(trace.DiskSync, f.n.id, uint64(off), uint64(n))
	forgets, err := f.syncFault()
	return f.finishSync(t, c, "writeback", forgets, err)
}

// finishSync ends a Sync or StartWriteback call like finish does. If the call failed, finishSync also records
// the failure on the file and, if the argument "forgets" is true, calls f.forget.
func (f *file) finishSync(t *task.T, c call, name string, forgets bool, err error) error {
	if err = f.finish(t, c, name, err); err == nil {
		return nil
	}
	f.n.syncFailed = f.m
	if forgets {
		f.forget()
	}
	f.pins.CutAll()
	return err
}

// reportReuse calls the Disk.OnReuse callback if a process uses a file again after getting an error on it. The
// first argument is the Mount of the process that got the error, or nil.
func (f *file) reportReuse(failed *Mount, what string) {
	if failed == f.m && f.m.d.onReuse != nil {
		f.m.d.onReuse(f.path, what)
	}
}

// sync syncs the file, or returns an injected error. If the boolean result is true, the fault is SyncForgets,
// and the caller must call f.forget just before it returns the error.
func (f *file) sync() (forgets bool, err error) {
	d := f.m.d
	d.note(trace.DiskSync, f.n.id, uint64(f.n.size), 0)
	if forgets, err = f.syncFault(); err != nil {
		return forgets, err
	}
	f.n.sync(d)
	d.changed(Change{Kind: Synced, File: File{d, f.n}, Path: f.path})
	return false, nil
}

// syncFault decides whether a sync or writeback fails with an injected fault. Its results have the same
// meaning as those of f.sync.
func (f *file) syncFault() (forgets bool, err error) {
	d := f.m.d
	switch {
	case d.readOnly && f.n.unsynced():
		d.effective(ReadOnly)
		return false, disk.ErrReadOnly
	case d.fires(SyncError, f.path):
		d.effective(SyncError)
		return false, disk.ErrIO
	case d.fires(SyncForgets, f.path):
		return true, disk.ErrIO
	}
	return false, d.lacksSpace(SyncFull, f.path)
}

// forget imitates Linux after a failed fsync: it marks the unsynced data as clean without writing it, and may
// drop that data from the page cache.
func (f *file) forget() {
	d := f.m.d
	if d.onForget != nil {
		d.onForget()
	}
	evict := d.faults[SyncForgets].rng.IntN(2) == 0
	if f.n.forget(d, evict) > 0 {
		d.effective(SyncForgets)
		d.forgotten = append(d.forgotten, f.path)
	}
}

// Size implements disk.File.
func (f *file) Size(t *task.T) (int64, error) {
	c, err := f.begin(t, OpMeta, "stat", 0)
	if err != nil {
		return 0, err
	}
	if err := f.m.d.nameError(f.path); err != nil {
		return 0, f.finish(t, c, "stat", err)
	}
	size := f.n.size
	return size, f.finish(t, c, "stat", nil)
}

// Advise implements disk.File. It does nothing, because hints have no observable effect.
func (f *file) Advise(*task.T, disk.Advice, int64, int64) {}

// PunchHole implements disk.File.
func (f *file) PunchHole(t *task.T, off, n int64) error {
	c, err := f.begin(t, OpMeta, "punch hole", 0)
	if err != nil {
		return err
	}
	if err = f.mayChange(); err == nil {
		f.m.d.note(trace.DiskPunch, f.n.id, uint64(off), uint64(n))
		f.n.mtime = f.m.rt.UnixMilli()
		f.n.punch(f.m.d, off, n)
	}
	return f.finish(t, c, "punch hole", err)
}

// Range implements disk.File.
func (f *file) Range(off, n int64) *disk.Range { return f.pins.New(f, off, n) }

// HasRanges implements disk.File.
func (f *file) HasRanges() bool { return f.pins.Any() }

// Peek copies the file's current bytes to p without waiting, and returns their number. The simulated network
// uses it to reread a file range at delivery, because after sendfile a real socket still refers to the page
// cache.
func (f *file) Peek(p []byte, off int64) int {
	if f.m.dead || f.pins.Closed() {
		return 0
	}
	return f.n.read(f.m.d, p, off)
}

// Evictions returns how often the file's data has been evicted from the page cache. This matters for
// simulating sendfile: a socket that refers to an evicted page keeps the old bytes, because later writes go to
// a new page.
func (f *file) Evictions() int { return f.n.evictions }

// Close implements disk.File.
func (f *file) Close(t *task.T) error {
	c, err := f.begin(t, OpMeta, "close", 0)
	if err != nil {
		return err
	}
	if f.pins.Closed() { // another task closed it meanwhile
		return f.finish(t, c, "close", disk.ErrClosed)
	}
	f.pins.Close(f.free)
	f.m.d.note(trace.DiskClose, f.n.id, 0, 0)
	if f.m.d.fires(CloseError, f.path) {
		f.m.d.effective(CloseError)
		err = disk.ErrIO
	} else {
		err = f.m.d.lacksSpace(CloseFull, f.path)
	}
	return f.finish(t, c, "close", err)
}

// free releases the handle once it is closed and its last Range is released.
func (f *file) free() {
	m := f.m
	if m.dead {
		return
	}
	for i, o := range m.files {
		if o == f {
			m.files = append(m.files[:i], m.files[i+1:]...)
			break
		}
	}
	f.n.open--
	m.d.freeIfGone(f.n)
}
