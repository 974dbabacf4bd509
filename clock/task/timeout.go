package task

import (
	"time"

	"seedlog/clock"
)

// Timeout is a duration that no setting controls, such as the limit of a request or the pause between two warnings.
// A simulated run lasts only seconds, so some seeds shorten all Timeouts to let them expire. A Timeout that is
// longer than another in production is longer in every run.
type Timeout time.Duration

// timeoutUnit is the Timeout whose length a seed chooses. The lengths of the others follow from it.
const timeoutUnit = 5 * time.Second

// In returns the length of the Timeout in a runtime. In production, that is the declared length.
func (d Timeout) In(rt Runtime) time.Duration {
	unit := Knob(rt, "timeout-unit", 400*time.Millisecond, timeoutUnit)
	if unit == timeoutUnit {
		return time.Duration(d)
	}
	return shorten(time.Duration(d), unit)
}

// shorten maps timeoutUnit to unit, and adds one more unit for each doubling, so that even hours shrink to seconds.
// For example, if unit is 1 s, then 5 s becomes 1 s, 10 s becomes 2 s and an hour becomes 10.4 s.
func shorten(d, unit time.Duration) time.Duration {
	var short time.Duration
	for ; d >= 2*timeoutUnit; d /= 2 {
		short += unit
	}
	return short + d/time.Millisecond*unit/(timeoutUnit/time.Millisecond)
}

// Deadline returns the instant at which the Timeout expires, if it starts now.
func (t *T) Deadline(d Timeout) clock.Instant { return t.Now().Add(d.In(t.rt)) }
