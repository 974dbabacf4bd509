package simdisk

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"seedlog/sim/trace"
)

// Fault is a kind of disk fault.
type Fault uint8

const (
	// ReadError fails one read with disk.ErrIO.
	ReadError Fault = iota
	// WriteError fails one write with disk.ErrIO after storing a random prefix of the data.
	WriteError
	// SyncError fails one Sync or SyncDir. The data stays dirty, so a later sync can still make it durable.
	SyncError
	// SyncForgets fails one Sync and marks the unsynced data as clean, so later syncs succeed without writing it.
	// The data stays readable until it is evicted from the page cache, which can happen at once.
	SyncForgets
	// CloseError fails one Close; the file is closed and nothing is lost.
	CloseError
	// WriteFull fails one write with disk.ErrNoSpace after storing a random prefix of the data.
	WriteFull
	// Misdirected sends one write to another place of the same or of another file.
	Misdirected
	// BitRot flips a stored bit anywhere on the disk. Each read call is a chance for this fault to occur.
	BitRot
	// Slow makes one call take ten to a thousand times as long.
	Slow
	// Stalled blocks all calls for up to several seconds. Only a write or a sync can trigger it.
	Stalled
	// ReadOnly, NoSpace, Wiped and PowerLost have no rate. They are caused by SetReadOnly, a full disk, Wipe and
	// PowerLoss, and count as effective when a call fails or data is lost.
	ReadOnly
	NoSpace
	Wiped
	PowerLost
	// TooManyFiles fails one call that needs a descriptor with disk.ErrTooManyFiles.
	TooManyFiles
	// NoInodes is caused by the inode limit of SetInodes or SetQuota. It counts in [Counter.Effective] when it
	// makes a call fail.
	NoInodes
	// NameFull fails one creation, rename, removal or truncation with disk.ErrNoSpace, without effect.
	NameFull
	// SyncFull is like SyncError, for files only, and CloseFull is like CloseError. Both return disk.ErrNoSpace.
	SyncFull
	CloseFull
	// NameError fails one metadata call, such as Stat or Rename, with disk.ErrIO and without effect.
	NameError
	numFaults
)

var faultNames = [numFaults]string{
	"read-error", "write-error", "sync-error", "sync-forgets", "close-error", "write-full",
	"misdirected", "bit-rot", "slow", "stalled", "read-only", "no-space", "wiped", "power-loss",
	"too-many-files", "no-inodes", "name-full", "sync-full", "close-full", "name-error",
}

func (f Fault) String() string { return faultNames[f] }

// AllFaults lists every kind of [Fault], in the order of declaration.
func AllFaults() []Fault {
	all := make([]Fault, numFaults)
	for f := range all {
		all[f] = Fault(f)
	}
	return all
}

// Counter counts how often one kind of fault was injected, and how often that had an effect.
type Counter struct {
	Fired     int64
	Effective int64 // the fault was observable: a call failed, damage was read or data was lost
}

func (c *Counter) add(effective bool) {
	c.Fired++
	if effective {
		c.Effective++
	}
}

type faultState struct {
	fired, effective int64
	rng              *rand.Rand
	every            int64 // mean number of calls between two faults; 0: off
	match            func(path string) bool
	armed            []*Injection
}

// Injection is a fault armed for one call.
type Injection struct {
	Fault Fault
	// Match selects the affected files by path. If it is nil, all files match.
	Match func(path string) bool
	// Skip is the number of matching calls that succeed first.
	Skip int
	// Fired is set once the fault has occurred.
	Fired bool
}

// SetRate injects the fault f at random. The "every" argument is the mean number of calls between two faults;
// 0 turns the fault off. If match is not nil, only matching paths are affected.
func (d *Disk) SetRate(f Fault, every int64, match func(path string) bool) {
	s := &d.faults[f]
	s.every = every
	s.match = match
}

// OnReuse registers a function that is called when a process writes a file after a failed write, or syncs it
// after a failed sync. That is unsafe, because the page cache may differ from the disk. The function's second
// argument is "written" or "synced".
func (d *Disk) OnReuse(fn func(path, what string)) { d.onReuse = fn }

// OnRename registers a function that is called right after each rename. It must not wait.
func (d *Disk) OnRename(fn func(to string)) { d.onRename = fn }

// OnForget registers a function that is called just before [SyncForgets] marks unsynced data as clean.
func (d *Disk) OnForget(fn func()) { d.onForget = fn }

// Arm injects a fault into one future call, and returns its argument. For an open file, Injection.Match
// receives the path with which the file was opened.
func (d *Disk) Arm(in *Injection) *Injection {
	s := &d.faults[in.Fault]
	s.armed = append(s.armed, in)
	return in
}

// Count returns how often a fault fired and how often it had an effect.
func (d *Disk) Count(f Fault) Counter {
	return Counter{Fired: d.faults[f].fired, Effective: d.faults[f].effective}
}

// CalmDown ends all ongoing faults: rates, armed faults, stalls, holds and read-only mode. Existing damage
// stays.
func (d *Disk) CalmDown() {
	for f := range d.faults {
		d.faults[f].every = 0
		d.faults[f].armed = nil
	}
	for _, m := range d.mounts {
		m.stallUntil = 0
	}
	d.readOnly = false
	d.noDescriptors = false
	d.held = hold{}
	d.chooser = chooser{}
}

// due draws whether the fault hits the current call, with probability 1/(s.every+0.5). Each call makes its own
// draw, so that suppressing one fault in a replay does not change which later calls are hit.
func (s *faultState) due() bool {
	return s.every > 0 && s.rng.Uint64() < math.MaxUint64/uint64(2*s.every+1)*2
}

// fires decides whether fault f hits the current call, which accesses the file at path.
func (d *Disk) fires(f Fault, path string) bool {
	s := &d.faults[f]
	hit := false
	for i, in := range s.armed {
		if in.Match != nil && !in.Match(path) {
			continue
		}
		if in.Skip > 0 {
			in.Skip--
			continue
		}
		in.Fired = true
		hit = true
		s.armed = append(s.armed[:i], s.armed[i+1:]...)
		break
	}
	if s.due() && (s.match == nil || s.match(path)) {
		hit = true
	}
	hit = hit || d.chooser.strikes(f, path)
	if hit {
		s.fired++
		d.noteName(trace.DiskFault, uint64(f), path)
	}
	return hit
}

func (d *Disk) effective(f Fault) { d.faults[f].effective++ }

// Damage is a place where stored bytes are not what was written.
type Damage struct {
	Fault Fault
	Path  string // the file's path when it was damaged
	Off   int64
	Len   int64
	Seen  bool // a read has returned some of the damaged bytes

	twin *Damage // a misdirected write damages both the intended and the actual location; twin is the other one
}

// Damages lists all damage ever done, oldest first. This includes damage that has since been overwritten or
// deleted.
func (d *Disk) Damages() []Damage {
	list := make([]Damage, len(d.damage))
	for i, x := range d.damage {
		list[i] = *x
	}
	return list
}

// Forgotten lists the files whose unsynced data a [SyncForgets] fault marked as clean, in order.
func (d *Disk) Forgotten() []string { return slices.Clone(d.forgotten) }

func (d *Disk) sawDamage(s *sector) {
	if x := s.bad; !x.Seen {
		x.Seen = true
		if x.twin == nil || !x.twin.Seen { // count each misdirected write once
			d.effective(x.Fault)
		}
	}
	s.bad = nil
}

func (d *Disk) recordDamage(f Fault, path string, off, n int64) *Damage {
	x := &Damage{Fault: f, Path: path, Off: off, Len: n}
	d.damage = append(d.damage, x)
	return x
}

// Rot flips a random bit in a random non-empty file whose path matches (nil matches all). It returns false if
// there is no such file.
func (d *Disk) Rot(match func(path string) bool) (Damage, bool) {
	x, ok := d.rot(match)
	if ok {
		d.faults[BitRot].fired++
		d.noteName(trace.DiskFault, uint64(BitRot), x.Path)
	}
	return x, ok
}

func (d *Disk) rot(match func(path string) bool) (Damage, bool) {
	r := d.faults[BitRot].rng
	path, n := d.drawFile(r, match)
	if n == nil {
		return Damage{}, false
	}
	s := &n.sectors[r.IntN(n.find((n.size+sectorSize-1)/sectorSize))]
	off := s.no*sectorSize + r.Int64N(min(sectorSize, n.size-s.no*sectorSize))
	bit := byte(1) << r.IntN(8)
	return *d.flip(path, n, off, bit), true
}

// flip flips bits of one byte of a file.
func (d *Disk) flip(path string, n *inode, off int64, bits byte) *Damage {
	var b [1]byte
	n.read(d, b[:], off)
	b[0] ^= bits
	x := d.recordDamage(BitRot, path, off, 1)
	n.poke(d, b[:], off, x)
	return x
}

// drawFile picks a random matching file that has stored data.
func (d *Disk) drawFile(r *rand.Rand, match func(path string) bool) (path string, n *inode) {
	seen := 0
	d.eachFile(d.root, "", func(p string, f *inode) {
		if f.held == 0 || f.sectors[0].no*sectorSize >= f.size || (match != nil && !match(p)) {
			return
		}
		seen++
		if r.IntN(seen) == 0 { // reservoir sampling
			path = p
			n = f
		}
	})
	return path, n
}

// misdirect handles a write of p at position off of the file n by storing p at a wrong position, in n or in
// another file.
func (d *Disk) misdirect(n *inode, path string, p []byte, off int64) {
	r := d.faults[Misdirected].rng
	where := path
	victim := n
	if r.IntN(2) == 0 {
		if q, v := d.drawFile(r, nil); v != nil {
			where = q
			victim = v
		}
	}
	// The intended location keeps its old content, or zeros if it had none.
	missing := d.recordDamage(Misdirected, path, off, int64(len(p)))
	old := make([]byte, len(p))
	n.read(d, old, off)
	n.poke(d, old, off, missing)
	n.changed(off, int64(len(p)))
	if victim.size == 0 {
		return
	}
	at := r.Int64N(victim.size) / sectorSize * sectorSize
	p = p[:min(int64(len(p)), victim.size-at)]
	if victim == n && at < off+missing.Len && off < at+int64(len(p)) {
		return // the wrong location overlaps the intended one, so drop the write
	}
	hit := d.recordDamage(Misdirected, where, at, int64(len(p)))
	hit.twin, missing.twin = missing, hit
	victim.poke(d, p, at, hit)
}

// slowness applies the Slow and Stalled faults to the normal latency of a call, and returns the resulting
// total.
func (m *Mount) slowness(path string, took time.Duration, writes bool) time.Duration {
	d := m.d
	usual := took
	if d.fires(Slow, path) {
		took = max(took, 10*time.Microsecond) * time.Duration(10+d.faults[Slow].rng.IntN(990))
		d.effective(Slow)
	}
	if writes && d.fires(Stalled, path) {
		stall := time.Duration(1+d.faults[Stalled].rng.Int64N(3000)) * time.Millisecond
		m.stallUntil = max(m.stallUntil, m.rt.Now().Add(stall))
	}
	if now := m.rt.Now(); m.stallUntil > now {
		took = max(took, m.stallUntil.Sub(now))
		d.effective(Stalled)
	}
	if took > usual {
		m.delayedUntil = max(m.delayedUntil, m.rt.Now().Add(took))
	}
	return took
}

// Delayed reports whether a call that a fault slowed down or stalled is still in progress.
// [Disk.CalmDown] does not shorten such calls.
func (d *Disk) Delayed() bool {
	for _, m := range d.mounts {
		if m.rt.Now() < m.delayedUntil {
			return true
		}
	}
	return false
}
