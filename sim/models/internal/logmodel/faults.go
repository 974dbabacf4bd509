package logmodel

// This file fails disk calls while an operation runs.

import (
	"cmp"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/sim/simdisk"
	"seedlog/storage"
	"seedlog/storage/layout"
)

var ioFaults = []simdisk.Fault{simdisk.NameError, simdisk.ReadError, simdisk.WriteError, simdisk.SyncError, simdisk.CloseError}

// faultSets lists the kinds of faults among which one try chooses.
var faultSets = [][]simdisk.Fault{
	ioFaults, ioFaults, ioFaults, ioFaults,
	{simdisk.ReadError, simdisk.WriteError, simdisk.SyncForgets},
	{simdisk.ReadError, simdisk.WriteError, simdisk.SyncError},
	{simdisk.NameFull, simdisk.WriteFull, simdisk.SyncFull, simdisk.CloseFull, simdisk.TooManyFiles},
}

// diskErrors are the errors by which package storage may report a failed disk call. Any other error, such as an
// offset out of range, would mislead a client.
var diskErrors = []error{
	disk.ErrIO, disk.ErrNoSpace, disk.ErrTooManyFiles,
	storage.ErrOffline, storage.ErrFull, storage.ErrCorrupt, storage.ErrInterrupted, storage.ErrNoCopy,
}

// callError is what [check] and [must] panic with.
type callError struct{ error }

// site tells disk calls apart by the code that makes them and the kind of file.
type site struct {
	fault           simdisk.Fault
	functions, file string
}

// faults is the state of a machine's failing disk calls. Two steps choose the call that fails:
//
//  1. Each call of an operation is a candidate with the probability 1/length, where length is the number of calls that
//     the operation is known to make. So a long operation fails as often as a short one, and anywhere.
//  2. A site's kth candidate in a case fails with the probability 1/k². So a site that is reached once fails almost as
//     often as one that is reached all the time.
type faults struct {
	failing    bool // the case fails calls
	lengths    map[string]int
	candidates map[site]int

	// These fields describe the current or latest try.
	kinds      []simdisk.Fault // nil between tries
	length     int
	calls      int
	faultFired bool // a call has failed
	failures   int  // how many calls have failed
	repeats    int  // how many more calls fail in the same way

	// mayLoseUnsynced is set by a power loss or a sync that drops its data. The model clears it after the next load.
	mayLoseUnsynced bool
}

// firstLength is the length that an operation is assumed to have until it has run.
const firstLength = 30

// rarity says how many times less often the most frequent operations fail. Each failure costs a reload.
var rarity = map[string]int{"load": 3, "write": 10, "sync": 6, "append": 4, "txn": 4, "checkpoint": 2}

// isCandidate takes the first step. Only one call fails during a try, sometimes with the next ones of its kind.
func (m *machine) isCandidate(f simdisk.Fault) bool {
	if !slices.Contains(m.kinds, f) {
		return false
	}
	m.calls++
	if m.faultFired {
		return m.repeats > 0
	}
	return m.t.Rand.IntN(m.length) == 0
}

// fails takes the second step.
func (m *machine) fails(c simdisk.Call) bool {
	at := site{c.Fault, c.Site, path.Ext(c.Path)}
	switch {
	case at.file == layout.LockFile && strings.HasPrefix(c.Site, "Close"):
		return false // a real close releases the lock even if it fails
	case m.faultFired:
		m.repeats--
	default:
		m.candidates[at]++
		if k := m.candidates[at]; m.t.Rand.IntN(k*k) > 0 {
			return false
		}
		m.faultFired = true
		m.kinds = []simdisk.Fault{c.Fault}
		m.repeats = [...]int{0, 0, 1, 3}[m.t.Rand.IntN(4)]
	}
	m.failures++
	m.mayLoseUnsynced = m.mayLoseUnsynced || c.Fault == simdisk.SyncForgets
	m.t.Logf("  %v on %s in %s", c.Fault, c.Path, c.Site)
	return true
}

// try runs the named operation, and may fail one of the disk calls that it or a background task makes meanwhile. It
// reports whether the operation ran to its end, which it must do unless a call has failed.
func (m *machine) try(t *task.T, name string, operation func()) (done bool) {
	m.faultFired = false
	m.failures = 0
	if !m.failing {
		operation()
		return true
	}
	m.kinds = faultSets[m.t.Rand.IntN(len(faultSets))]
	m.length = cmp.Or(m.lengths[name], firstLength) * max(rarity[name], 1)
	m.calls = 0
	err := m.catch(operation)
	m.kinds = nil
	if !m.faultFired {
		m.lengths[name] = max(m.lengths[name], m.calls)
		return true
	}
	// A background task may have got the error. It needs time to report it, and the scheduler may hold it back meanwhile.
	t.Sleep(t.Now().Add(time.Second + 8*time.Duration(m.s.Config().HoldMaxNs)))
	if err == nil {
		m.t.Reach("call failed, operation done")
		return true
	}
	m.t.Logf("  error: %v", err)
	m.t.Reach("operation failed")
	ensure(slices.ContainsFunc(diskErrors, func(e error) bool { return errors.Is(err, e) }), "a failed disk call is reported as: %v", err)
	return false
}

// catch returns the error at which the operation has stopped after a failed disk call. Other panics pass through.
func (m *machine) catch(operation func()) (err error) {
	defer func() {
		if !m.faultFired {
			return
		}
		switch p := recover().(type) {
		case nil:
		case callError:
			err = p.error
		default:
			panic(p)
		}
	}()
	operation()
	return nil
}

// spare runs a part of an operation without failing its calls, so that the calls of the other parts fail more often.
func (m *machine) spare(preparation func()) {
	kinds := m.kinds
	m.kinds = nil
	preparation()
	m.kinds = kinds
}

// closeDir closes a directory without a clean shutdown. A disk call may fail meanwhile.
func (m *machine) closeDir(t *task.T, d *storage.Dir) {
	switch {
	case d == nil:
	case m.t.Rand.IntN(8) == 0:
		m.try(t, "close", func() { check(d.Close(t)) })
	default:
		check(d.Close(t))
	}
}

// powerLoss ends all use of the disk, and may lose what is not synced.
func (m *machine) powerLoss() {
	m.t.Logf("power loss")
	m.d.PowerLoss()
	m.mayLoseUnsynced = true
}
