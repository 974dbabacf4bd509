package client

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client/wire"
)

// Partition is a partition of a topic.
type Partition struct {
	Topic *Topic
	Index int32
}

func (p Partition) String() string { return routeKey(p.Topic, p.Index) }

// Link is a connection to the broker at Addr, which is opened on demand. It disconnects after each error, so that its
// users need only tell a response from nil. A response that violates the protocol fails the run.
type Link struct {
	Addr string
	conn *Conn
}

// Connected reports whether l has a connection.
func (l *Link) Connected() bool { return l.conn != nil }

// Open makes one attempt to connect, unless l is connected or has no address. It reports whether l is connected.
func (l *Link) Open(t *task.T, e *Env) bool {
	if l.conn == nil && l.Addr != "" {
		l.conn = e.open(t, l.Addr)
	}
	return l.conn != nil
}

// OpenCoordinator is like Open, but first looks up the coordinator of a group (kind 0) or a transactional ID (kind 1).
func (l *Link) OpenCoordinator(t *task.T, e *Env, kind int8, key string) bool {
	if l.conn == nil {
		p := Open(t, e)
		resp, _ := p.Call(t, wire.FindCoordinator(3, kind, key))
		p.Close()
		l.Addr = wire.Coordinator(resp)
	}
	return l.Open(t, e)
}

// Call connects if necessary, sends a request, and returns the response or nil.
func (l *Link) Call(t *task.T, e *Env, req kmsg.Request) kmsg.Response {
	until := e.deadline(t)
	if !l.Open(t, e) {
		return nil
	}
	return l.outcome(l.conn.Call(t, req, until))
}

// Ask is like Call, with a response of the request's own type. ok is false if there is none.
func (l *Link) Ask[R kmsg.Response](t *task.T, e *Env, req wire.Request[R]) (resp R, ok bool) {
	resp, ok = l.Call(t, e, req).(R)
	return resp, ok
}

// Send writes a request if l is connected. It does not wait for the response.
func (l *Link) Send(t *task.T, e *Env, req kmsg.Request) {
	if l.conn != nil && l.conn.Send(t, req, e.deadline(t)) != nil {
		l.Close()
	}
}

// Receive returns the next response to the requests of Send, or nil.
func (l *Link) Receive(t *task.T, e *Env) kmsg.Response {
	if l.conn == nil {
		return nil
	}
	_, resp, err := l.conn.Receive(t, e.deadline(t))
	return l.outcome(resp, err)
}

func (l *Link) outcome(resp kmsg.Response, err error) kmsg.Response {
	if err != nil {
		l.Close()
		return nil
	}
	return resp
}

// Close disconnects. The next call connects again.
func (l *Link) Close() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}

// Once sends a request on a new connection. It returns nil if there is no response.
func (e *Env) Once(t *task.T, addr string, req kmsg.Request) kmsg.Response {
	l := Link{Addr: addr}
	defer l.Close()
	return l.Call(t, e, req)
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
