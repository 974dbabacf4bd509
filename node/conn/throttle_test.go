package conn

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"seedlog/clock/task"
)

// muteFor returns a test option whose handler mutes the connection for the duration d after each request. The
// handler holds back its replies to Produce requests, and answers others at once. The option also sets the
// idle timeout to 10 s.
func muteFor(d time.Duration) func(e *env) {
	return func(e *env) {
		e.cfg.IdleMaxMs = 10_000
		e.svc.serve = func(_ *task.T, r *Request, reply *Reply) {
			r.Conn.Mute(d)
			if r.Key == keyProduce {
				e.svc.park(reply)
			} else {
				reply.SendBody([]byte("ok"))
			}
		}
	}
}

func TestIdleTimeoutClosesAMutedConnection(t *testing.T) {
	onSim(t, 4, calm, muteFor(time.Minute), func(e *env, t *task.T) error {
		c, err := e.dial(t)
		if err != nil {
			return err
		}
		began := t.Now()
		if err := errors.Join(c.send(t, 3, 1, nil), c.expect(t, 1, []byte("ok")), c.send(t, 3, 1, nil), c.expectClosed(t)); err != nil {
			return err
		}
		if d := t.Now().Sub(began); d < 10*time.Second || d > 21*time.Second {
			return fmt.Errorf("closed after %v", d)
		}
		ev, err := e.events.closed(t, 0)
		if err == nil && (ev.Reason != "idle" || ev.Bad) {
			err = fmt.Errorf("event %+v", ev)
		}
		return err
	})
}

func TestMutedConnectionStaysOpenWhileAResponseIsDue(t *testing.T) {
	onSim(t, 4, calm, muteFor(30*time.Second), func(e *env, t *task.T) error {
		c, err := e.dial(t)
		if err != nil {
			return err
		}
		began := t.Now()
		if err := errors.Join(c.send(t, keyProduce, 3, nil), c.send(t, 3, 1, nil)); err != nil {
			return err
		}
		t.Sleep(began.Add(25 * time.Second))
		e.svc.take(0).SendBody([]byte("late"))
		if err := errors.Join(c.expect(t, 1, []byte("late")), c.expect(t, 2, []byte("ok"))); err != nil {
			return err
		}
		if d := t.Now().Sub(began); d < 30*time.Second {
			return fmt.Errorf("the next request was served after %v", d)
		}
		return nil
	})
}
