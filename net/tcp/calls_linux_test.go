package tcp

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	stdnet "net"
	"os"
	"syscall"
	"testing"
	"time"
)

// directPair returns both ends of a connection. The first has a send buffer that is smaller than a direct write.
func directPair(tb testing.TB) (a, b *directConn) {
	l, err := stdnet.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	defer l.Close()

	wrap := func(c stdnet.Conn, err error) *directConn {
		if err != nil {
			tb.Fatal(err)
		}
		tb.Cleanup(func() { c.Close() })
		raw, err := c.(*stdnet.TCPConn).SyscallConn()
		if err != nil {
			tb.Fatal(err)
		}
		return withDirectCalls(c, raw).(*directConn)
	}
	a = wrap(stdnet.Dial("tcp", l.Addr().String()))
	if err := a.Conn.(*stdnet.TCPConn).SetWriteBuffer(directBytes / 8); err != nil {
		tb.Fatal(err)
	}
	return a, wrap(l.Accept())
}

func TestDirectWritesDeliverMoreThanTheSocketHolds(t *testing.T) {
	a, b := directPair(t)
	piece := make([]byte, directBytes)
	rand.Read(piece)
	go func() {
		defer a.Close()
		for range 4 {
			if n, err := a.Write(piece); n != len(piece) || err != nil {
				t.Errorf("wrote %d of %d bytes: %v", n, len(piece), err)
			}
		}
	}()

	got, err := io.ReadAll(b)
	if err != nil || !bytes.Equal(got, bytes.Repeat(piece, 4)) {
		t.Errorf("read %d bytes that differ from those written: %v", len(got), err)
	}
}

// crypto/tls and handshakeError depend on the types of these errors.
func TestDirectReadsFailLikeThoseOfTheStandardLibrary(t *testing.T) {
	a, b := directPair(t)
	expect := func(want error) {
		t.Helper()
		_, err := b.Read(make([]byte, 1))
		op, ok := err.(*stdnet.OpError)
		if !ok || !errors.Is(err, want) || op.Timeout() != (want == os.ErrDeadlineExceeded) {
			t.Errorf("got %#v, want %v", err, want)
		}
	}

	b.SetReadDeadline(time.Now().Add(time.Millisecond))
	expect(os.ErrDeadlineExceeded)

	b.SetReadDeadline(time.Time{})
	a.Conn.(*stdnet.TCPConn).SetLinger(0)
	a.Close()
	expect(syscall.ECONNRESET)

	b.Close()
	expect(stdnet.ErrClosed)
}

func BenchmarkRoundTrip(b *testing.B) {
	run := func(b *testing.B, client, server stdnet.Conn) {
		go io.Copy(struct{ io.Writer }{server}, struct{ io.Reader }{server}) // the wrappers prevent splicing
		message := make([]byte, 300)
		for b.Loop() {
			client.Write(message)
			if _, err := io.ReadFull(client, message); err != nil {
				b.Fatal(err)
			}
		}
	}
	b.Run("standard", func(b *testing.B) {
		client, server := directPair(b)
		run(b, client.Conn, server.Conn)
	})
	b.Run("direct", func(b *testing.B) {
		client, server := directPair(b)
		run(b, client, server)
	})
}
