package watchdog

import (
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/node/partition"
)

var others = []partition.Member{{ID: 2, BrokerEpoch: 20}, {ID: 3, BrokerEpoch: 30}}

func newView() *view { return &view{sessionTicks: 18, usefulBytes: 1000, links: map[int32]*peerPath{}} }

// pass advances the view by the given number of ticks. If controller is true, the controller accepts a
// heartbeat at each tick. The outcomes are the results of probing brokers 2 and 3.
func (v *view) pass(ticks int, controller bool, outcomes ...outcome) Status {
	for range ticks {
		if controller {
			v.controllerAnswered()
		}
		v.tick(others, true)
		for i, p := range others {
			if v.needsProbe(p.ID) {
				v.began(p.ID)
				v.ended(p.ID, outcomes[i])
			}
		}
	}
	return v.status()
}

func TestIsolation(t *testing.T) {
	for _, c := range []struct {
		name     string
		outcomes []outcome
		want     bool
	}{
		{"nobody answers", []outcome{failed, failed}, true},
		{"one is down and the other cut off", []outcome{refused, failed}, true},
		{"the others know that it is fenced", []outcome{answeredFenced, answered}, true},
		{"only the quorum is down", []outcome{answered, answered}, false},
		{"one broker is left", []outcome{failed, answered}, false},
		{"all other processes are down", []outcome{refused, refused}, false},
	} {
		v := newView()
		if v.pass(v.sessionTicks, false, c.outcomes...).Isolated {
			t.Errorf("%s: isolated within the session", c.name)
		}
		if s := v.pass(3, false, c.outcomes...); s.Isolated != c.want || s.SelfFenced != c.want {
			t.Errorf("%s: %+v", c.name, s)
		}
		if s := v.pass(1, true, answered, answered); s.Any() || s.SelfFenced {
			t.Errorf("%s: after the outage: %+v", c.name, s)
		}
	}
}

func TestASlowFetchIsNoBrokenLink(t *testing.T) {
	v := newView()
	v.began(2)
	if s := v.pass(100, true, answered, answered); s.Any() {
		t.Errorf("while probes succeed: %+v", s)
	}
	if s := v.pass(timeoutTicks+1, true, failed, failed); len(s.Unreachable) != 1 || s.Unreachable[0] != others[0] || s.SelfFenced {
		t.Errorf("once they fail: %+v", s)
	}
	v.ended(2, failed)
	if s := v.pass(100, true, failed, failed); len(s.Unreachable) != 1 {
		t.Errorf("after the last fetch: %+v", s)
	}
	if s := v.pass(1, true, answered, answered); s.Any() || v.needsProbe(2) {
		t.Errorf("after a probe has succeeded: %+v", s)
	}
}

func TestAResponseThatArrivesOutweighsFailedProbes(t *testing.T) {
	v := newView()
	v.began(2)
	for range 5 {
		if s := v.pass(timeoutTicks, true, failed, answered); s.Any() {
			t.Fatalf("while the response arrives: %+v", s)
		}
		v.heard(2, 1000)
	}
	if s := v.pass(timeoutTicks+1, true, failed, answered); len(s.Unreachable) != 1 {
		t.Errorf("after the response has stopped: %+v", s)
	}
}

func TestAResponseThatTricklesServesNobody(t *testing.T) {
	for probes, patience := range map[outcome]int{failed: timeoutTicks, answered: trickleTicks} {
		v := newView()
		v.tick(others, true)
		v.began(2)
		v.responseBegan(2)
		for tick := 1; tick <= 2*trickleTicks; tick++ {
			v.heard(2, 10)
			v.began(2) // a small response passes on another connection
			v.fetchEnded(2, false, answered)
			if s := v.pass(1, true, probes, answered); s.Any() != (tick > patience) {
				t.Fatalf("probes end with %d: after %d ticks, the status is %+v", probes, tick, s)
			}
		}

		v.fetchEnded(2, true, answered)
		v.began(2) // the next response needs two reads, but is fast
		v.responseBegan(2)
		v.fetchEnded(2, true, answered)
		if s := v.pass(1, true, probes, answered); s.Any() {
			t.Errorf("after a fast response: %+v", s)
		}
	}
}

func TestAReportLastsWhileResponsesTrickle(t *testing.T) {
	ends := map[string]func(v *view){
		"useful progress":             func(v *view) { v.heard(2, 1000) },
		"a probe after the responses": func(v *view) { v.fetchEnded(2, true, answered) },
	}
	for name, end := range ends {
		v := newView()
		v.tick(others, true)
		v.began(2)
		v.responseBegan(2)
		v.pass(timeoutTicks+1, true, failed, answered)
		for range 3 {
			v.heard(2, 10)
			v.fetchEnded(2, true, answered)
			v.began(2)
			v.responseBegan(2)
			if s := v.pass(timeoutTicks, true, answered, answered); len(s.Unreachable) != 1 {
				t.Fatalf("after a slow response, and answers to probes: %+v", s)
			}
		}

		end(v)
		if s := v.pass(1, true, answered, answered); s.Any() || v.needsProbe(2) {
			t.Errorf("after %s: %+v", name, s)
		}
	}
}

func TestATickMayBeLongerThanHalfASession(t *testing.T) {
	v := newView()
	v.sessionTicks = sessionTicks(9*time.Second, 6*time.Second)
	v.pass(3, true, answered, answered)
	if v.needsProbe(2) {
		t.Error("it probes although the controller answers")
	}
	v.began(2)
	if s := v.pass(timeoutTicks+1, true, failed, answered); len(s.Unreachable) != 1 {
		t.Errorf("broker 2 does not answer: %+v", s)
	}
}

func TestHeartbeatsMayBeRarerThanHalfASession(t *testing.T) {
	const tick = 500 * time.Millisecond
	v := newView()
	v.sessionTicks, v.heartbeatTicks = sessionTicks(5*time.Second, tick), heartbeatTicks(3*time.Second, tick)
	var s Status
	for range 3 {
		v.controllerAnswered()
		v.began(2)
		s = v.pass(6, false, failed, answered)
	}
	if len(s.Unreachable) != 1 || s.Unreachable[0].ID != 2 {
		t.Errorf("broker 2 has not answered for 9 s, and the status is %+v", s)
	}
}

func TestOnlyOneLongCallIsAStall(t *testing.T) {
	v, calls := newView(), new(DiskCalls)
	pass := func(ticks int) Status {
		for range ticks {
			v.controllerAnswered()
			v.tick(others, calls.advance())
		}
		return v.status()
	}
	call := calls.Begin(new(task.T))
	for range 20 { // each call begins before the previous one ends: the disk is never idle, but no call hangs
		next := calls.Begin(new(task.T))
		if s := pass(timeoutTicks / 2); s.Any() {
			t.Fatalf("overlapping calls: %+v", s)
		}
		call.End()
		call = next
	}
	if s := pass(timeoutTicks + 1); !s.DiskStalled || !s.SelfFenced {
		t.Errorf("a call that hangs: %+v", s)
	}
	call.End()
	if s := pass(1); !s.DiskStalled || s.SelfFenced {
		t.Errorf("right after it: %+v", s)
	}
	if s := pass(timeoutTicks); s.Any() {
		t.Errorf("later: %+v", s)
	}
}
