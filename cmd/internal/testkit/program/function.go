package program

// This file runs a Go function in place of a process. A goroutine cannot be signalled, so
// each signal acts on the function's context and on the connections that it has dialled.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"
)

// killTimeout is how long a killed function may take to return. Clients that close try to reach their brokers first.
const killTimeout = 2 * time.Minute

var errKilled = errors.New("the test has killed this instance")

// Dialer connects to a node.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// Call is a running function.
type Call struct {
	dial   Dialer
	cancel context.CancelFunc
	alive  context.Context
	die    context.CancelFunc
	exited chan struct{}
	err    error // set before exited is closed

	mu      sync.Mutex
	conns   map[*conn]bool
	resumed chan struct{} // nil unless the Call is paused
}

// StartFunction calls run in a new goroutine.
func StartFunction(dial Dialer, run func(context.Context, *Call) error) *Call {
	ctx, cancel := context.WithCancel(context.Background())
	c := &Call{dial: dial, cancel: cancel, exited: make(chan struct{}), conns: map[*conn]bool{}, err: errors.New("its goroutine exited, as after t.Fatal")}
	c.alive, c.die = context.WithCancel(context.Background())
	go func() {
		defer close(c.exited)
		c.err = run(ctx, c)
	}()
	return c
}

// Exited is closed when the function has returned.
func (c *Call) Exited() <-chan struct{} { return c.exited }

// Err waits for the function's result. terminated is set if that is the end of its context.
func (c *Call) Err() (terminated bool, err error) {
	select {
	case <-c.exited:
		return errors.Is(c.err, context.Canceled), c.err
	case <-time.After(killTimeout):
		return false, fmt.Errorf("it has not returned %v after the end of its context", killTimeout)
	}
}

// Running reports whether the function has yet to return.
func (c *Call) Running() bool {
	select {
	case <-c.exited:
		return false
	default:
		return true
	}
}

// Terminate ends the function's context.
func (c *Call) Terminate() { c.cancel() }

// Kill closes the connections, refuses new ones, and then ends the context.
func (c *Call) Kill() {
	c.mu.Lock()
	for open := range c.conns {
		open.Conn.Close()
	}
	c.die()
	c.mu.Unlock()
	c.cancel()
	c.Resume()
}

// Alive returns a context that only Kill ends.
func (c *Call) Alive() context.Context { return c.alive }

// Pause blocks the reads and writes of all connections until Resume.
func (c *Call) Pause() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resumed == nil && c.alive.Err() == nil {
		c.resumed = make(chan struct{})
	}
}

// Resume ends a pause, if there is one.
func (c *Call) Resume() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resumed != nil {
		close(c.resumed)
		c.resumed = nil
	}
}

func (c *Call) awaitResume() {
	c.mu.Lock()
	resumed := c.resumed
	c.mu.Unlock()
	if resumed != nil {
		<-resumed
	}
}

// Owns reports whether Dial has made the connection between two addresses.
func (c *Call) Owns(local, remote string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for open := range c.conns {
		if open.LocalAddr().String() == local && open.RemoteAddr().String() == remote {
			return true
		}
	}
	return false
}

// Listens returns true, because a test can call a function's API at once.
func (c *Call) Listens() bool { return true }

// Dial makes a connection that belongs to the Call.
func (c *Call) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	inner, err := c.dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.alive.Err() != nil {
		inner.Close()
		return nil, errKilled
	}
	own := &conn{inner, c}
	c.conns[own] = true
	return own, nil
}

type conn struct {
	net.Conn
	call *Call
}

func (c *conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.call.awaitResume()
	return n, err
}

func (c *conn) Write(b []byte) (int, error) {
	c.call.awaitResume()
	return c.Conn.Write(b)
}

func (c *conn) Close() error {
	c.call.mu.Lock()
	delete(c.call.conns, c)
	c.call.mu.Unlock()
	return c.Conn.Close()
}
