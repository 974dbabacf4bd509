package controller

import (
	"time"

	"seedlog/clock"
)

// earlyFencingPause is how long BrokerRefused leaves a broker process alone after ending its session early. If
// the same process is reported again, it was not dead the first time. The pause limits how often a bad network
// link moves leadership.
const earlyFencingPause = 5 * time.Minute

// Refusal is evidence that a broker process has died: the controller's connection to it was closed at Since,
// and its port has refused new connections.
type Refusal struct {
	Broker int32
	Epoch  int64
	Since  clock.Instant
}

// BrokerRefused ends the session of a broker that appears to be dead, so that [State.Expire] fences
// it. A mistake costs only availability: the broker's next heartbeat unfences it.
func (s *State) BrokerRefused(r Refusal, now clock.Instant) {
	x := s.sessions[r.Broker]
	if x == nil || x.epoch != r.Epoch || now < x.trustedUntil {
		return
	}
	if heardSince := x.heard && x.until > r.Since.Add(s.sessionTimeout()); heardSince {
		return
	}
	x.until, x.trustedUntil = min(x.until, now), now.Add(earlyFencingPause)
}
