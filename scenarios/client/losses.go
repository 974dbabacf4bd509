package client

import (
	"math"
	"slices"

	"seedlog/checker"
	"seedlog/checker/history"
)

// Now returns the number of the latest recorded event. These numbers serve as the logical clock of the
// clients' history.
func (r *Recorder) Now() history.Stamp {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.stamp
}

// LossesOfGroup returns the permitted data losses of the __consumer_offsets partition that stores a group. If
// r.GroupLosses is nil, it assumes that each power loss may have removed anything that was not synced.
func (r *Recorder) LossesOfGroup(group string) checker.Losses {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lossesOfGroup(group)
}

func (r *Recorder) lossesOfGroup(group string) checker.Losses {
	switch {
	case r.GroupLosses != nil:
		return r.GroupLosses(group)
	case r.powerLosses > 0 && !r.OffsetsSynced:
		return checker.Losses{{Last: math.MaxInt64 / 2}}
	}
	return nil
}

// excusable is a violation that does not count if it is explained by a fault that was allowed to lose data.
// That is decided only at the end of the run, because a client may notice a loss before the loss is recorded.
// The function in the field "excused" makes the decision, and is called with the recorder locked.
type excusable struct {
	violation checker.Violation
	check     checker.Check
	exemption checker.Exemption
	excused   func() bool
}

func (r *Recorder) failUnless(e excusable, invariant, where, format string, args ...any) {
	var v checker.Verdict
	v.Failf(invariant, where, format, args...)
	e.violation = v.Violations[0]
	r.mu.Lock()
	defer r.mu.Unlock()
	r.excusable = append(r.excusable, e)
}

// Unless reports a violation of the invariant, unless a permitted data loss explains it. That is the case if,
// by the end of the run, such a loss has truncated the given log to an offset less than the argument `below`
// (see history.Cut).
func (r *Recorder) Unless(log int, below int64, invariant, format string, args ...any) {
	r.unlessLost(log, func(c history.Cut) bool { return c.Offset < below }, invariant, format, args...)
}

func (r *Recorder) unlessLost(log int, excuses func(history.Cut) bool, invariant, format string, args ...any) {
	excused := func() bool {
		return slices.ContainsFunc(r.h.Cuts, func(c history.Cut) bool { return c.Partition == log && excuses(c) })
	}
	r.mu.Lock()
	name := r.Name(log)
	r.mu.Unlock()
	r.failUnless(excusable{check: checker.Polls, exemption: checker.LostRecords, excused: excused}, invariant, name, format, args...)
}

// unlessGroupLost reports a violation, unless it turns out that the group's __consumer_offsets partition lost
// records between the stamp "since" and this call.
func (r *Recorder) unlessGroupLost(group string, since history.Stamp, invariant, format string, args ...any) {
	now := r.Stamp()
	excused := func() bool { return r.lossesOfGroup(group).Between(int64(since), int64(now)) }
	r.failUnless(excusable{check: checker.Generations, exemption: checker.LossWindow, excused: excused}, invariant, group, format, args...)
}
