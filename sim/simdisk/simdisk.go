// Package simdisk is the simulated disk of one machine. It outlives the machine's processes, and loses
// unsynced data as a real disk does.
//
// It keeps a current and a durable version of file contents and of directory entries (names).
//
//	       WriteAt, Truncate            Sync
//	bytes: -------------------> current -------> durable    per file, by 512-byte sector
//	       Open, Rename, Remove         SyncDir
//	names: -------------------> current -------> durable    per directory, by operation
//
// [Disk.Kill] ends the processes and loses nothing. [Disk.PowerLoss] also draws, for each file, which unsynced
// changes survive: all, none, a prefix with a torn last sector, or random sectors. A file's size may survive
// without its data, which then reads as zeros or garbage. Unsynced directory operations have the same four
// outcomes.
//
// A [Mount] is the disk.Disk of one process (incarnation). Each call parks the task for a random time, before
// or after the call's effect, or between two pages of a write. A crash can therefore fall on either side of
// the effect. Once the process has ended, its handles fail.
//
// A [Fault] is drawn at a rate, armed for one call, chosen by call site or applied directly. Each kind has its
// own random stream, so turning one off does not shift the others. Each counts how often it fired and how
// often it had an effect.
//
// A Disk has no lock, because its World runs one task at a time. It does not interpret files, and never
// depends on map order.
package simdisk

import (
	"math/rand/v2"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/sim/trace"
)

// Config configures a Disk.
type Config struct {
	// Rand returns the named random stream. It is called once per name, in a fixed order.
	Rand func(stream string) *rand.Rand
	// Trace records every operation, if it is not nil; ID is the disk's number in it.
	Trace *trace.Log
	ID    uint64
	// Latency draws the time of each call; nil is Default.
	Latency Latency
	// Capacity is the size in bytes; 0 is one tebibyte.
	Capacity int64
	// Power sets the outcomes of a power loss. The zero value means DefaultPower.
	Power Power
}

// DefaultCapacity is used if Config.Capacity is 0.
const DefaultCapacity = 1 << 40

// Disk is a machine's storage device. It outlives the machine's processes.
type Disk struct {
	hiding   bool // Hide has been called, so directory listings must leave out hidden files
	onCall   func(op Op, path string)
	onReuse  func(path, what string)
	onRename func(to string)
	onForget func()
	watch    func(Change)
	id       uint64
	trace    *trace.Log
	latency  Latency
	power    Power
	capacity int64
	limits   limits
	readOnly bool

	descriptorLimit int
	noDescriptors   bool

	root    *inode
	nextID  uint64
	journal []nameOp // the directory operations that are not durable yet, oldest first
	used    int64    // sectors that hold data
	spare   []*block
	slab    []block

	mounts []*Mount // the mounts of running processes

	faults  [numFaults]faultState
	chooser chooser
	held    hold
	damage  []*Damage
	// forgotten lists the files whose unsynced data was dropped by an injected SyncForgets fault.
	forgotten []string
	fates     [numFates]Counter
	waitRng   *rand.Rand // latencies
	sideRng   *rand.Rand // whether a call waits before or after its effect
	lossRng   *rand.Rand // what a power loss leaves
}

// New returns an empty disk with a durable root directory.
func New(c Config) *Disk {
	d := &Disk{id: c.ID, trace: c.Trace, latency: c.Latency, power: c.Power, capacity: c.Capacity}
	if d.latency == nil {
		d.latency = Default{}
	}
	if d.power == (Power{}) {
		d.power = DefaultPower
	}
	if d.capacity == 0 {
		d.capacity = DefaultCapacity
	}
	d.waitRng = c.Rand("disk/latency")
	d.sideRng = c.Rand("disk/order")
	d.lossRng = c.Rand("disk/power-loss")
	for f := range numFaults {
		d.faults[f].rng = c.Rand("disk/" + f.String())
	}
	d.root = d.newInode(true)
	return d
}

// Mount opens the disk for one process, whose tasks run on rt.
func (d *Disk) Mount(rt task.Runtime) *Mount {
	m := &Mount{d: d, rt: rt}
	d.mounts = append(d.mounts, m)
	return m
}

// Kill ends every process's use of the disk. Written data survives, even if it is not synced.
func (d *Disk) Kill() {
	for len(d.mounts) > 0 {
		d.mounts[0].Kill()
	}
}

// Wipe replaces the disk by an empty one, as after a failed drive. Like Kill, it ends every process's use of
// the disk.
func (d *Disk) Wipe() {
	d.Kill()
	d.faults[Wiped].fired++
	if len(d.root.ents) > 0 {
		d.faults[Wiped].effective++
	}
	d.root = d.newInode(true)
	d.journal = nil
	d.damage = nil
	d.used = 0
	d.note(trace.DiskFault, uint64(Wiped), 0, 0)
}

// SetReadOnly sets whether all changes to the disk fail with disk.ErrReadOnly.
func (d *Disk) SetReadOnly(on bool) {
	if on && !d.readOnly {
		d.faults[ReadOnly].fired++
	}
	d.readOnly = on
	d.note(trace.DiskFault, uint64(ReadOnly), boolWord(on), 0)
}

// SetCapacity changes the size of the disk in bytes. What is stored already stays.
func (d *Disk) SetCapacity(bytes int64) {
	d.capacity = bytes
	d.note(trace.DiskFault, uint64(NoSpace), uint64(bytes), 0)
}

// StallFor blocks new calls until the given time has elapsed.
func (d *Disk) StallFor(time time.Duration) {
	d.faults[Stalled].fired++
	for _, m := range d.mounts {
		m.stallUntil = max(m.stallUntil, m.rt.Now().Add(time))
	}
	d.note(trace.DiskFault, uint64(Stalled), uint64(time), 0)
}

// hold is a minimum latency for one kind of call on matching files.
type hold struct {
	op    Op
	least time.Duration
	match func(path string) bool
}

// HoldFor sets a minimum latency for future calls of one kind on matching paths. 0 removes it.
func (d *Disk) HoldFor(op Op, least time.Duration, match func(path string) bool) {
	d.held = hold{op, least, match}
	d.note(trace.DiskFault, uint64(Stalled), uint64(least), uint64(op))
}

// Used is the number of bytes that are stored.
func (d *Disk) Used() int64 { return d.used * sectorSize }

// Capacity is the size in bytes.
func (d *Disk) Capacity() int64 { return d.capacity }

// note adds a trace event. Its first word combines the disk's ID with b, an inode or fault number.
func (d *Disk) note(k trace.Kind, b, c, e uint64) {
	if d.trace != nil {
		d.trace.Add(k, d.id<<48|b, c, e)
	}
}

func (d *Disk) noteName(k trace.Kind, b uint64, name string) {
	if d.trace != nil {
		d.trace.AddString(k, d.id<<48|b, name)
	}
}

func boolWord(b bool) uint64 {
	if b {
		return 1
	}
	return 0
}

// SetDescriptorLimit limits how many files each process may have open; 0 is no limit.
func (d *Disk) SetDescriptorLimit(n int) { d.descriptorLimit = n }

// ExhaustDescriptors sets whether all calls that need a file descriptor fail.
func (d *Disk) ExhaustDescriptors(on bool) { d.noDescriptors = on }

// DescriptorLimit implements disk.DescriptorLimiter.
func (m *Mount) DescriptorLimit() int { return m.d.descriptorLimit }

// descriptor returns disk.ErrTooManyFiles if a call on path cannot get a file descriptor, because the limit is
// reached or a fault is injected.
func (m *Mount) descriptor(path string) error {
	d := m.d
	if d.noDescriptors || (d.descriptorLimit > 0 && len(m.files) >= d.descriptorLimit) {
		d.faults[TooManyFiles].fired++
	} else if !d.fires(TooManyFiles, path) {
		return nil
	}
	d.effective(TooManyFiles)
	return disk.ErrTooManyFiles
}
