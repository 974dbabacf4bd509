package sched

import (
	"runtime"
	"slices"
	"strings"
)

// SiteDepth is the most function names that a call site can have.
const SiteDepth = 9

// stack holds the program counters of a call. It has more than SiteDepth entries, because a site omits some frames.
type stack [3 * SiteDepth]uintptr

// Sites names the places in the simulated code from which calls come. A name lists functions, the innermost first. It has no
// packages, receivers, closures or line numbers, so it is the same in every build and after code has moved.
type Sites struct {
	// Depth is how many functions a name has.
	Depth int
	// Skips reports whether a function, given by its full name, is only on the way from the site to the simulator.
	Skips func(function string) bool

	names map[stack]string
}

// Caller returns the site of the running call. That takes longer than simulating most calls.
func (s *Sites) Caller() string {
	var pcs stack
	n := runtime.Callers(3, pcs[:min(len(pcs), 3*s.Depth+6)])
	site, ok := s.names[pcs]
	if !ok {
		if s.names == nil {
			s.names = map[stack]string{}
		}
		site = s.name(slices.Clone(pcs[:n]))
		s.names[pcs] = site
	}
	return site
}

func (s *Sites) name(pcs []uintptr) string {
	var names []string
	for frames, more := runtime.CallersFrames(pcs), true; more && len(names) < s.Depth; {
		var frame runtime.Frame
		frame, more = frames.Next()
		if name := functionName(frame.Function); name != "" && !s.Skips(frame.Function) {
			names = append(names, name)
		}
	}
	return strings.Join(names, "<")
}

// functionName returns the last part of a function's full name. It returns "" for closures and
// wrappers, whose names depend on inlining, and for the runtime and the scheduler.
func functionName(full string) string {
	full = strings.TrimSuffix(full, "[...]")
	name := full[strings.LastIndexByte(full, '.')+1:]
	switch stem := strings.TrimRight(name, "0123456789"); {
	case stem == "", stem != name && slices.Contains([]string{"func", "gowrap", "deferwrap"}, stem), strings.Contains(name, "-"):
		return ""
	case strings.HasPrefix(full, "runtime."), strings.HasPrefix(full, "iter."), strings.HasPrefix(full, "seedlog/sim/sched."):
		return ""
	}
	return name
}
