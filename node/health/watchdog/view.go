package watchdog

import (
	"slices"

	"seedlog/node/partition"
)

// Times are counted in ticks of the watchdog's loop. No ticks occur while this process is paused, so a pause
// does not make a peer look silent.
const (
	// timeoutTicks is the number of ticks in partial.failure.timeout.ms.
	timeoutTicks = 10
	// suspectTicks is how long a broker may leave a request unanswered before it is probed.
	suspectTicks = timeoutTicks / 2
	// trickleTicks is how long a response may arrive without useful progress, although the broker answers probes. With
	// the defaults that is half of replica.lag.time.max.ms, so the follower is still in the ISR and can take over.
	trickleTicks = 3 * timeoutTicks
)

// Status is what a broker knows of its partial failures: faults that leave it running, such as a stalled disk
// or an unreachable peer.
type Status struct {
	partition.Impairment
	// SelfFenced says that clients should use other brokers, because this one is isolated or its disk hangs.
	SelfFenced bool
}

func (s Status) equal(o Status) bool {
	return s.Isolated == o.Isolated && s.DiskStalled == o.DiskStalled && s.SelfFenced == o.SelfFenced && slices.Equal(s.Unreachable, o.Unreachable)
}

// outcome is how a request to another broker ended.
type outcome uint8

const (
	answered outcome = iota
	// answeredFenced is a response from a peer with newer metadata, in which this broker is fenced.
	answeredFenced
	// refused means that the port is closed: the network works, and the process is down.
	refused
	failed
)

// peerPath is the state of the network path to another broker.
type peerPath struct {
	epoch   int64 // the other broker's epoch
	waiting int   // requests in progress
	last    outcome
	silent  int // ticks for which a response has been outstanding, without useful progress or a response to a probe

	// These fields describe the fetch responses that have begun to arrive, on all connections.
	arrived   int64 // bytes since the last useful progress
	receiving int   // the number of those responses
	trickling int   // ticks since the last useful progress

	// held keeps a report that began while a response was trickling. A nearly dead link still delivers a batch or a probe's answer
	// every few seconds. If that ended the report, it would rarely last until the controller acts.
	held bool
}

func (l *peerPath) progressed() {
	l.silent = 0
	l.arrived = 0
	l.trickling = 0
	l.held = false
}

// view computes a Status from the observed progress of heartbeats, disk calls and requests to other brokers.
// It does no I/O.
type view struct {
	sessionTicks     int   // broker.session.timeout.ms, in ticks
	heartbeatTicks   int   // the longest expected gap between two heartbeat responses
	usefulBytes      int64 // how much of a response counts as useful progress
	controllerSilent int
	fenced           bool // a peer has reported this broker as fenced since the controller's last response

	diskBusy int // ticks for which a disk call has been running without returning
	diskHold int // remaining ticks for which a disk stall is reported, even if it has ended

	links map[int32]*peerPath
	peers []partition.Member // the other unfenced brokers
}

func (v *view) link(broker int32) *peerPath {
	if v.links[broker] == nil {
		v.links[broker] = &peerPath{epoch: -1}
	}
	return v.links[broker]
}

func (v *view) began(broker int32) { v.link(broker).waiting++ }

// heard records a part of a fetch response. A few bytes prove nothing, because a link that only trickles serves nobody.
func (v *view) heard(broker int32, bytes int64) {
	l := v.link(broker)
	l.arrived += bytes
	if l.arrived >= v.usefulBytes {
		l.progressed()
	}
}

// responseBegan records that the first part of a fetch response has arrived.
func (v *view) responseBegan(broker int32) { v.link(broker).receiving++ }

// fetchEnded is like ended, for any request but a probe. began says whether responseBegan was called for it.
//
// The small responses of one connection must not hide that a large one trickles on another. So while any response is still
// arriving, only its progress and the probes count.
func (v *view) fetchEnded(broker int32, began bool, o outcome) {
	l := v.link(broker)
	if began {
		l.receiving--
	}
	if l.receiving > 0 {
		l.waiting--
		return
	}

	v.ended(broker, o) // first, because it must see whether this response has trickled
	l.arrived = 0
	l.trickling = 0
}

func (v *view) ended(broker int32, o outcome) {
	l := v.link(broker)
	l.waiting--
	l.last = o
	if o < refused {
		l.silent = 0
		l.held = l.held && l.trickling > 0
	}
	v.fenced = v.fenced || o == answeredFenced
}

// controllerAnswered records that the controller accepted a heartbeat. If the controller had been unreachable,
// the links to other brokers may be recovering too. So each peerPath.silent is capped, which gives those brokers
// time to respond before they are reported as unreachable.
func (v *view) controllerAnswered() {
	if v.missesController() {
		for _, p := range v.peers {
			l := v.link(p.ID)
			l.silent = min(l.silent, suspectTicks)
			l.trickling = 0
			l.held = false
		}
	}
	v.controllerSilent = 0
	v.fenced = false
}

func (v *view) missesController() bool {
	return v.controllerSilent > max(v.sessionTicks/2, v.heartbeatTicks)
}

// tick advances the view by one tick.
func (v *view) tick(peers []partition.Member, diskProgress bool) {
	v.controllerSilent++
	v.diskBusy++
	if diskProgress {
		v.diskBusy = 0
	}
	v.diskHold = max(v.diskHold-1, 0)
	if v.diskBusy >= timeoutTicks {
		v.diskHold = timeoutTicks
	}
	for _, p := range v.peers {
		if !slices.Contains(peers, p) {
			v.link(p.ID).epoch = -1
		}
	}
	v.peers = peers
	for _, p := range peers {
		l := v.link(p.ID)
		if l.epoch != p.BrokerEpoch {
			*l = peerPath{epoch: p.BrokerEpoch, waiting: l.waiting, receiving: l.receiving}
		}
		if l.waiting > 0 || l.last >= refused {
			l.silent++
		}
		if l.receiving > 0 {
			l.trickling++
			l.held = l.held || l.silent > timeoutTicks
		}
	}
}

// needsProbe reports whether to probe a broker on a separate connection. A probe distinguishes a broken link
// from a slow fetch, and detects the recovery of a link that no fetcher uses any more.
func (v *view) needsProbe(broker int32) bool {
	l := v.link(broker)
	return l.epoch >= 0 && (l.silent >= suspectTicks || l.held || v.missesController())
}

func (v *view) status() (s Status) {
	unanswered := false
	allFail := true
	for _, p := range v.peers {
		l := v.link(p.ID)
		fails := l.silent > timeoutTicks || l.trickling > trickleTicks
		if fails || l.held {
			s.Unreachable = append(s.Unreachable, p)
		}
		unanswered = unanswered || l.last != refused
		allFail = allFail && fails
	}
	alone := unanswered && allFail
	s.Isolated = v.controllerSilent > v.sessionTicks && (alone || v.fenced)
	s.DiskStalled = v.diskHold > 0
	s.SelfFenced = s.Isolated || (v.diskBusy >= timeoutTicks && len(v.peers) > 0)
	if v.missesController() { // the list of unreachable peers could reach the controller only after the network heals, when it is stale
		s.Unreachable = nil
	}
	return s
}
