package tcp

import (
	stdnet "net"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"seedlog/net"
)

// acceptedPair returns both ends of a connection.
func acceptedPair(t *testing.T) (accepted *conn, dialled stdnet.Conn) {
	ln, err := stdnet.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()

	if dialled, err = stdnet.Dial("tcp", ln.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { dialled.Close() })

	socket, err := ln.Accept()
	if err != nil {
		t.Fatal(err)
	}
	if accepted, err = New(Config{}).newConn(socket.(*stdnet.TCPConn)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(accepted.Close)
	return accepted, dialled
}

func TestAResetUndoesOnlyTheGivenBuffers(t *testing.T) {
	c, _ := acceptedPair(t)
	before := c.receiveBufferBytes()
	c.SetBuffers(net.Buffers{Send: 12_000, Receive: receiveMinBytes})
	c.ResetBuffers(net.Buffers{Receive: receiveMinBytes})

	if after := c.receiveBufferBytes(); after <= 2*receiveMinBytes && before > 2*receiveMinBytes {
		t.Errorf("the receive buffer had %d bytes, and stays at %d", before, after)
	}
	c.control(func(fd int) {
		if locks, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_BUF_LOCK); err == nil && locks != sendLocked {
			t.Errorf("the locks are %b, want only that of the send buffer", locks)
		}
		if mark, _ := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVLOWAT); mark != 1 {
			t.Errorf("a read waits for %d bytes", mark)
		}
	})
}

func TestASocketReportsItsUnreadBytesAndRoundTrip(t *testing.T) {
	c, peer := acceptedPair(t)
	if _, err := peer.Write(make([]byte, 5000)); err != nil {
		t.Fatal(err)
	}

	for end := time.Now().Add(time.Minute); c.QueuedBytes() != 5000; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%d bytes are queued, want 5000", c.QueuedBytes())
		}
	}
	if d := c.RoundTrip(); d <= 0 || d > time.Minute {
		t.Errorf("the round trip takes %v", d)
	}
}
