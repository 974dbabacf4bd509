package harness

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"seedlog/sim/sched"
)

// Branch is a point at which a run's random streams are reseeded. Up to that point, the run is identical to
// the one with the same seed and no such branch.
type Branch struct {
	// At is the time since the start of the safety phase, in which the workloads run under faults.
	At   time.Duration
	Salt uint64
	// Node has no effect.
	Node string
}

// Branches lists the branches of a run in time order, as in "1.25s/7/b2,3s/41/b1". Each is TIME/SALT/NODE.
// With an empty list, the seed alone determines the run.
type Branches string

// Add returns the list with one more branch.
func (b Branches) Add(next Branch) Branches {
	if b != "" {
		b += ","
	}
	return b + Branches(fmt.Sprintf("%d.%09ds/%d/%s", next.At/time.Second, next.At%time.Second, next.Salt, next.Node))
}

// List parses the branches.
func (b Branches) List() (list []Branch, err error) {
	if b == "" {
		return nil, nil
	}
	earliest := time.Duration(0)
	for text := range strings.SplitSeq(string(b), ",") {
		at, rest, _ := strings.Cut(text, "/")
		salt, node, _ := strings.Cut(rest, "/")
		next := Branch{Node: node}
		if next.At, err = time.ParseDuration(at); err == nil {
			next.Salt, err = strconv.ParseUint(salt, 10, 64)
		}
		if err != nil || next.At < earliest || next.At > latestBranch {
			return nil, fmt.Errorf("invalid branch %q: use the form TIME/SALT/NODE, in time order and with times from 0s to %v", text, latestBranch)
		}
		list = append(list, next)
		earliest = next.At
	}
	return list, nil
}

const latestBranch = 24 * time.Hour

// startWindows passes r.Options.Schedule and the run's branches to the scheduler.
func (r *Run) startWindows() {
	var points []sched.Branch
	for _, b := range r.Branches() {
		points = append(points, sched.Branch{At: b.At, Salt: b.Salt})
	}
	r.World.Sched.StartWindows(r.Options.Schedule, points)
}

// Branches returns the run's branches.
func (r *Run) Branches() []Branch {
	list, _ := r.Options.Branches.List() // scenarios.Execute has rejected an invalid list
	return list
}

// Position identifies a moment in a run, and the node that is executing at that moment.
type Position struct {
	// Node is the machine whose task runs.
	Node string
	// The time since the start of the safety phase, in which the workloads run under faults. It is 0 before that
	// phase, and stops advancing when the phase ends.
	At time.Duration
}

// Locator gives code outside a run access to the run's current Position.
type Locator struct{ r *Run }

// Locate returns the position, or false if no task of a node is running.
func (l *Locator) Locate() (Position, bool) {
	if l.r == nil || l.r.World == nil {
		return Position{}, false
	}
	p := Position{Node: l.r.World.Sched.CurrentMachine(), At: l.r.safetyLength}
	if p.At == 0 {
		p.At = l.r.sinceSafetyStart()
	}
	return p, l.r.ServerNamed(p.Node) != nil
}
