//go:build unix

package tcp_test

import (
	"crypto/tls"
	"io"
	stdnet "net"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/net/tcp"
)

// BenchmarkTLSWrite reports the sender's CPU time for responses of 1 MiB.
func BenchmarkTLSWrite(b *testing.B) {
	b.Run("large buffers", func(b *testing.B) { benchmarkTLSWrite(b, 0) })
	b.Run("small buffers", func(b *testing.B) { benchmarkTLSWrite(b, 1) })
}

func benchmarkTLSWrite(b *testing.B, copyMemoryBytes int64) {
	cfg := selfSigned(b)
	cfg.CopyMemoryBytes = copyMemoryBytes
	ln, err := stdnet.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		b.Fatal(err)
	}
	defer ln.Close()
	go func() {
		if c, err := ln.Accept(); err == nil {
			defer c.Close()
			_, _ = io.Copy(io.Discard, tls.Server(c, cfg.ServerTLS))
		}
	}()
	live.Main(live.New(live.Options{}), func(t *task.T) {
		c, err := tcp.New(cfg).Dial(t, ln.Addr().String(), clock.Never)
		if err != nil {
			b.Error(err)
			return
		}
		defer c.Close()
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		parts := []net.Part{{Bytes: make([]byte, 1<<20)}}
		var before, after unix.Timespec
		_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &before)
		for range b.N {
			if err := c.Write(t, parts, clock.Never); err != nil {
				b.Error(err)
				return
			}
		}
		_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &after)
		b.ReportMetric(float64(after.Nano()-before.Nano())/float64(b.N<<20), "cpu-s/GB")
	})
}
