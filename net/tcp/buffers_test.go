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
	net.Buffers{Send: 12_000, Receive: 28_000}.Apply(c)
	for option, want := range map[int]int{unix.SO_SNDBUF: 12_000, unix.SO_RCVBUF: 28_000} {
		var got int
		_ = c.raw.Control(func(fd uintptr) { got, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, option) })
		if err != nil || got != want && got != 2*want { // Linux doubles the size for its bookkeeping
			t.Errorf("option %d is %d (%v), want %d", option, got, err, want)
		}
	}
}
