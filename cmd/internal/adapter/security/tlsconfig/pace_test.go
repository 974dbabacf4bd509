package tlsconfig

import (
	"errors"
	"slices"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/harness/testca"
	"seedlog/net"
	"seedlog/net/tcp"
)

// pacedHandshake runs a handshake on loopback, and returns the server's error. Before each of the server's steps
// it calls await with the two ends of the connection.
func pacedHandshake(client, server net.TLS, await func(t *task.T, step net.LoginStep, client, server net.Conn) error) (err error) {
	live.Main(live.New(live.Options{}), func(t *task.T) {
		network, until := tcp.New(tcp.Config{}), t.Now().Add(time.Minute)
		var ln net.Listener
		var dialled, accepted net.Conn
		if ln, err = network.Listen(t, "127.0.0.1:0"); err != nil {
			return
		}
		defer ln.Close()
		if dialled, err = network.Dial(t, ln.Addr(), until); err != nil {
			return
		}
		near := client.Client(dialled, ln.Addr())
		defer near.Close()
		if accepted, err = ln.Accept(t); err != nil {
			return
		}
		far := server.Server(accepted)
		defer far.Close()
		t.Go("client", func(t *task.T) { _, _ = near.Handshake(t, until) }) // a failure also fails the server's side
		_, err = far.(net.PacedHandshaker).PacedHandshake(t, until, func(step net.LoginStep) (clock.Instant, error) {
			return until, await(t, step, near, far)
		})
	})
	return err
}

func TestEachStepOfAHandshakeAwaitsItsTurn(t *testing.T) {
	ca := testca.New()
	for _, version := range []string{"TLSv1.2", "TLSv1.3"} {
		c := load(t, ca.KeyStore("b1", "127.0.0.1"), ca.TrustStore(), "ssl.enabled.protocols", version, "ssl.client.auth", "required")
		for hello, client := range map[net.LoginStep]net.TLS{net.ClientHello: c, net.NodeHello: c.ForNodes()} {
			var steps []net.LoginStep
			err := pacedHandshake(client, c, func(_ *task.T, step net.LoginStep, _, server net.Conn) error {
				steps = append(steps, step)
				if server.(net.CloseDetector).Ended() {
					return errors.New("an open connection counts as ended")
				}
				return nil
			})
			if want := []net.LoginStep{hello, net.LaterStep}; err != nil || !slices.Equal(slices.Compact(steps), want) {
				t.Errorf("%s: steps %v, want %v: %v", version, steps, want, err)
			}
		}
	}
}

func TestAHandshakeIsAbandonedWhenItsClientLeaves(t *testing.T) {
	ca := testca.New()
	c, left := load(t, ca.KeyStore("b1", "127.0.0.1"), ca.TrustStore()), errors.New("left")
	err := pacedHandshake(c, c, func(t *task.T, _ net.LoginStep, client, server net.Conn) error {
		client.Close()
		for until := t.Now().Add(time.Minute); t.Now() < until; t.Yield() {
			if server.(net.CloseDetector).Ended() {
				return left
			}
		}
		return nil
	})
	if err != left {
		t.Errorf("got %v, want the error of await", err)
	}
}
