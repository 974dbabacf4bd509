package conn

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/net/tcp"
)

// BenchmarkLargeFrames sends Produce frames over TCP, one at a time, to a service that only acknowledges.
func BenchmarkLargeFrames(b *testing.B) {
	for _, size := range []int{16_000, 1_000_000, 24 << 20, 65 << 20} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			live.Main(live.New(live.Options{}), func(t *task.T) {
				if err := sendFrames(b, t, size, 1); err != nil {
					b.Error(err)
				}
			})
		})
	}
}

// BenchmarkPipelinedFrames sends five small Produce frames at a time, so that their responses are held.
func BenchmarkPipelinedFrames(b *testing.B) {
	live.Main(live.New(live.Options{}), func(t *task.T) {
		if err := sendFrames(b, t, 200, 5); err != nil {
			b.Error(err)
		}
	})
}

// anySize wraps a fakeService, and raises its maximum frame size to 100 MiB.
type anySize struct{ *fakeService }

func (anySize) MaxFrame(_, _ int16) int32 { return 100 << 20 }

func sendFrames(b *testing.B, t *task.T, size, depth int) error {
	n := tcp.New(tcp.Config{})
	ln, err := n.Listen(t, "127.0.0.1:0")
	if err != nil {
		return err
	}
	svc := anySize{&fakeService{serve: func(_ *task.T, _ *Request, reply *Reply) { reply.SendBody(reply.Buffer()) }}}
	g := t.Group().Sub("server")
	g.Go("serve", func(t *task.T) { Serve(t, Config{Budget: NewBudget(t.Runtime(), 128<<20)}, ln, svc) })
	defer g.Wait(t)
	defer g.Stop()
	nc, err := n.Dial(t, ln.Addr(), clock.Never)
	if err != nil {
		return err
	}
	defer nc.Close()
	c := &client{nc: nc}
	frames := bytes.Repeat(frameOf(0, 3, 1, nil, false, make([]byte, size)), depth)
	b.SetBytes(int64(size * depth))
	b.ResetTimer()
	for i := 0; i < b.N && err == nil; i++ {
		err = c.write(t, frames)
		for range depth {
			err = errors.Join(err, c.expect(t, 1, nil))
		}
	}
	return err
}

// BenchmarkLargeResponses compares a response that is written in pieces with a single write.
func BenchmarkLargeResponses(b *testing.B) {
	body := make([]byte, 10<<20)
	for name, splitBytes := range map[string]int{"whole": 0, "pieces": len(body)} {
		b.Run(name, func(b *testing.B) {
			live.Main(live.New(live.Options{}), func(t *task.T) {
				if err := writeResponses(b, t, body, splitBytes); err != nil {
					b.Error(err)
				}
			})
		})
	}
}

func writeResponses(b *testing.B, t *task.T, body []byte, splitBytes int) error {
	n := tcp.New(tcp.Config{})
	ln, err := n.Listen(t, "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer ln.Close()
	reader, err := n.Dial(t, ln.Addr(), clock.Never)
	if err != nil {
		return err
	}
	defer reader.Close()
	c := &Conn{idle: time.Minute}
	if c.nc, err = ln.Accept(t); err != nil {
		return err
	}
	defer c.nc.Close()

	t.Go("read", func(t *task.T) {
		buf := make([]byte, 1<<20)
		for {
			if _, err := reader.Read(t, buf, clock.Never); err != nil {
				return
			}
		}
	})
	b.SetBytes(int64(len(body)))
	for i := 0; i < b.N && err == nil; i++ {
		err = c.writeParts(t, []net.Part{{Bytes: body}}, splitBytes)
	}
	return err
}
