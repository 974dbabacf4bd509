package tcp

import (
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
)

// preempted is a runtime that sleeps before each read of the clock, as if the task had been preempted there.
type preempted struct{ *live.Runtime }

func (r preempted) Now() clock.Instant {
	time.Sleep(5 * time.Millisecond)
	return r.Runtime.Now()
}

// The function `deadline` reads the task's clock and then time.Now, and may be preempted around those reads.
// Its result must never be early, because a reader that gets a premature timeout closes the connection.
func TestDeadlineIsNotEarlyAfterPreemption(t *testing.T) {
	rt := live.New(live.Options{})
	earliest := time.Now().Add(time.Second)
	until := rt.Now().Add(time.Second)
	got := make(chan time.Time)
	task.NewGroup(preempted{rt}, "test").Go("reader", func(t *task.T) { got <- deadline(t, until) })
	if at := <-got; at.Before(earliest) {
		t.Errorf("the deadline is %v early", earliest.Sub(at))
	}
}
