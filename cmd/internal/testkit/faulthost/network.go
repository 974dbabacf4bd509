package faulthost

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
)

// Marker is sent as the first byte of every connection that does not come from an application. No Kafka
// request can begin with this byte, because the request's size would be negative.
const Marker = 0xff

var errSocketOfDead = fmt.Errorf("%w: the node was killed", net.ErrClosed)

// ClientConn wraps the connection of an application.
type ClientConn interface {
	net.Conn
	// Received gives the connection the bytes that were already read from it while checking for the Marker.
	Received([]byte)
}

type network struct {
	inner  net.Network
	p      *Process
	id     int
	links  *Links
	client func(net.Conn) ClientConn
}

// adopt registers a socket for Kill to close. If the process is already dead, it closes the socket and fails.
func (n *network) adopt(s socket) error {
	track(n.p, n.p.sockets, s)
	if !n.p.proceed() {
		s.Close()
		return errSocketOfDead
	}
	return nil
}

func (n *network) LookupHost(t *task.T, host string, until clock.Instant) ([]string, error) {
	if resolver, ok := n.inner.(net.Resolver); ok {
		return resolver.LookupHost(t, host, until)
	}
	return []string{host}, nil
}

func (n *network) Listen(t *task.T, addr string) (net.Listener, error) {
	inner, err := n.inner.Listen(t, addr)
	if err != nil {
		return nil, err
	}
	if err := n.adopt(inner); err != nil {
		return nil, err
	}
	return &listener{inner, n}, nil
}

func (n *network) Dial(t *task.T, addr string, until clock.Instant) (net.Conn, error) {
	to, isNode := n.links.nodeAt[addr]
	if !isNode {
		to = n.id // treat an unknown address like the node itself, which is never isolated
	}
	c := &dialled{n: n, to: to, mark: isNode, closed: make(chan struct{})}
	if !n.p.proceed() {
		return nil, errSocketOfDead
	}
	if err := c.awaitLink(t, until); err != nil {
		return nil, err
	}
	c.losses = n.links.lossesOf(to)
	inner, err := n.inner.Dial(t, addr, until)
	if err != nil {
		return nil, err
	}
	c.guardedConn = &guardedConn{inner, n.p}
	if err := n.adopt(c.guardedConn); err != nil {
		return nil, err
	}
	return c, nil
}

type listener struct {
	net.Listener
	n *network
}

func (l *listener) Accept(t *task.T) (net.Conn, error) {
	inner, err := l.Listener.Accept(t)
	if err != nil {
		return nil, err
	}
	c := &guardedConn{inner, l.n.p}
	if err := l.n.adopt(c); err != nil {
		return nil, err
	}
	return &accepted{guardedConn: c, client: l.n.client(c)}, nil
}

// accepted is an incoming connection. It comes from a node if its first byte is the Marker, and otherwise from
// an application.
type accepted struct {
	*guardedConn
	client ClientConn
	chosen net.Conn // the connection to use: guardedConn for a node, client for an application; nil until the first byte arrives
}

func (c *accepted) Read(t *task.T, b []byte, until clock.Instant) (int, error) {
	if c.chosen != nil {
		return c.chosen.Read(t, b, until)
	}
	n, err := c.guardedConn.Read(t, b, until)
	if n == 0 {
		return 0, err
	}
	if b[0] != Marker {
		c.chosen = c.client
		c.client.Received(b[:n])
		return c.client.Read(t, b, until)
	}
	c.chosen = c.guardedConn
	if n == 1 {
		return c.Read(t, b, until)
	}
	return copy(b, b[1:n]), nil
}

func (c *accepted) Write(t *task.T, parts []net.Part, until clock.Instant) error {
	return cmp.Or[net.Conn](c.chosen, c.guardedConn).Write(t, parts, until)
}

func (c *accepted) Close() { c.client.Close() }

// guardedConn is a connection that blocks while its Process is paused, and fails once the Process is killed.
type guardedConn struct {
	net.Conn
	p *Process
}

func (c *guardedConn) Read(t *task.T, b []byte, until clock.Instant) (int, error) {
	n, err := c.Conn.Read(t, b, until)
	if !c.p.proceed() {
		return 0, errSocketOfDead
	}
	return n, err
}

func (c *guardedConn) Write(t *task.T, parts []net.Part, until clock.Instant) error {
	if !c.p.proceed() {
		return c.abandon(parts, errSocketOfDead)
	}
	return c.Conn.Write(t, parts, until)
}

// abandon gives up a write before any of it is sent. It releases the write's file ranges, closes the
// connection and returns err.
func (c *guardedConn) abandon(parts []net.Part, err error) error {
	for _, part := range parts {
		if part.File != nil {
			part.File.Release()
		}
	}
	c.Close()
	return err
}

func (c *guardedConn) Close() {
	forget[socket](c.p, c.p.sockets, c)
	c.Conn.Close()
}

// dialled is an outgoing connection to another node. While the link between the two nodes is blocked, this end
// holds back the traffic in both directions.
type dialled struct {
	*guardedConn
	n       *network
	to      int
	losses  int  // of the other node, when the connection was opened
	mark    bool // the marker is still to be sent
	closed  chan struct{}
	closing sync.Once

	// The data and the error that arrived while the link was blocked.
	held    []byte
	heldErr error
}

// awaitLink waits while the link is blocked.
func (c *dialled) awaitLink(t *task.T, until clock.Instant) error {
	var expired <-chan time.Time
	for {
		healed := c.n.links.blocked(c.n.id, c.to)
		if healed == nil {
			return nil
		}
		if expired == nil && until != clock.Never {
			expired = time.After(max(until, 0).Sub(t.Now()))
		}
		select {
		case <-healed:
		case <-expired:
			return net.ErrTimeout
		case <-c.closed:
			return net.ErrClosed
		case <-c.n.p.died:
			return errSocketOfDead
		}
	}
}

func (c *dialled) Read(t *task.T, b []byte, until clock.Instant) (int, error) {
	n, err := c.readOverLink(t, b, until)
	if n > 0 && c.n.links.lossesOf(c.to) != c.losses {
		return 0, errSocketOfDead
	}
	return n, err
}

func (c *dialled) readOverLink(t *task.T, b []byte, until clock.Instant) (int, error) {
	if len(c.held) == 0 && c.heldErr == nil {
		n, err := c.guardedConn.Read(t, b, until)
		if errors.Is(err, net.ErrTimeout) || c.n.links.blocked(c.n.id, c.to) == nil {
			return n, err
		}
		c.held = append(c.held, b[:n]...)
		c.heldErr = err
	}
	if err := c.awaitLink(t, until); err != nil {
		return 0, err
	}
	n := copy(b, c.held)
	c.held = c.held[n:]
	return n, c.heldErr
}

func (c *dialled) Write(t *task.T, parts []net.Part, until clock.Instant) error {
	if err := c.awaitLink(t, until); err != nil {
		return c.abandon(parts, err)
	}
	if c.mark {
		c.mark = false
		parts = append([]net.Part{{Bytes: []byte{Marker}}}, parts...)
	}
	return c.guardedConn.Write(t, parts, until)
}

func (c *dialled) Close() {
	c.closing.Do(func() { close(c.closed) })
	c.guardedConn.Close()
}
