package quorum

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// Outage is what a node knows about outages of the quorum when it becomes the leader. A broker may have stopped during an
// outage without handing its partitions over, so the controller must not take its closed port for a crash.
type Outage int8

const (
	// NoOutage means that a leader has just answered, and that its controller had accounted for all brokers.
	NoOutage Outage = iota
	// UnsettledOutage means that a leader has just answered, but that its controller had not yet dealt with an earlier outage.
	UnsettledOutage
	// InOutage means that no leader has answered for Config.OutageTime, or since this node started.
	InOutage
)

// outageTracker passes the knowledge of an outage from each leader to its followers, with tagged.UnsettledOutage in the Fetch
// responses. The next leader needs it from there, because it may have started after the outage.
type outageTracker struct {
	outageTime time.Duration

	mu *task.Mutex // guards the fields below
	// ledAt is when this node sent the last Fetch that a leader has answered, if wasLed is set. The response's own time
	// would hide a pause of this process during the request. unsettled is the flag of that response.
	ledAt             clock.Instant
	wasLed, unsettled bool
	// settled is the latest report of this node's own controller.
	settled Settlement
}

// Settlement is a controller's report that it has dealt with every outage.
type Settlement struct {
	Epoch int32
	// Below is the offset below which the records must be committed for the report to hold, or math.MaxInt64 if an outage is unsettled.
	Below int64
	// At is when the controller last worked. The report lapses after Config.OutageTime, because a controller that hangs is an outage too.
	At clock.Instant
}

// noteLed records that a leader has answered a Fetch that was sent at the given time.
func (o *outageTracker) noteLed(sent clock.Instant, unsettled bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ledAt = sent
	o.wasLed = true
	o.unsettled = unsettled
}

// known implements Host.Outage.
func (o *outageTracker) known(now clock.Instant) Outage {
	o.mu.Lock()
	defer o.mu.Unlock()
	switch {
	case !o.wasLed || now.Sub(o.ledAt) > o.outageTime:
		return InOutage
	case o.unsettled:
		return UnsettledOutage
	}
	return NoOutage
}

// settle implements Host.SettleOutage.
func (o *outageTracker) settle(s Settlement) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.settled = s
}

// isUnsettled returns the flag for a Fetch response of this leader. Each term begins unsettled, because followers get
// responses before the controller is active. No leader has the epoch 0.
func (o *outageTracker) isUnsettled(now clock.Instant, epoch int32, highWatermark int64) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return epoch != o.settled.Epoch || highWatermark < o.settled.Below || now.Sub(o.settled.At) >= o.outageTime
}
