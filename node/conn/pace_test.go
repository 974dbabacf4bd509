package conn

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"seedlog/clock/task"
	"seedlog/node/sasl"
	"seedlog/sim/simnet"
)

// The turnstile is so slow that the queue outlasts authTimeout. Some clients are silent, and some leave.
func TestQueuedLoginsCompleteUnlessTheirClientsLeave(t *testing.T) {
	const each = 10
	var checked int
	slowTurnstile := func(e *env) {
		requirePlain(e)
		checked, e.cfg.IdleMaxMs = 0, 600_000
		plain := &e.cfg.Security().Mechanisms[0]
		start := plain.Start
		plain.SessionMax, plain.Start = 0, func(t *task.T) sasl.Server {
			return func(message []byte) ([]byte, *sasl.Identity, error) {
				checked++
				return start(t)(message)
			}
		}
		e.hooks.Stall = func(_, class string) time.Duration {
			if class == "turnstile.gate" {
				return 2 * time.Second
			}
			return 0
		}
	}
	onSim(t, 3, simnet.Calm(), slowTurnstile, func(e *env, t *task.T) error {
		login := append(loginFrames("alice", "secret"), frameOf(3, 0, 3, nil, false, nil)...)
		var clients []*client
		for _, input := range [][]byte{login[:len(handshakeFrame(1, sasl.Plain))+6], login, login} {
			for range each {
				c, err := e.dial(t)
				if err != nil {
					return err
				}
				if err := c.write(t, input); err != nil {
					return err
				}
				clients = append(clients, c)
			}
			t.Sleep(t.Now().Add(time.Second))
		}
		for _, c := range clients[2*each:] {
			c.nc.Close()
		}
		for _, c := range slices.Backward(clients[each : 2*each]) {
			for range 2 {
				if _, _, err := c.receive(t); err != nil {
					return err
				}
			}
			if err := c.expect(t, 3, []byte("<User:alice>")); err != nil {
				return err
			}
		}
		t.Sleep(t.Now().Add(5 * time.Minute))
		if checked != each {
			return fmt.Errorf("%d passwords were checked, want %d", checked, each)
		}
		return nil
	})
}
