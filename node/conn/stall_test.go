package conn

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
)

// acknowledge configures the test's Service to answer every request with "ok".
func acknowledge(e *env) {
	e.svc.serve = func(_ *task.T, _ *Request, reply *Reply) { reply.SendBody([]byte("ok")) }
}

// sendPart opens a connection and sends only the start of a Produce request. size is the length of the whole
// body, `first` is how many bytes to send at once, and drip is how many more to send each second.
func (e *env) sendPart(t *task.T, size, first, drip int) (*client, error) {
	c, err := e.dial(t)
	if err != nil {
		return nil, err
	}
	frame := frameOf(0, 3, 1, nil, false, make([]byte, size))
	e.svc.group.Go("slow", func(t *task.T) {
		for n := first; n > 0 && c.write(t, frame[:n]) == nil; n = min(drip, len(frame)) {
			frame = frame[n:]
			t.Sleep(t.Now().Add(time.Second))
		}
	})
	return c, nil
}

// servedWithin sends a request with the given API key and body size on a new connection. It returns an error
// unless the response "ok" arrives within the time limit.
func (e *env) servedWithin(t *task.T, limit time.Duration, key int16, size int) error {
	began := t.Now()
	c, err := e.dial(t)
	if err != nil {
		return err
	}
	defer c.nc.Close()
	if err := errors.Join(c.send(t, key, 3, make([]byte, size)), c.expect(t, 1, []byte("ok"))); err != nil {
		return err
	}
	if took := t.Now().Sub(began); took > limit {
		return fmt.Errorf("a request of %d bytes took %v, want at most %v", size, took, limit)
	}
	return nil
}

func TestAFrameIsChargedAsItArrives(t *testing.T) {
	for _, sent := range []int{8, 9000, 70_000, 600_000} {
		onSim(t, 1, calm, nil, func(e *env, t *task.T) error {
			_, err := e.sendPart(t, 9<<20, sent, 0)
			t.Sleep(t.Now().Add(5 * time.Second))
			if used, _ := e.budget.Used(); used > int64(growth*sent) || (sent > smallMax && used < int64(sent)) {
				return fmt.Errorf("%d bytes are charged for %d that arrived", used, sent)
			}
			return err
		})
	}
}

func TestStalledFramesDoNotHoldUpOthers(t *testing.T) {
	for name, c := range map[string]struct{ clients, size, first, drip int }{
		"announced only":  {40, 2 << 20, 8, 0},
		"begun":           {12, 2 << 20, 20_000, 0},
		"almost complete": {6, 500_000, 499_000, 0},
		"trickling":       {3, 8 << 20, 3 << 20, 40_000},
	} {
		t.Run(name, func(t *testing.T) {
			onSim(t, 2, calm, acknowledge, func(e *env, t *task.T) error {
				e.budget.shares.limit = 1 << 20
				for range c.clients {
					if _, err := e.sendPart(t, c.size, c.first, c.drip); err != nil {
						return err
					}
				}
				t.Sleep(t.Now().Add(time.Second))
				return errors.Join(e.servedWithin(t, 4*time.Second, 0, 27_000), e.servedWithin(t, 10*time.Second, 0, 900_000))
			})
		})
	}
}

func TestANewRequestPassesAQueueOfSilentOnes(t *testing.T) {
	onSim(t, 2, calm, acknowledge, func(e *env, t *task.T) error {
		e.budget.shares.limit = 256 << 10
		for range 40 {
			if _, err := e.sendPart(t, 100_000, 70_000, 0); err != nil {
				return err
			}
		}
		t.Sleep(t.Now().Add(time.Second))
		return errors.Join(e.servedWithin(t, 3*time.Second, 0, 100_000), e.servedWithin(t, 3*time.Second, 0, 100_000))
	})
}

func TestTheNodesOwnStallsDoNotCountAgainstAFrame(t *testing.T) {
	var a arrival
	now := clock.Instant(0).Add(time.Hour)
	a.watch(1<<20, now)
	now = now.Add(time.Minute)
	if a.alive.stalled(now) || a.keepsPace.stalled(now) {
		t.Error("a frame is stalled although its task has not run")
	}
	a.read++
	a.note(now)
	if a.alive.stalled(now) || a.keepsPace.stalled(now) {
		t.Error("a frame is stalled after its task's first read")
	}
	for range stallTime / pollTime {
		now = now.Add(pollTime)
		a.note(now)
	}
	if !a.alive.stalled(now) {
		t.Error("a frame is not stalled although its task waited for it")
	}
}

func TestSlowClientsOfSimilarSizesDoNotCloseEachOther(t *testing.T) {
	for _, rate := range []int{20_000, 50_000} {
		onSim(t, 2, calm, acknowledge, func(e *env, t *task.T) error {
			e.budget.shares.limit = 64 << 10
			a, errA := e.sendPart(t, 1_000_000, 100_000, rate)
			t.Sleep(t.Now().Add(time.Second))
			b, errB := e.sendPart(t, 800_000, 100_000, rate)
			return errors.Join(errA, errB, a.expect(t, 1, []byte("ok")), b.expect(t, 1, []byte("ok")))
		})
	}
}

func TestOnlyTheLargestLaggingFrameGivesWay(t *testing.T) {
	b := &Budget{shares: newShares(128 << 20), queue: []*claim{{a: &arrival{size: 20_000}}}}
	now := clock.Instant(0).Add(time.Minute)
	for _, size := range []int{1 << 20, 4 << 20, 2 << 20} {
		a := &arrival{conn: new(Conn), size: size, charge: charge{bytes: int64(size)}}
		a.alive.restart(aliveBytes, 0, now)
		b.arriving = append(b.arriving, a)
	}
	if got := b.stalledConns(now); len(got) != 1 || got[0] != b.arriving[1].conn {
		t.Errorf("%d connections give way, want only that of the largest frame", len(got))
	}
}

// The queue for frame memory begins with many frames whose client has used up its share of the memory. A scan
// of the queue gives up after refusalsMax such frames, before it reaches the last frame. That frame must still
// get its memory.
func TestAFrameBehindALongQueueGetsFreeMemory(t *testing.T) {
	onSim(t, 2, calm, nil, func(_ *env, t *task.T) error {
		b := NewBudget(t.Runtime(), 4<<20)
		frame := func(owner string) *arrival { return &arrival{owner: owner, size: 16 << 10, read: firstBytes} }
		fill := func(owner string) (held []buffer) {
			for a := frame(owner); b.tryGrow(a) != nil; a = frame(owner) {
				held = append(held, b.finish(a, nil))
			}
			return held
		}
		fill("greedy")
		held := fill("other")
		waiters, served := t.Group().Sub("waiters"), false
		for range 2 * refusalsMax {
			waiters.Go("greedy", func(t *task.T) { b.grow(t, frame("greedy")) })
		}
		t.Sleep(t.Now().Add(time.Second))
		waiters.Go("other", func(t *task.T) { served = b.grow(t, frame("other")) != nil })
		t.Sleep(t.Now().Add(time.Second))
		held[0].release()
		t.Sleep(t.Now().Add(2 * sweepDelay))
		waiters.Stop()
		waiters.Wait(t)
		if !served || len(b.queue) > 0 {
			return fmt.Errorf("served: %v, %d claims are left", served, len(b.queue))
		}
		return nil
	})
}

// The test sends frames that together need many times the memory limit, and the server reads a part of each
// before any is complete. Every frame must still arrive in full and unchanged.
func TestPartlyReadFramesAllCompleteIntact(t *testing.T) {
	onSim(t, 6, calm, nil, func(e *env, t *task.T) error {
		const limit, largest = 256 << 10, 512 << 10
		e.budget.shares.limit = limit
		senders := t.Group().Sub("senders")
		for i := range 12 {
			senders.Go("sender", func(t *task.T) {
				body := bytes.Repeat(fmt.Appendf(nil, "sender %d;", i), 1000+4000*i)
				c, err := e.dial(t)
				for corr := int32(1); corr <= 2 && err == nil; corr++ {
					frame := frameOf(0, 3, corr, nil, false, body)
					err = c.write(t, frame[:len(frame)/2])
					t.Sleep(t.Now().Add(100 * time.Millisecond))
					if used, _ := e.budget.Used(); used > limit+largest {
						e.t.Errorf("%d bytes are in use", used)
					}
					err = errors.Join(err, c.write(t, frame[len(frame)/2:]), c.expect(t, corr, body))
				}
				if err != nil {
					e.t.Error(err)
				}
			})
		}
		senders.Wait(t)
		return nil
	})
}

func TestEveryOwnerLeavesRoom(t *testing.T) {
	s := newShares(128 << 20)
	fill := func(owner string, n int64) int64 {
		for s.exchange(charge{}, charge{owner, earned, n}) {
		}
		return s.heldBy(owner) >> 20
	}
	if held := fill("a", 1<<20); held != 95 {
		t.Errorf("the only owner holds %d MiB of 128, want just under three quarters", held)
	}
	if !s.exchange(charge{}, charge{"a", earned, 32 << 10}) {
		t.Error("its large frames leave no room for a small one")
	}
	if held := fill("b", 1<<20); held != 24 {
		t.Errorf("the second owner holds %d MiB, want three quarters of the other 33", held)
	}
	if s.canEverHold(charge{"c", earned, 100 << 20}) {
		t.Error("one frame may take most of the budget")
	}
}

// fetchesAreNodes is a Config.Origin that classifies the test client's Fetch requests as FromNode.
func fetchesAreNodes(_ *Conn, key, _ int16, clientID []byte) Origin {
	if key == keyFetch && string(clientID) == "tester" {
		return FromNode
	}
	return FromClient
}

func TestNodesDoNotWaitForTheMemoryOfClients(t *testing.T) {
	onSim(t, 2, calm, func(e *env) {
		e.svc.serve = func(_ *task.T, r *Request, reply *Reply) {
			if r.Key == keyProduce {
				e.svc.park(reply) // leave the request unanswered, so that its frame keeps using memory
			} else {
				reply.SendBody([]byte("ok"))
			}
		}
	}, func(e *env, t *task.T) error {
		ln, err := e.server.Listen(t, ":9093")
		if err != nil {
			return err
		}
		cfg := Config{Name: "SHARED", Budget: NewBudget(t.Runtime(), 1), NodeBudget: e.budget, Origin: fetchesAreNodes}
		e.group.Go("shared", func(t *task.T) { Serve(t, cfg, ln, e.svc) })
		e.addr = ln.Addr()
		c, err := e.dial(t)
		if err != nil {
			return err
		}
		return errors.Join(c.send(t, 0, 3, make([]byte, 20_000)), e.svc.waitParked(t, 1), e.servedWithin(t, time.Second, keyFetch, 20_000))
	})
}

func TestAFullListenerServesNodes(t *testing.T) {
	onSim(t, 4, calm, func(e *env) {
		acknowledge(e)
		e.cfg.MaxConnections, e.cfg.Origin = func() int { return 2 }, fetchesAreNodes
	}, func(e *env, t *task.T) error {
		var clients []*client
		for range 8 {
			c, err := e.dial(t)
			if err == nil {
				err = c.send(t, 3, 1, nil)
			}
			if err != nil {
				return err
			}
			clients = append(clients, c)
			t.Sleep(t.Now().Add(100 * time.Millisecond))
		}
		if err := e.servedWithin(t, 3*time.Second, keyFetch, 10); err != nil {
			return err
		}
		first := clients[0] // this connection must not have been closed to make room for another
		return errors.Join(first.expect(t, 1, []byte("ok")), first.send(t, 3, 1, nil), first.expect(t, 2, []byte("ok")))
	})
}

func TestSilentConnectionsGiveUpTheirSlots(t *testing.T) {
	onSim(t, 4, calm, func(e *env) {
		acknowledge(e)
		e.cfg.MaxConnections = func() int { return 3 }
	}, func(e *env, t *task.T) error {
		for range 6 {
			if _, err := e.dial(t); err != nil {
				return err
			}
		}
		t.Sleep(t.Now().Add(100 * time.Millisecond))
		return e.servedWithin(t, 5*time.Second, 3, 10)
	})
}

func TestOnlyAnIdleConnectionGivesUpItsSlot(t *testing.T) {
	onSim(t, 2, calm, func(e *env) {
		e.cfg.MaxConnections = func() int { return 3 }
		e.svc.serve = func(_ *task.T, r *Request, reply *Reply) {
			if r.Key == keyFetch {
				e.svc.park(reply)
			} else {
				reply.SendBody([]byte("ok"))
			}
		}
	}, func(e *env, t *task.T) error {
		delayed, err1 := e.dial(t)
		sending, err2 := e.sendPart(t, 1_000_000, 40_000, 40_000)
		idle, err3 := e.dial(t)
		if err := errors.Join(err1, err2, err3); err != nil {
			return err
		}
		if err := errors.Join(delayed.send(t, keyFetch, 3, nil), idle.send(t, 3, 1, nil), idle.expect(t, 1, []byte("ok"))); err != nil {
			return err
		}
		t.Sleep(t.Now().Add(time.Duration(majorityIdleTime) + time.Second))
		e.client = e.server // dial from the server's own machine, so that the next connection has a different IP address
		if err := e.servedWithin(t, time.Second, 3, 10); err != nil {
			return err
		}
		e.svc.take(0).SendBody([]byte("ok"))
		return errors.Join(delayed.expect(t, 1, []byte("ok")), sending.expect(t, 1, []byte("ok")), idle.expectClosed(t))
	})
}

func TestTheOwnerThatHoldsMostLosesItsOldest(t *testing.T) {
	h := holders{list: []holding{{owner: "a", bytes: 5}, {owner: "b", bytes: 3}, {owner: "b", bytes: 1}}}
	if got := h.victim(holding{owner: "b", bytes: 2}); got != 1 {
		t.Errorf("holding %d makes room for b, want its own oldest", got)
	}
	if got := h.victim(holding{owner: "c", bytes: 2}); got != 0 {
		t.Errorf("holding %d makes room for c, want that of a", got)
	}
}
