// Package faulthost wraps the runtime, disk and network of a node that runs in this process, so that the node
// can be paused, killed and isolated from other nodes. The node's own code is unaware of the wrappers.
//
// A goroutine cannot be killed. Instead, a killed node's disk writes and network calls fail, and the node then
// shuts down.
package faulthost

import (
	"maps"
	"sync"
	"sync/atomic"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/disk"
	"seedlog/net"
	"seedlog/node"
	"seedlog/node/event"
)

// Process stands in for a node's operating system process, from one start until it stops or is killed.
type Process struct {
	rt     task.Runtime
	id     int
	links  *Links
	paused atomic.Pointer[chan struct{}] // nil unless paused; tasks block on the channel until Resume closes it
	diedAt atomic.Pointer[clock.Instant]
	died   chan struct{}

	mu      sync.Mutex
	sockets map[socket]struct{}
	files   map[disk.Closer]struct{}
}

// socket is a listener or a connection.
type socket interface{ Close() }

// Wrap modifies h, the host of the node with the given id. The returned Process can then pause and kill the
// node, and the given Links can isolate it. Each accepted connection that does not come from another node is
// wrapped by the callback "client".
func Wrap(h *node.Host, id int, links *Links, client func(net.Conn) ClientConn) *Process {
	p := &Process{rt: h.RT, id: id, links: links, died: make(chan struct{}), sockets: map[socket]struct{}{}, files: map[disk.Closer]struct{}{}}
	h.RT = runtime{h.RT, p}
	h.Disk = guardedDisk{h.Disk, p}
	h.Net = &network{inner: h.Net, p: p, id: id, links: links, client: client}
	h.Events = events{h.Events, p}
	return p
}

// Pause stops each task at its next wait, disk call or network call. It returns false if the process is paused already.
func (p *Process) Pause() bool { return p.paused.CompareAndSwap(nil, new(make(chan struct{}))) }

// Paused reports whether the process is paused.
func (p *Process) Paused() bool { return p.paused.Load() != nil }

// Resume ends a pause. It returns false if there is none.
func (p *Process) Resume() bool {
	resumed := p.paused.Swap(nil)
	if resumed != nil {
		close(*resumed)
	}
	return resumed != nil
}

// Kill closes the sockets and makes every later disk and network call fail. The caller then stops the node.
func (p *Process) Kill() {
	if !p.diedAt.CompareAndSwap(nil, new(p.rt.Now())) {
		return
	}
	p.links.noteKill(p.id)
	close(p.died)
	for s := range snapshot(p, p.sockets) {
		s.Close()
	}
	p.Resume()
}

// Dead reports whether the process was killed.
func (p *Process) Dead() bool { return p.diedAt.Load() != nil }

// CloseFiles closes what the node has left open, as the kernel does when a process ends.
func (p *Process) CloseFiles(t *task.T) {
	for f := range snapshot(p, p.files) {
		_ = f.Close(t) // the node has ended, so the error is irrelevant
	}
}

// proceed waits while the process is paused, and reports whether it is alive.
func (p *Process) proceed() bool {
	if resumed := p.paused.Load(); resumed != nil {
		<-*resumed
	}
	return !p.Dead()
}

func track[H comparable](p *Process, handles map[H]struct{}, h H) {
	p.mu.Lock()
	defer p.mu.Unlock()
	handles[h] = struct{}{}
}

func forget[H comparable](p *Process, handles map[H]struct{}, h H) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(handles, h)
}

func snapshot[H comparable](p *Process, handles map[H]struct{}) map[H]struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(handles)
}

// deadClockRate is the factor by which a killed node's clock speeds up. Otherwise its shutdown would wait
// seconds for a controller that it can no longer reach.
const deadClockRate = 1000

type runtime struct {
	task.Runtime
	p *Process
}

func (r runtime) Now() clock.Instant {
	died := r.p.diedAt.Load()
	now := r.Runtime.Now()
	if died != nil {
		return died.Add(now.Sub(*died) * deadClockRate)
	}
	return now
}

func (r runtime) Park(t *task.T, until clock.Instant) task.Reason {
	if died := r.p.diedAt.Load(); died != nil && until != clock.Never && until > *died {
		until = died.Add(until.Sub(*died)/deadClockRate + 1)
	}
	reason := r.Runtime.Park(t, until)
	r.p.proceed()
	return reason
}

// events drops the events of a killed node, which would only report its failing disk and network.
type events struct {
	sink event.Sink
	p    *Process
}

func (e events) Emit(x event.Event) {
	if !e.p.Dead() {
		e.sink.Emit(x)
	}
}
