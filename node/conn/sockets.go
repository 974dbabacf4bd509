package conn

import (
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

const (
	// tunedSocketBytes is roughly the memory of a busy socket whose buffers the kernel sizes.
	tunedSocketBytes = 8 << 20
	// fixedBufferBytes is the buffer size of other busy sockets. Linux doubles the value, which gives the size that a
	// receive buffer starts with. A smaller buffer would drop packets that the TCP handshake has already allowed,
	// and the client would pause for seconds before it sends them again.
	fixedBufferBytes = 64 << 10
	// trafficStepBytes is how many bytes a connection moves between two decisions about its buffers. The kernel
	// hardly enlarges the buffers for so few.
	trafficStepBytes = 32 << 10
	// backlogRecheck is how long a socket counts as full after it was found so. It bounds the system calls.
	backlogRecheck = 100 * time.Millisecond
)

// socketPool bounds the memory of a listener's socket buffers. A cgroup may charge them to the process, and they
// fill up whenever requests wait for memory or clients read slowly. The pool has a number of places, and only a
// socket with a place may have large buffers:
//
//	             a place is free
//	quiet ──────────────────────────► tuned
//	  │                               │   ▲
//	  │ all are taken       displaced │   │ a place is free, or it displaces another socket
//	  │                               ▼   │
//	  └─────────────────────────────► fixed
//
// The kernel enlarges buffers only for traffic, so a quiet socket needs neither a place nor a limit. The sockets of
// other nodes are exempt, because the size of the cluster bounds their number.
type socketPool struct {
	places int
	step   int64
	small  net.Buffers // the buffers of a fixed socket; 0 where Config.Buffers has a size, which always stays

	mu    task.Mutex
	tuned []*socket
}

type socketState uint8

const (
	socketQuiet socketState = iota
	socketTuned
	socketFixed
	socketExempt // belongs to another node, or is closed
)

// socket is a connection as the socketPool sees it.
type socket struct {
	tuner     net.BufferTuner
	uncounted task.Int64 // the bytes moved since the last decision
	ofNode    bool       // only the reading task uses it

	// socketPool.mu guards these fields.
	state     socketState
	roundTrip time.Duration
	recent    int64 // the bytes moved, halved at the start of each second
	second    int64 // the second for which recent is valid
	fullUntil clock.Instant
}

// newSocketPool returns nil if the listener's socket buffers need no limit.
func newSocketPool(rt task.Runtime, cfg *Config) *socketPool {
	var small net.Buffers
	if cfg.Buffers.Send == 0 {
		small.Send = fixedBufferBytes
	}
	if cfg.Buffers.Receive == 0 {
		small.Receive = fixedBufferBytes
	}
	if cfg.SocketBytes == 0 || small == (net.Buffers{}) {
		return nil
	}

	p := &socketPool{
		places: task.Knob(rt, "conn.tunedSockets", 1, max(int(cfg.SocketBytes/tunedSocketBytes), 1)),
		step:   task.Knob[int64](rt, "conn.trafficStepBytes", 1, trafficStepBytes),
		small:  small,
	}
	p.mu.Init(rt, "conn.socketPool")
	return p
}

// track returns the socket of a connection that was just accepted, or nil if its buffers need no limit.
func (p *socketPool) track(nc net.Conn) *socket {
	if tuner, ok := nc.(net.BufferTuner); ok && p != nil {
		return &socket{tuner: tuner}
	}
	return nil
}

// noteRequest is like noteTraffic, for a request of the given origin.
func (p *socketPool) noteRequest(t *task.T, s *socket, origin Origin, bytes int) {
	if s != nil && origin == FromNode && !s.ofNode {
		s.ofNode = true
		p.exempt(s)
	}
	p.noteTraffic(t, s, bytes)
}

// noteTraffic must be called before bytes are read from s or written to it, so that a limit applies to them too.
func (p *socketPool) noteTraffic(t *task.T, s *socket, bytes int) {
	if s == nil || s.uncounted.Add(int64(bytes)) < p.step {
		return
	}

	now := t.Now()
	p.mu.Lock()
	defer p.mu.Unlock()

	moved := s.uncounted.Load()
	s.uncounted.Add(-moved)
	s.age(now)
	s.recent += moved

	if s.state == socketQuiet {
		s.roundTrip = s.tuner.RoundTrip()
	}
	if s.state == socketQuiet || s.state == socketFixed {
		p.seekPlace(s, now)
	}
}

// seekPlace gives s a place if it can, and otherwise small buffers.
func (p *socketPool) seekPlace(s *socket, now clock.Instant) {
	if len(p.tuned) >= p.places {
		loser := p.displaceable(s, now)
		if loser == nil {
			p.change(s, socketFixed)
			return
		}
		p.change(loser, socketFixed)
	}
	p.change(s, socketTuned)
}

// displaceable returns the tuned socket that should give its place to s, or nil. Shrinking a buffer can drop packets,
// so a place moves only if small buffers may be slowing s, and if s needs it twice as much as the other socket.
func (p *socketPool) displaceable(s *socket, now clock.Instant) *socket {
	wanted := s.bytesPerRoundTrip(now)
	if wanted < p.step/2 {
		return nil
	}

	for {
		var least *socket
		for _, other := range p.tuned {
			candidate := now >= other.fullUntil && 2*other.bytesPerRoundTrip(now) < wanted
			if candidate && (least == nil || other.bytesPerRoundTrip(now) < least.bytesPerRoundTrip(now)) {
				least = other
			}
		}

		// A smaller buffer does not free the bytes that are in it. If stalled sockets lost their places, each
		// successor could fill up in turn, and the memory would have no bound.
		if least == nil || least.tuner.QueuedBytes() <= fixedBufferBytes {
			return least
		}
		least.fullUntil = now.Add(backlogRecheck)
	}
}

// exempt frees s from the limit for good, and frees its place.
func (p *socketPool) exempt(s *socket) {
	if s == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.change(s, socketExempt)
}

// change moves s to another state, and sizes its buffers for that.
func (p *socketPool) change(s *socket, next socketState) {
	if s.state == next {
		return
	}

	switch s.state {
	case socketTuned:
		p.tuned = slices.DeleteFunc(p.tuned, func(other *socket) bool { return other == s })
	case socketFixed:
		s.tuner.ResetBuffers(p.small)
	}

	switch next {
	case socketTuned:
		p.tuned = append(p.tuned, s)
	case socketFixed:
		s.tuner.SetBuffers(p.small)
	}
	s.state = next
}

func (s *socket) age(now clock.Instant) {
	if second := int64(now) / int64(time.Second); second > s.second {
		s.recent >>= second - s.second
		s.second = second
	}
}

// bytesPerRoundTrip estimates the buffer that s uses. The rate alone would not do, because a nearby client is fast
// with small buffers, whereas a distant one cannot show its rate until it has large ones.
func (s *socket) bytesPerRoundTrip(now clock.Instant) int64 {
	s.age(now)
	return s.recent * s.roundTrip.Microseconds() / time.Second.Microseconds()
}
