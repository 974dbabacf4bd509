package testcluster

import (
	"sync/atomic"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// quorumTask is the name of the task that runs the election timer.
const quorumTask = "quorum"

// headStartRuntime lets a new cluster skip the second or two before its first quorum election. When the task
// named quorumTask would wait, the runtime moves the node's monotonic clock ahead instead, until the head
// start is used up. The configured timeouts stay the same, so later failovers take as long as in production.
type headStartRuntime struct {
	task.Runtime
	ahead atomic.Int64  // how far the clock has been moved ahead, in nanoseconds
	left  time.Duration // the remaining head start; only the quorum's task uses it
}

func (r *headStartRuntime) Now() clock.Instant {
	return r.Runtime.Now().Add(time.Duration(r.ahead.Load()))
}

func (r *headStartRuntime) Park(t *task.T, until clock.Instant) task.Reason {
	if until == clock.Never {
		return r.Runtime.Park(t, until)
	}
	if t.Name() == quorumTask && r.left > 0 {
		wait := max(until, 0).Sub(r.Now())
		r.left -= max(wait, 0)
		if wait > 0 && r.left >= 0 {
			r.ahead.Add(int64(wait))
		}
	}
	return r.Runtime.Park(t, until.Add(-time.Duration(r.ahead.Load())))
}
