//go:build unix

package tcp

import (
	stdnet "net"
	"testing"

	"golang.org/x/sys/unix"

	"seedlog/net"
)

func TestBuffersReachTheSocket(t *testing.T) {
	ln, err := stdnet.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	dialled, err := stdnet.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	c, err := New(Config{}).newConn(dialled.(*stdnet.TCPConn))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, step := range []struct {
		set          net.Buffers
		option, want int
	}{
		{net.Buffers{Send: 12_000}, unix.SO_SNDBUF, 12_000},
		{net.Buffers{Receive: 48_000}, unix.SO_RCVBUF, 48_000},
		{net.Buffers{Receive: 8192}, unix.SO_RCVBUF, 32_768},
	} {
		step.set.Apply(c)
		var got int
		_ = c.raw.Control(func(fd uintptr) { got, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, step.option) })
		if err != nil || (got != step.want && got != 2*step.want) { // Linux doubles the size for its bookkeeping
			t.Errorf("%+v gives %d (%v), want %d", step.set, got, err, step.want)
		}
	}
}
