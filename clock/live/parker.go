package live

import (
	"sync/atomic"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// parker is the runtime's state for one task.
//
// Most waits end long before their deadline, and setting a timer can cost a system call. So the timer keeps running
// after a wait, and serves the next one unless that must end earlier.
type parker struct {
	woken  atomic.Bool   // a wake-up is pending
	signal chan struct{} // makes the parked task look at woken and at the time; its capacity is one

	// Only the task uses these fields.
	timer   *time.Timer
	firesAt clock.Instant
}

func (p *parker) park(rt *Runtime, until clock.Instant) task.Reason {
	for !p.woken.Swap(false) {
		if until != clock.Never {
			now := rt.Now()
			if now >= until {
				return task.TimedOut
			}
			if p.firesAt <= now || p.firesAt > until {
				p.setTimer(until, now)
			}
		}
		<-p.signal
	}
	return task.Woken
}

func (p *parker) setTimer(at, now clock.Instant) {
	if p.firesAt = at; p.timer == nil {
		p.timer = time.AfterFunc(at.Sub(now), p.notify)
	} else {
		p.timer.Reset(at.Sub(now))
	}
}

func (p *parker) stopTimer() {
	if p.timer != nil {
		p.timer.Stop()
	}
}

func (p *parker) wake() {
	p.woken.Store(true)
	p.notify()
}

func (p *parker) notify() {
	select {
	case p.signal <- struct{}{}:
	default:
	}
}
