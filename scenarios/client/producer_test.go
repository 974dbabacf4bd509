package client

import (
	"testing"
	"time"

	"seedlog/checker/history"
	"seedlog/clock"
)

// After an out-of-order error, the simulated producer looks for the batch in the broker's log, unless the
// broker has restarted or reloaded that log since the batch was last sent. The history marks the rejection as
// Restarted only if the broker has reloaded that particular log.
func TestAnOutOfOrderErrorInspectsTheBrokersLog(t *testing.T) {
	for _, c := range []struct {
		name          string
		before, after func(r *Recorder) // called before and after the batch's last send
		restarted     bool
		held          history.Held
	}{
		{"nothing happened", nil, nil, false, history.Has},
		{"it was started with a copy", nil, func(r *Recorder) { r.Boot("b2"); r.Reload("b2", "t-0") }, true, history.Unseen},
		{"it was started without one", nil, func(r *Recorder) { r.Boot("b2"); r.Reload("b2", "t-1") }, false, history.Unseen},
		{"another one was started", nil, func(r *Recorder) { r.Boot("b1"); r.Reload("b1", "t-0") }, false, history.Has},
		{"it cut the log", nil, func(r *Recorder) { r.Reload("b2", "t-0") }, true, history.Unseen},
		{"it cut another log", nil, func(r *Recorder) { r.Reload("b2", "t-1") }, false, history.Has},
		{"it was started between two sends", func(r *Recorder) { r.Boot("b2"); r.Reload("b2", "t-0") }, nil, true, history.Has},
	} {
		r := NewRecorder()
		log := r.Log("t", [16]byte{1}, 0)
		r.Holds = func(of int, digest uint64, addr string) history.Held {
			if of == log && digest == 7 && addr == "b2" {
				return history.Has
			}
			return history.Hasnt
		}
		p := &Producer{Env: Env{Rec: r}}
		r.Boot("b2")
		r.Reload("b2", "t-0")
		o := &outgoing{to: &target{log: log}, loads: r.Loads(), sends: []int{r.Send(history.Send{Partition: log, Digest: 7, Invoke: 1})}}
		if c.before != nil {
			c.before(r)
		}
		o.last = r.Loads()
		if c.after != nil {
			c.after(r)
		}
		p.recordOutOfOrder(o, "b2")
		h, _, _, _ := r.Take()
		if s := h.Sends[0]; !s.Disowned || s.Restarted != c.restarted || s.Held != c.held {
			t.Errorf("%s: %+v", c.name, s)
		}
	}
}

// A replaced leader may reject a batch as out of order, because it cannot know what its successor
// acknowledged.
func TestAReplacedLeaderMayRejectASequence(t *testing.T) {
	for _, c := range []struct {
		by, leader string
		want       bool
	}{{"b1", "b1", true}, {"b1", "b2", false}, {"b2", "b1", false}, {"", "b1", false}} {
		r := NewRecorder()
		log := r.Log("t", [16]byte{1}, 0)
		r.Leads = func(of int, addr string) bool { return of == log && addr == c.leader }
		p := &Producer{Env: Env{Rec: r}}
		o := &outgoing{to: &target{log: log, ackedBy: c.by}, sends: []int{r.Send(history.Send{Partition: log, Digest: 7, Invoke: 1})}}
		p.recordOutOfOrder(o, "b2")
		h, _, _, _ := r.Take()
		if h.Sends[0].Deposed != c.want {
			t.Errorf("what it follows was acknowledged by %q, and %q leads: %+v", c.by, c.leader, h.Sends[0])
		}
	}
}

// If Recorder.Unwatched is set, the start of any broker counts as a reload of every log on every broker,
// because a new leader can make followers truncate.
func TestUnwatchedStartsCountAsReloads(t *testing.T) {
	r := NewRecorder()
	r.Unwatched = true
	log := r.Log("t", [16]byte{1}, 0)
	r.Boot("b1")
	since := r.Loads()
	if r.Loaded(log, "b2", since) {
		t.Error("loaded, and nothing was started")
	}
	r.Boot("b1")
	if !r.Loaded(log, "b2", since) {
		t.Error("a broker was started, and another one has loaded nothing")
	}
}

// Kafka accepts any sequence from a producer that it does not know, because that producer may have expired.
func TestABatchMayBeOvertakenOnlyOnceItsProducerCanHaveExpired(t *testing.T) {
	for pause, violates := range map[time.Duration]bool{999 * time.Millisecond: true, time.Second: false} { //order: each by itself
		r := NewRecorder()
		r.MayExpireIn = func(idle time.Duration) bool { return idle >= time.Second }
		to := &target{log: r.Log("t", [16]byte{1}, 0)}
		first := &outgoing{to: to, sends: []int{r.Send(history.Send{Partition: to.log, Digest: 7, Invoke: 1})}}
		second := &outgoing{to: to}
		to.queue = []*outgoing{first, second}

		to.noteOvertaken(second, clock.Instant(0).Add(pause))
		to.noteOvertaken(second, clock.Instant(0).Add(time.Hour)) // only the first acknowledgement counts
		(&Producer{Env: Env{Rec: r}}).recordOutOfOrder(first, "b1")
		if h, _, _, _ := r.Take(); h.Sends[0].Disowned != violates {
			t.Errorf("after %v, the rejection is judged: %t, want %t", pause, h.Sends[0].Disowned, violates)
		}
	}
}
