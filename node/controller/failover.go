package controller

import (
	"time"

	"seedlog/clock"
)

// earlyFencingPause is how long BrokerRefused ignores further Refusals for a broker process after ending that
// process's session early. If the same process seems to die twice, the first time was a false alarm, probably
// due to a bad network link. The pause limits how often such a link moves leadership.
const earlyFencingPause = 5 * time.Minute //fixed: a pure core has no runtime

// Refusal is evidence that a broker process has died: the controller's connection to it was closed at Since,
// and its port has refused new connections.
type Refusal struct {
	Broker int32
	Epoch  int64
	Since  clock.Instant
}

// BrokerRefused ends the session of a broker that appears to be dead, so that [State.Expire] fences it. If the
// broker is in fact alive, only availability suffers: its next heartbeat unfences it.
func (s *State) BrokerRefused(r Refusal, now clock.Instant) { s.sessions.endRefused(r, now) }

// endRefused ends the broker's session, unless the refusal concerns an earlier process or a later heartbeat has disproved it.
func (st *sessionTable) endRefused(r Refusal, now clock.Instant) {
	x := st.byBroker[r.Broker]
	if x == nil || x.epoch != r.Epoch || now < x.trustedUntil {
		return
	}
	if heardSince := x.heard && x.until > r.Since.Add(st.timeout()); heardSince {
		return
	}
	x.until = min(x.until, now)
	diedWithController := !x.heard && !st.afterOutage && isActive(st.image, r.Broker)
	x.inService = x.inService || diedWithController
	x.trustedUntil = now.Add(earlyFencingPause)
}
