package conn

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"seedlog/clock/task"
)

func TestTheOldestUnreadResponseIsEvicted(t *testing.T) {
	const size = 1 << 20
	onSim(t, 4, calm, func(e *env) {
		e.svc.serve = func(t *task.T, r *Request, reply *Reply) { reply.SendBody(make([]byte, size)) }
	}, func(e *env, t *task.T) error {
		e.budget.unread.limit = 2 * size
		var clients []*client
		for range 3 {
			c, err := e.dial(t)
			if err != nil {
				return err
			}
			if err := c.send(t, 3, 1, nil); err != nil {
				return err
			}
			clients = append(clients, c)
			t.Sleep(t.Now().Add(time.Second))
		}
		ev, err := e.events.closed(t, 0)
		if err != nil || !ev.Bad || ev.Remote != clients[0].nc.LocalAddr() || !strings.Contains(ev.Reason, "unread response") {
			return fmt.Errorf("closed: %+v, %v", ev, err)
		}
		// A response no longer counts against the limit once it is read, so the third client's requests never evict
		// the second client.
		for corr := range int32(3) {
			if err := clients[2].expect(t, corr+1, make([]byte, size)); err != nil {
				return err
			}
			if err := clients[2].send(t, 3, 1, nil); err != nil {
				return err
			}
		}
		return clients[1].expect(t, 1, make([]byte, size))
	})
}
