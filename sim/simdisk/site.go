package simdisk

import (
	"slices"
	"strings"

	"seedlog/disk"
	"seedlog/sim/sched"
)

// Call describes a disk call into which a fault could be injected.
type Call struct {
	Fault Fault
	Path  string
	// Site names the functions that led to the call, the innermost first; see [sched.Sites].
	Site string
}

// chooser holds the callback of [Disk.SetChooser], which decides from a call's site whether to inject a fault.
type chooser struct {
	asks   func(Fault) bool // nil if there is no callback
	choose func(Call) bool
	sites  sched.Sites
}

// SetChooser registers a callback that is asked about every call that one of the given faults could affect. If
// it returns true, the fault is injected. The callback must not wait. [Disk.CalmDown] removes it.
func (d *Disk) SetChooser(faults []Fault, choose func(Call) bool) {
	d.SetSampledChooser(func(f Fault) bool { return slices.Contains(faults, f) }, choose)
}

// SetSampledChooser is like [Disk.SetChooser], but asks the callback only about the faults for which asks returns true
// at that call. Finding a call's site takes longer than simulating the call.
func (d *Disk) SetSampledChooser(asks func(Fault) bool, choose func(Call) bool) {
	d.chooser = chooser{asks, choose, sched.Sites{Depth: sched.SiteDepth, Skips: isHelper}}
}

func (c *chooser) strikes(f Fault, path string) bool {
	if c.asks == nil || !c.asks(f) {
		return false
	}
	return c.choose(Call{f, path, c.sites.Caller()})
}

// isHelper reports whether a function is an unexported method of this package.
func isHelper(function string) bool {
	return strings.HasPrefix(function, "seedlog/sim/simdisk.(") && function[strings.LastIndexByte(function, '.')+1] >= 'a'
}

// nameError returns disk.ErrIO if the fault [NameError] is injected into the call.
func (d *Disk) nameError(path string) error {
	if !d.fires(NameError, path) {
		return nil
	}
	d.effective(NameError)
	return disk.ErrIO
}
