package simdisk

import (
	"runtime"
	"slices"
	"strings"

	"seedlog/disk"
)

// siteDepth is the number of function names in Call.Site.
const siteDepth = 9

// Call describes a disk call into which a fault could be injected.
type Call struct {
	Fault Fault
	Path  string
	// Site names the functions that led to the call, the innermost first. It has no packages,
	// receivers, closures or line numbers, so it is the same in every build and after code has moved.
	Site string
}

// stack holds the program counters of a call. It has more than siteDepth entries, because Call.Site omits the
// frames of closures and of the disk's own functions.
type stack [3 * siteDepth]uintptr

// chooser holds the callback of [Disk.SetChooser], which decides from a call's site whether to inject a fault.
type chooser struct {
	asks   func(Fault) bool // nil if there is no callback
	choose func(Call) bool
	names  map[stack]string
}

// SetChooser registers a callback that is asked about every call that one of the given faults could affect. If
// it returns true, the fault is injected. The callback must not wait. [Disk.CalmDown] removes it.
func (d *Disk) SetChooser(faults []Fault, choose func(Call) bool) {
	d.SetSampledChooser(func(f Fault) bool { return slices.Contains(faults, f) }, choose)
}

// SetSampledChooser is like [Disk.SetChooser], but asks the callback only about the faults for which asks returns true
// at that call. Finding a call's site takes longer than simulating the call.
func (d *Disk) SetSampledChooser(asks func(Fault) bool, choose func(Call) bool) {
	d.chooser = chooser{asks, choose, make(map[stack]string)}
}

func (c *chooser) strikes(f Fault, path string) bool {
	if c.asks == nil || !c.asks(f) {
		return false
	}
	var pcs stack
	n := runtime.Callers(3, pcs[:])
	site, ok := c.names[pcs]
	if !ok {
		site = siteName(slices.Clone(pcs[:n]))
		c.names[pcs] = site
	}
	return c.choose(Call{f, path, site})
}

func siteName(pcs []uintptr) string {
	var names []string
	for frames, more := runtime.CallersFrames(pcs), true; more && len(names) < siteDepth; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if name := functionName(frame.Function); name != "" {
			names = append(names, name)
		}
	}
	return strings.Join(names, "<")
}

// functionName returns the last part of a function's full name. It returns "" for closures and
// wrappers, whose names depend on inlining, and for the runtime, the scheduler and the disk's helpers.
func functionName(full string) string {
	full = strings.TrimSuffix(full, "[...]")
	name := full[strings.LastIndexByte(full, '.')+1:]
	switch stem := strings.TrimRight(name, "0123456789"); {
	case stem == "", stem != name && slices.Contains([]string{"func", "gowrap", "deferwrap"}, stem), strings.Contains(name, "-"):
		return ""
	case strings.HasPrefix(full, "runtime."), strings.HasPrefix(full, "iter."), strings.HasPrefix(full, "seedlog/sim/sched."):
		return ""
	case strings.HasPrefix(full, "seedlog/sim/simdisk.(") && name[0] >= 'a':
		return ""
	}
	return name
}

// nameError returns disk.ErrIO if the fault [NameError] is injected into the call.
func (d *Disk) nameError(path string) error {
	if !d.fires(NameError, path) {
		return nil
	}
	d.effective(NameError)
	return disk.ErrIO
}
