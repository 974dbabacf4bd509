// Package inmemory provides a disk and a network without system calls, for nodes that run on goroutines. It
// blocks only in ways that testing/synctest recognizes, so virtual time advances while the nodes are idle.
package inmemory

import (
	"context"
	"fmt"
	stdnet "net"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/net/tcp"
)

// Ephemeral ports are assigned in sequence from Linux's default range.
const (
	firstEphemeralPort = 32768
	ephemeralPorts     = 28232
)

// Network connects nodes with each other and with clients. An address is any "host:port".
type Network struct {
	latency time.Duration

	mu        sync.Mutex
	changed   sync.Cond
	listeners map[address]*listener
	ports     int
}

// NewNetwork returns a network that delays each dial and each write by the given latency. In virtual time the
// latency must be positive, or a client that retries at once would keep the clock from advancing.
func NewNetwork(latency time.Duration) *Network {
	n := &Network{latency: latency, listeners: map[address]*listener{}}
	n.changed.L = &n.mu
	return n
}

// Listen implements net.Network.
func (n *Network) Listen(_ *task.T, addr string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &listener{n: n, addr: address(addr)}
	if host, ok := strings.CutSuffix(addr, ":0"); ok {
		l.addr = n.ephemeral(host)
	}
	if n.listeners[l.addr] != nil {
		return nil, fmt.Errorf("listen %s: %w", addr, net.ErrInUse)
	}
	n.listeners[l.addr] = l
	return l, nil
}

func (n *Network) ephemeral(host string) address {
	n.ports++
	return address(host + ":" + strconv.Itoa(firstEphemeralPort+n.ports%ephemeralPorts))
}

// Dial implements net.Network.
func (n *Network) Dial(_ *task.T, addr string, _ clock.Instant) (net.Conn, error) {
	c := n.connect(address(addr))
	if c == nil {
		return nil, fmt.Errorf("dial %s: %w", addr, net.ErrRefused)
	}
	return nodeConn{c}, nil
}

// DialContext is Dial for clients, with the signature and the errors of the standard library.
func (n *Network) DialContext(ctx context.Context, network, addr string) (stdnet.Conn, error) {
	err := ctx.Err()
	if err == nil {
		if c := n.connect(address(addr)); c != nil {
			return c, nil
		}
		err = asSyscallError("connect", tcp.ErrnoRefused)
	}
	return nil, &stdnet.OpError{Op: "dial", Net: network, Addr: address(addr), Err: err}
}

func asSyscallError(call string, err error) error {
	if _, ok := err.(syscall.Errno); ok {
		return os.NewSyscallError(call, err)
	}
	return err
}

// connect opens a connection to the given address, and returns the dialer's end. It returns nil if the address
// has no listener.
func (n *Network) connect(to address) *conn {
	time.Sleep(n.latency)
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[to]
	if l == nil {
		return nil
	}
	from := n.ephemeral("127.0.0.1")
	up := newPipe(n.latency)
	down := newPipe(n.latency)
	l.backlog = append(l.backlog, &conn{in: up, out: down, local: to, remote: from})
	n.changed.Broadcast()
	return &conn{in: down, out: up, local: from, remote: to}
}

type listener struct {
	n       *Network
	addr    address
	backlog []*conn // guarded by n.mu
}

func (l *listener) Addr() string { return string(l.addr) }

func (l *listener) Accept(*task.T) (net.Conn, error) {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	for len(l.backlog) == 0 {
		if l.n.listeners[l.addr] != l {
			return nil, fmt.Errorf("accept %s: %w", l.addr, net.ErrClosed)
		}
		l.n.changed.Wait()
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return nodeConn{c}, nil
}

func (l *listener) Close() {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	if l.n.listeners[l.addr] == l {
		delete(l.n.listeners, l.addr)
	}
	for _, c := range l.backlog {
		c.Close()
	}
	l.backlog = nil
	l.n.changed.Broadcast()
}
