package client

import (
	"cmp"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// Link is a client's connection to the broker at Addr, which is opened on demand. It disconnects after each error, so that its
// users need only tell a response from nil. A response that violates the protocol fails the run.
type Link struct {
	*Env
	Addr string
	// ClientID, if set, replaces Env.Name in the requests.
	ClientID string
	// Conn is nil while the link is not connected.
	Conn *Conn

	coordinator *Coordinator
}

// NewLink returns a link to the broker at addr.
func (e *Env) NewLink(addr string) *Link { return &Link{Env: e, Addr: addr} }

// NewCoordinatorLink returns a link that follows a coordinator. It looks the address up when it is first used, and again
// after each failure. For the lookup, it waits until some broker accepts a connection.
func (e *Env) NewCoordinatorLink(c Coordinator) *Link { return &Link{Env: e, coordinator: &c} }

func (l *Link) findCoordinator(t *task.T) {
	if l.coordinator != nil && l.Addr == "" {
		l.Addr = wire.Coordinator(l.onceAtAny(t, l.coordinator.lookup(l.Env)))
	}
}

// Connected reports whether l has a connection.
func (l *Link) Connected() bool { return l.Conn != nil }

// Open makes one attempt to connect, unless l is connected or has no address. It reports whether l is connected.
func (l *Link) Open(t *task.T) bool {
	l.findCoordinator(t)
	return l.OpenBy(t, l.deadline(t))
}

// OpenBy is like Open, with a deadline and without the lookup of a coordinator.
func (l *Link) OpenBy(t *task.T, until clock.Instant) bool {
	if l.Conn == nil && l.Addr != "" {
		l.Conn = l.openAs(t, l.Addr, cmp.Or(l.ClientID, l.Name), until)
	}
	if l.Conn == nil {
		l.Reset()
	}
	return l.Conn != nil
}

// openLeader is like Open, for a link to a leader. After a failure it backs off, and has the leaders looked up again.
func (l *Link) openLeader(t *task.T) bool {
	open := l.Open(t)
	if !open {
		l.Outdated()
		l.pause(t)
	}
	return open
}

// openAnywhere connects to a random broker, unless l is connected. It tries until that works or the task stops.
func (l *Link) openAnywhere(t *task.T) bool {
	if l.Conn == nil {
		l.Conn = l.dial(t)
	}
	return l.Conn != nil
}

// Call connects if necessary, sends a request, and returns the response or nil.
func (l *Link) Call(t *task.T, req kmsg.Request) kmsg.Response {
	return l.callWithin(t, req, l.RequestTimeout)
}

func (l *Link) callWithin(t *task.T, req kmsg.Request, timeout time.Duration) kmsg.Response {
	l.findCoordinator(t)
	until := t.Now().Add(timeout)
	if !l.OpenBy(t, until) {
		return nil
	}
	return l.outcome(l.Conn.Call(t, req, until))
}

// Ask is like Call, with a response of the request's own type. ok is false if there is none.
func (l *Link) Ask[R kmsg.Response](t *task.T, req wire.Request[R]) (resp R, ok bool) {
	resp, ok = l.Call(t, req).(R)
	return resp, ok
}

// Send writes a request if l is connected. It does not wait for the response.
func (l *Link) Send(t *task.T, req kmsg.Request) {
	if l.Conn != nil && l.Conn.Send(t, req, l.deadline(t)) != nil {
		l.Reset()
	}
}

// Receive returns the next response to the requests of Send, or nil.
func (l *Link) Receive(t *task.T) kmsg.Response {
	if l.Conn == nil {
		return nil
	}
	_, resp, err := l.Conn.Receive(t, l.deadline(t))
	return l.outcome(resp, err)
}

func (l *Link) outcome(resp kmsg.Response, err error) kmsg.Response {
	if err != nil {
		l.Reset()
		return nil
	}
	return resp
}

// Close disconnects. The next call connects to the same address again.
func (l *Link) Close() {
	if l.Conn != nil {
		l.Conn.Close()
		l.Conn = nil
	}
}

// Abort is like Close, but discards what the broker has not read yet.
func (l *Link) Abort() {
	if l.Conn != nil {
		l.Conn.Abort()
		l.Conn = nil
	}
}

// Reset is like Close, but a link that follows a coordinator also forgets the address.
func (l *Link) Reset() {
	l.Close()
	if l.coordinator != nil {
		l.Addr = ""
	}
}

// Once sends a request on a new connection. It returns nil if there is no response.
func (e *Env) Once(t *task.T, addr string, req kmsg.Request) kmsg.Response {
	l := e.NewLink(addr)
	defer l.Close()
	return l.Call(t, req)
}

// onceAtAny is like Once, for the first random broker that accepts a connection.
func (e *Env) onceAtAny(t *task.T, req kmsg.Request) kmsg.Response {
	l := e.NewLink("")
	defer l.Close()
	l.openAnywhere(t)
	return l.Call(t, req)
}

// Ask is like Once, with a response of the request's own type. ok is false if there is none.
func (e *Env) Ask[R kmsg.Response](t *task.T, addr string, req wire.Request[R]) (resp R, ok bool) {
	resp, ok = e.Once(t, addr, req).(R)
	return resp, ok
}

// Configure asks any broker once to change settings of a resource.
func (e *Env) Configure(t *task.T, kind kmsg.ConfigResourceType, name string, settings ...[2]string) error {
	p := Open(t, e)
	defer p.Close()
	resp, err := p.Call(t, wire.SetConfigs(1, kind, name, settings...))
	if err == nil {
		err = kerr.ErrorForCode(resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
	}
	if err != nil {
		return fmt.Errorf("configuring %s: %w", name, err)
	}
	return nil
}
