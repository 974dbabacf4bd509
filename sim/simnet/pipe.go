package simnet

import (
	"bytes"

	"seedlog/clock"
	"seedlog/disk"
	"seedlog/sim/trace"
)

// pipe is one direction of a connection.
type pipe struct {
	l       *link
	to      *end
	buf     []byte  // buf[head:] is unread
	head    int     // the read position in buf
	arrived int     // how many bytes of buf[head:] have been delivered
	pieces  []piece // pieces[first:] are in flight
	first   int
	last    clock.Instant // when the last piece is due
	resends clock.Instant // when the sender retransmits after the link was blocked
	due     bool          // a delivery is scheduled
	waiting bool          // the link is blocked, and this pipe waits in l.held
	stalled bool
	stuck   bool // the current stall has held up data, and has been counted as an effective fault
}

// pieceKind distinguishes data from the ways in which a stream ends.
type pieceKind uint8

const (
	data   pieceKind = iota
	fin              // the sender closed
	rst              // the sender closed without having read everything
	broken           // the network reset the connection
)

type piece struct {
	n    int
	kind pieceKind
	at   clock.Instant
	file disk.File // the file from which the bytes were sent, or nil; see pipe.reread
	off  int64
	// evictions is the file's pageCache.Evictions count when the bytes were read. If the count has changed at
	// delivery, reread keeps the old bytes.
	evictions int
}

// size returns the number of unread bytes, which count against the TCP window.
func (p *pipe) size() int { return len(p.buf) - p.head }

// grow extends p.buf by n bytes and returns the new part.
func (p *pipe) grow(n int) []byte {
	if p.head > 0 && (p.head == len(p.buf) || len(p.buf)+n > cap(p.buf)) {
		p.buf = p.buf[:copy(p.buf, p.buf[p.head:])]
		p.head = 0
	}
	at := len(p.buf)
	for cap(p.buf) < at+n {
		p.buf = append(p.buf[:cap(p.buf)], 0)
	}
	p.buf = p.buf[:at+n]
	return p.buf[at:]
}

// send schedules the delivery of a piece. Its bytes, if any, must already be in buf.
func (p *pipe) send(pc piece) {
	if pc.kind == data && p.l.strikes(Reset, p.l.n.cfg.ResetEvery, p.l.reset) != nil {
		pc.kind = broken
	}
	pc.at = max(p.l.arrival(pc.n), p.last)
	p.last = pc.at
	if (p.first > 32 && p.first*2 > len(p.pieces)) || p.first == len(p.pieces) {
		p.pieces = p.pieces[:copy(p.pieces, p.pieces[p.first:])]
		p.first = 0
	}
	p.pieces = append(p.pieces, pc)
	p.schedule(pc.at)
}

// schedule arranges delivery of the first piece in flight at its due time or at the given instant, whichever
// is later.
func (p *pipe) schedule(at clock.Instant) {
	if p.due || p.waiting || p.first == len(p.pieces) {
		return
	}
	p.due = true
	p.l.n.s.AtCall(max(at, p.pieces[p.first].at), p)
}

// Fire delivers the pieces whose arrival time has come. The scheduler calls it at the time that schedule
// requested.
func (p *pipe) Fire() {
	p.due = false
	for p.first < len(p.pieces) {
		pc := &p.pieces[p.first]
		if pc.at > p.l.n.s.Now() {
			p.schedule(pc.at)
			return
		}
		if p.l.blocked() {
			p.waiting = true
			p.l.held = append(p.l.held, p)
			return
		}
		if p.stalled && pc.kind == data {
			if !p.stuck {
				p.stuck = true
				p.l.n.counts[Stall].Effective++
			}
			return
		}
		pc2 := *pc
		*pc = piece{}
		p.first++
		p.deliver(pc2)
	}
}

func (p *pipe) unstall() {
	if p.stalled {
		p.stalled = false
		p.stuck = false
		p.schedule(p.l.n.s.Now())
	}
}

func (p *pipe) deliver(pc piece) {
	n := p.l.n
	e := p.to
	n.log.Add(trace.NetDeliver, e.id, uint64(pc.kind)<<32|uint64(pc.n), uint64(n.s.Now()))
	switch {
	case pc.kind == broken:
		n.count(Reset, !e.shutDown || !e.peer.shutDown)
		e.reset()
		e.peer.reset()
	case e.vanished && !e.ifc.m.up:
		// The receiver is gone and acknowledges nothing. Keep-alive will end the connection.
	case e.shutDown || e.broken:
		p.drop(pc.n)
		if pc.kind == data {
			e.sendReset()
		}
	case pc.kind == fin:
		e.eof = true
		e.wake()
	case pc.kind == rst:
		e.reset()
	default:
		p.reread(pc)
		p.arrived += pc.n
		if e.peer.shutDown {
			n.count(Stale, true)
		}
		e.wake()
	}
}

// pageCache is implemented by simulated files. Peek copies the file's current bytes to p without waiting, and
// returns their number.
type pageCache interface {
	Peek(p []byte, off int64) int
	// Evictions counts evictions from the page cache. A socket keeps the old bytes of an evicted page.
	Evictions() int
}

// evictions is how many pages of a file the cache has dropped so far.
func evictions(f disk.File) int {
	if cache, ok := f.(pageCache); ok {
		return cache.Evictions()
	}
	return 0
}

// reread sometimes replaces the bytes of a piece that was sent from a file with the file's current bytes. That
// imitates sendfile, where the socket refers to cached pages that may change before delivery. Bytes keep their
// old values if they were truncated, or if their page was evicted after a failed sync.
func (p *pipe) reread(pc piece) {
	n := p.l.n
	cache, ok := pc.file.(pageCache)
	if !ok || !p.l.rebind.hit(n.cfg.RebindEvery, p.l.loss) || cache.Evictions() != pc.evictions {
		return
	}
	at := p.head + p.arrived
	old := p.buf[at : at+pc.n]
	now := make([]byte, pc.n)
	now = now[:cache.Peek(now, pc.off)]
	n.count(Rebind, !bytes.Equal(now, old[:len(now)]))
	copy(old, now)
	n.log.AddBytes(trace.NetFault, p.to.id, uint64(Rebind), old)
}

// drop discards n bytes that arrived at a closed end.
func (p *pipe) drop(n int) {
	at := p.head + p.arrived
	p.buf = append(p.buf[:at], p.buf[at+n:]...)
}

// read moves delivered bytes into b, and returns their number.
func (p *pipe) read(b []byte) int {
	n := copy(b, p.buf[p.head:p.head+p.arrived])
	p.head += n
	p.arrived -= n
	return n
}

// loseTail keeps a random prefix of the pieces in flight, and drops the rest.
func (p *pipe) loseTail() {
	n := p.l.n
	left := len(p.pieces) - p.first
	keep := 0
	if left > 0 && !p.waiting { // pieces that wait at a blocked link are all lost, because nobody will retransmit them
		keep = n.faults.IntN(left + 1)
	}
	if left > 0 {
		n.count(TailLost, keep < left)
	}
	lost := 0
	for _, pc := range p.pieces[p.first+keep:] {
		lost += pc.n
	}
	clear(p.pieces[p.first+keep:])
	p.pieces = p.pieces[:p.first+keep]
	p.buf = p.buf[:len(p.buf)-lost]
}

// discard drops all pieces in flight. Bytes that were already delivered stay in the buffer.
func (p *pipe) discard() {
	p.pieces = p.pieces[:0]
	p.first = 0
	p.buf = p.buf[:p.head+p.arrived]
}
