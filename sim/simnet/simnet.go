// Package simnet is the network of a simulated world.
//
// It models addresses, links between machines, and connections. A connection is two pipes. A pipe is a queue
// of bytes, with a mark up to which they have arrived:
//
//	        window: a writer waits while the queue is this long
//	|<------------------------------------------------------->|
//	| arrived, not read | piece, due at | piece, due at | FIN |
//	^ Read              ^ delivery                            ^ Write
//
// A write is copied in pieces, as the window permits. Each piece arrives at a random time, but in order. The
// writing task reads a file range from the simulated disk only when the window has room for it, so overwrites
// and truncations during the wait affect what is sent. A piece may also be reread at delivery
// (Config.RebindEvery), because a real sendfile only refers to cached pages.
//
// When a process is killed, its connections are closed in an orderly way. A machine that loses power notifies
// no peer, and loses some of the bytes in flight. Its peers stay half-open until they write to the restarted
// machine, or until keep-alive times out.
//
// Each link has its own random stream for each kind of draw, and all draws are traced. Each fault counts how
// often it fired and how often it had an effect.
//
// The package does not import the node. As package net specifies, stopping a task.Group does not wake a task
// that waits in Read.
package simnet

import (
	"fmt"
	"math/rand/v2"
	stdnet "net"
	"strconv"
	"time"

	"seedlog/clock"
	"seedlog/sim/sched"
	"seedlog/sim/trace"
)

// Net is the network of one simulation. It needs no lock, because the simulator runs only one task at a time.
type Net struct {
	s        *sched.Scheduler
	log      *trace.Log
	cfg      Config
	machines map[string]*machine
	links    map[[2]string]*link
	linkList []*link // the values of links, in the order of their first use
	open     []*end  // the dialling ends of connections that may still be open, oldest first
	pruneAt  int     // prune runs when len(open) reaches this value
	filtered []filter
	stale    map[[2]string]string // by machine and host name, the machine to which the name leads instead
	lastConn uint64
	faults   *rand.Rand // picks the connection that a fault hits
	counts   [numFaults]Count
	permit   func(f Fault, from, to string) bool
	tap      func(Write) Fate
	watch    func(Write)
}

// New returns a simulated network that runs on the scheduler s.
func New(s *sched.Scheduler, cfg Config) *Net {
	return &Net{
		s: s, log: s.Log(), cfg: cfg,
		machines: map[string]*machine{}, links: map[[2]string]*link{},
		faults: s.Timed("net/faults"),
	}
}

// SetConfig replaces the configuration.
func (n *Net) SetConfig(cfg Config) { n.cfg = cfg }

// Config returns the current configuration.
func (n *Net) Config() Config { return n.cfg }

// machine is the network state that outlives a machine's processes.
type machine struct {
	name      string
	up        bool // whether the machine has power; if so, it answers traffic for an unknown connection with a reset
	lastPort  int
	listeners map[string]*listener // by address
}

func (n *Net) machine(name string) *machine {
	m := n.machines[name]
	if m == nil {
		m = &machine{name: name, lastPort: 32767, listeners: map[string]*listener{}}
		n.machines[name] = m
	}
	return m
}

func (m *machine) port() int {
	for {
		m.lastPort++
		if m.lastPort > 60999 {
			m.lastPort = 32768
		}
		if m.listeners[m.addr(m.lastPort)] == nil {
			return m.lastPort
		}
	}
}

func (m *machine) addr(port int) string { return m.name + ":" + strconv.Itoa(port) }

// Iface is the net.Network of one process on a machine. A restarted process gets a new Iface.
type Iface struct {
	n         *Net
	m         *machine
	rt        *sched.Runtime
	down      bool
	ends      []*end
	listeners []*listener
}

// Attach connects a process to the network under its machine's name, and marks the machine as powered on.
func (n *Net) Attach(rt *sched.Runtime) *Iface {
	m := n.machine(rt.Machine())
	m.up = true
	return &Iface{n: n, m: m, rt: rt}
}

// Addr returns the "host:port" address of the given port on this machine.
func (i *Iface) Addr(port int) string { return i.m.addr(port) }

// Connections counts the process's open connections, including those that it has not accepted yet.
func (i *Iface) Connections() int { return len(i.ends) }

// From counts the incoming connections from matching machines.
func (i *Iface) From(match func(machine string) bool) (n int) {
	for _, e := range i.ends {
		if e.id&1 == 1 && match(e.peer.ifc.m.name) {
			n++
		}
	}
	return n
}

// dead reports whether the process was killed, so that its calls must have no effect.
func (i *Iface) dead() bool { return i.down || i.rt.Dead() }

// Kill closes the process's listeners and connections. Normally peers receive the written bytes and then the
// close. If power is set, Kill simulates a power loss instead: peers are not notified, and some bytes in
// flight are lost.
func (i *Iface) Kill(power bool) {
	if i.down {
		return
	}
	i.down = true
	if power {
		i.m.up = false
	}
	ends := i.ends
	listeners := i.listeners
	i.ends = nil
	i.listeners = nil
	if power {
		for _, e := range ends {
			e.vanish()
		}
	}
	for _, l := range listeners {
		l.shut()
	}
	if !power {
		for _, e := range ends {
			e.shut()
		}
	}
}

// resolve returns the machine and port that addr names. A loopback host name means the interface's own
// machine.
func (i *Iface) resolve(addr string) (*machine, int, error) {
	host, port, err := stdnet.SplitHostPort(addr)
	if err != nil {
		return nil, 0, err
	}
	p, err := strconv.Atoi(port)
	if err != nil || p < 0 || p > 65535 {
		return nil, 0, fmt.Errorf("port %q of %s", port, addr)
	}
	switch host {
	case "", "0.0.0.0", "::", "127.0.0.1", "localhost":
		return i.m, p, nil
	}
	return i.n.machine(host), p, nil
}

// after returns the instant ns nanoseconds from now.
func (n *Net) after(ns int64) clock.Instant { return n.s.Now() + clock.Instant(ns) }

// EachLink calls fn for every link that was ever used, in a fixed order. The state is "healed" if the link
// delivers data, "clogged" if it holds data back, and "cut" if it drops data.
func (n *Net) EachLink(fn func(from, to, state string)) {
	for _, l := range n.linkList {
		fn(l.from, l.to, [...]string{flowing: "healed", clogged: "clogged", partitioned: "cut"}[l.block])
	}
}

// Quiet reports whether no fault is affecting the network. Every link must deliver data and accept
// connections, no connection may be half-open or stalled, and all bytes in flight must be due by now+within.
func (n *Net) Quiet(within time.Duration) bool {
	if len(n.filtered) > 0 {
		return false
	}
	now := n.s.Now()
	for _, l := range n.linkList {
		if l.block != flowing || l.refusesUntil > now {
			return false
		}
	}
	for _, e := range n.open {
		if e.over() {
			continue
		}
		halfOpen := e.vanished || e.peer.vanished || e.broken || e.peer.broken
		if halfOpen || e.in.stalled || e.out.stalled || max(e.in.last, e.out.last, e.in.resends, e.out.resends) > now.Add(within) {
			return false
		}
	}
	return true
}
