package peer_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/node/peer"
	"seedlog/sim/sched"
	"seedlog/sim/simnet"
)

// simulated runs a test with a client and a server on a simulated network.
func simulated(t *testing.T, cfg simnet.Config, answer func(*task.T, net.Conn, []byte) []byte, fn func(tk *task.T, c *peer.Client, addr string)) {
	s := sched.New(1, sched.Calm(), nil)
	defer s.Close()
	network := simnet.New(s, cfg)
	rt := s.NewRuntime("c1", sched.ClockParams{})
	w := &world{rt: rt, addr: "m1:0", server: network.Attach(s.NewRuntime("m1", sched.ClockParams{})), client: network.Attach(rt)}
	g := task.NewGroup(rt, "case")
	g.Go("case", func(tk *task.T) {
		n, err := w.node(tk, answer)
		if err != nil {
			t.Error(err)
			return
		}
		defer n.close(tk)
		c := w.peer(nil)
		defer c.Close()
		fn(tk, c, n.ln.Addr())
	})
	s.Run(func() bool { return g.Len() == 0 }, clock.Never)
	if f := s.Failure(); f != nil {
		t.Fatal(f)
	}
}

// trickle returns a handler that sends one byte of its response each second, and freezes after the given number.
func trickle(bytes int) func(*task.T, net.Conn, []byte) []byte {
	return func(t *task.T, c net.Conn, req []byte) []byte {
		response := voteResponse(req)
		for b := range slices.Chunk(response[:min(bytes, len(response))], 1) {
			if !t.Sleep(t.Now().Add(time.Second)) || c.Write(t, []net.Part{{Bytes: b}}, clock.Never) != nil {
				return nil
			}
		}
		return []byte{}
	}
}

func TestATransferTimesOutOnlyAfterSilence(t *testing.T) {
	const whole = 23 // the bytes of the response
	for name, test := range map[string]struct {
		control, stops bool
		sent, seconds  int
		want           error
	}{
		"slow":               {sent: whole, seconds: whole},
		"silent":             {sent: 0, seconds: 3, want: peer.ErrTimeout},
		"frozen in the size": {sent: 2, seconds: 2 + 3, want: peer.ErrTimeout},
		"frozen in the body": {sent: 10, seconds: 10 + 3, want: peer.ErrTimeout},
		"control request":    {control: true, sent: whole, seconds: 3, want: peer.ErrTimeout},
		"shutdown":           {stops: true, sent: whole, seconds: 1 + 3, want: peer.ErrTimeout},
	} {
		simulated(t, simnet.Calm(), trickle(test.sent), func(tk *task.T, c *peer.Client, addr string) {
			if !test.control {
				c.AllowSlowTransfers(func(tk *task.T) {
					if test.stops {
						tk.Group().Stop()
					}
				})
			}
			began := tk.Now()
			_, err := c.Do(tk, addr, vote(1), began.Add(3*time.Second))
			if took := tk.Now().Sub(began); !errors.Is(err, test.want) || int(took.Seconds()) != test.seconds {
				t.Errorf("%s: %v after %v, want %v after %d s", name, err, took, test.want, test.seconds)
			}
		})
	}
}

func TestALargeRequestGetsThroughASlowLink(t *testing.T) {
	cfg := simnet.Calm()
	cfg.BytesPerSec = 100_000
	cfg.Window = 16 << 10
	answer := func(_ *task.T, _ net.Conn, req []byte) []byte { return voteResponse(req) }
	simulated(t, cfg, answer, func(tk *task.T, c *peer.Client, addr string) {
		req := vote(1)
		req.Topics = slices.Repeat([]kmsg.VoteRequestTopic{{Topic: strings.Repeat("t", 200)}}, 5000)
		c.AllowSlowTransfers(nil)
		if _, err := c.Do(tk, addr, req, tk.Now().Add(3*time.Second)); err != nil {
			t.Error(err)
		}
	})
}
