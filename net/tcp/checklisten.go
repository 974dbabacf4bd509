package tcp

import (
	"cmp"
	"context"
	"errors"
	stdnet "net"
	"syscall"

	"seedlog/clock/task"
)

var errBound = errors.New("the address can be bound")

// CheckListen implements net.ListenChecker. It binds a socket, and closes it without listening.
func (n *Network) CheckListen(_ *task.T, addr string) error {
	config := stdnet.ListenConfig{Control: func(network, address string, c syscall.RawConn) error {
		local, err := stdnet.ResolveTCPAddr("tcp", address)
		if err != nil {
			return err
		}
		if bindsOverlap && answers(local) {
			return ErrnoInUse
		}
		closed := c.Control(func(fd uintptr) { err = bind(fd, sockaddr(network, local)) })
		return cmp.Or(closed, err, errBound) // an error keeps the library from listening
	}}
	if _, err := config.Listen(context.Background(), "tcp", addr); !errors.Is(err, errBound) {
		return mapErr("listen", addr, err)
	}
	return nil
}

func sockaddr(network string, a *stdnet.TCPAddr) syscall.Sockaddr {
	if network == "tcp4" {
		v4 := &syscall.SockaddrInet4{Port: a.Port}
		copy(v4.Addr[:], a.IP.To4())
		return v4
	}
	v6 := &syscall.SockaddrInet6{Port: a.Port}
	if !a.IP.IsUnspecified() {
		copy(v6.Addr[:], a.IP)
	}
	if a.Zone != "" {
		if zone, err := stdnet.InterfaceByName(a.Zone); err == nil {
			v6.ZoneId = uint32(zone.Index)
		}
	}
	return v6
}
