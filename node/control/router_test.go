package control_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/control"
	"seedlog/node/peer"
	"seedlog/sim/sched"
)

// controllers fakes the other nodes for a router: the current leader and each node's responses.
type controllers struct {
	leader control.Leader
	answer func(t *task.T, addr string, until clock.Instant) (int16, error)
	calls  []string
	ids    []string // the client ids of the calls
	closed int
	busy   int // the number of requests in flight
	most   int // the highest value that c.busy has had
}

type fakePeer struct {
	c      *controllers
	closed task.Event
}

func (l *fakePeer) DoAs(t *task.T, addr, clientID string, req kmsg.Request, until clock.Instant) (kmsg.Response, error) {
	l.c.calls = append(l.c.calls, addr)
	l.c.ids = append(l.c.ids, clientID)
	l.c.busy++
	l.c.most = max(l.c.most, l.c.busy)
	defer func() { l.c.busy-- }()
	code, err := l.c.answer(t, addr, until)
	if code == hang {
		if l.closed.Wait(t, until) == task.TimedOut {
			return nil, errors.New("timed out")
		}
		return nil, errors.New("closed")
	}
	switch resp := req.ResponseKind().(type) {
	case *kmsg.UnregisterBrokerResponse:
		resp.ErrorCode = code
		return resp, err
	case *kmsg.AllocateProducerIDsResponse:
		resp.ErrorCode = code
		return resp, err
	case *kmsg.AlterPartitionResponse:
		resp.ErrorCode = code
		return resp, err
	}
	return nil, errors.New("unexpected request")
}

func (l *fakePeer) Close() { l.c.closed++; l.closed.Set() }

// hang is a fake error code that makes a node never respond.
const hang = 30000

// route runs body in a simulation, with a Router that sends its requests to the fake controllers c. `lines` is
// the router's number of connections, each of which carries one request at a time.
func (c *controllers) route(t *testing.T, lines int, body func(t *task.T, r *control.Router)) {
	s := sched.New(1, sched.DrawConfig(sched.Stream(1, "config")), nil)
	defer s.Close()
	rt := s.NewRuntime("node", sched.ClockParams{})
	main := task.NewGroup(rt, "main")
	main.Go("main", func(tk *task.T) {
		r := control.NewRouter(control.RouterEnv{
			RT: rt, Lines: lines, Process: "node-1/ab", Leader: func() control.Leader { return c.leader },
			Connect: func(string) control.Peer {
				l := &fakePeer{c: c}
				l.closed.Init(rt, "test.line")
				return l
			},
		}, "test")
		body(tk, r)
		r.Close()
	})
	s.Run(func() bool { return rt.Tasks() == 0 }, clock.Never)
	if f := s.Failure(); f != nil {
		t.Fatal(f)
	}
}

// alter and unregister return requests that must not be applied twice. allocate returns a repeatable request.
func alter() kmsg.Request      { return kmsg.NewPtrAlterPartitionRequest() }
func unregister() kmsg.Request { return kmsg.NewPtrUnregisterBrokerRequest() }
func allocate() kmsg.Request   { return kmsg.NewPtrAllocateProducerIDsRequest() }

func TestARequestFindsTheControllerWhileItMoves(t *testing.T) {
	c := &controllers{leader: control.Leader{ID: -1}}
	c.answer = func(tk *task.T, addr string, _ clock.Instant) (int16, error) {
		switch {
		case addr == "one" && len(c.calls) == 1:
			return 0, fmt.Errorf("dial: %w", peer.ErrUnsent)
		case addr == "one":
			c.leader = control.Leader{ID: 2, Epoch: 6, Addr: "two"}
			return kerr.NotController.Code, nil
		}
		return kerr.BrokerIDNotRegistered.Code, nil
	}
	c.route(t, 1, func(tk *task.T, r *control.Router) {
		tk.Go("election", func(tk *task.T) {
			tk.Sleep(tk.Now().Add(300 * time.Millisecond))
			c.leader = control.Leader{ID: 1, Epoch: 5, Addr: "one"}
		})
		resp, offset, err := r.Propose(tk, unregister(), tk.Now().Add(10*time.Second))
		if err != nil || offset != -1 || resp.(*kmsg.UnregisterBrokerResponse).ErrorCode != kerr.BrokerIDNotRegistered.Code {
			t.Errorf("%v %d %v", resp, offset, err)
		}
	})
	if got := fmt.Sprint(c.calls); got != "[one one two]" {
		t.Errorf("asked %v", got)
	}
}

// errLost simulates a lost response.
var errLost = errors.New("connection reset")

// The router numbers its requests, so that the controller can recognize a retry. After a lost response, the
// router retries at the same controller with the same number. The next request gets a new number.
func TestARetryAfterALostResponseKeepsItsNumber(t *testing.T) {
	c := &controllers{leader: control.Leader{ID: 1, Epoch: 5, Addr: "one"}}
	c.answer = func(*task.T, string, clock.Instant) (int16, error) {
		if len(c.calls) <= 2 {
			return 0, errLost
		}
		return kerr.BrokerIDNotRegistered.Code, nil
	}
	c.route(t, 1, func(tk *task.T, r *control.Router) {
		for range 2 {
			resp, _, err := r.Propose(tk, unregister(), tk.Now().Add(10*time.Second))
			if err != nil || resp.(*kmsg.UnregisterBrokerResponse).ErrorCode != kerr.BrokerIDNotRegistered.Code {
				t.Errorf("%v %v", resp, err)
			}
		}
	})
	const first, second = "node-1/ab/test1#1@5", "node-1/ab/test1#2@5"
	if got, want := fmt.Sprint(c.ids), fmt.Sprint([]string{first, first, first, second}); got != want {
		t.Errorf("asked as %v, want %v", got, want)
	}
}

// The controller recognizes a retry by its sequence name and number. Concurrent requests must use different
// sequences, because a sequence has only one request outstanding at a time.
func TestConcurrentRequestsUseSeparateSequences(t *testing.T) {
	c := &controllers{leader: control.Leader{ID: 1, Epoch: 5, Addr: "one"}}
	c.answer = func(tk *task.T, _ string, _ clock.Instant) (int16, error) {
		tk.Sleep(tk.Now().Add(time.Second))
		return 0, nil
	}
	c.route(t, 2, func(tk *task.T, r *control.Router) {
		g := task.NewGroup(tk.Runtime(), "clients")
		for range 2 {
			g.Go("client", func(tk *task.T) { _, _, _ = r.Propose(tk, unregister(), clock.Never) })
		}
		g.Wait(tk)
	})
	if got := fmt.Sprint(c.ids); got != "[node-1/ab/test1#1@5 node-1/ab/test2#1@5]" {
		t.Errorf("asked as %v", got)
	}
}

// A request is resent to the next controller only if it is repeatable, or the previous controller certainly
// did not apply it.
func TestOnlySafeRetriesReachTheNextController(t *testing.T) {
	type answer struct {
		code int16
		err  error
	}
	refusal := answer{kerr.NotController.Code, nil}
	for name, x := range map[string]struct {
		req     func() kmsg.Request
		answers []answer // the first controller's responses, after which it loses the leadership
		asked   string
	}{
		"lost":                 {unregister, []answer{{0, errLost}}, "[node-1/ab/test1#1@5]"},
		"an ISR, lost":         {alter, []answer{{0, errLost}}, "[node-1/ab/test1#1@5]"},
		"unsettled":            {unregister, []answer{{kerr.RequestTimedOut.Code, nil}}, "[node-1/ab/test1#1@5]"},
		"refused":              {unregister, []answer{refusal}, "[node-1/ab/test1#1@5 node-1/ab/test1#2@6]"},
		"lost, refused":        {unregister, []answer{{0, errLost}, refusal}, "[node-1/ab/test1#1@5 node-1/ab/test1#1@5]"},
		"unsent":               {unregister, []answer{{0, peer.ErrUnsent}}, "[node-1/ab/test1#1@5 node-1/ab/test1#2@6]"},
		"lost, unsent":         {unregister, []answer{{0, errLost}, {0, peer.ErrUnsent}}, "[node-1/ab/test1#1@5 node-1/ab/test1#1@5]"},
		"unsent, lost":         {unregister, []answer{{0, peer.ErrUnsent}, {0, errLost}}, "[node-1/ab/test1#1@5 node-1/ab/test1#2@5]"},
		"repeatable, lost":     {allocate, []answer{{0, errLost}}, "[ ]"},
		"repeatable, in doubt": {allocate, []answer{{kerr.RequestTimedOut.Code, nil}}, "[ ]"},
	} {
		c := &controllers{leader: control.Leader{ID: 1, Epoch: 5, Addr: "one"}}
		done := false
		c.answer = func(_ *task.T, addr string, _ clock.Instant) (int16, error) {
			if addr == "two" {
				done = true
				return 0, nil
			}
			if len(c.calls) == len(x.answers) {
				c.leader = control.Leader{ID: 2, Epoch: 6, Addr: "two"}
			}
			a := x.answers[len(c.calls)-1]
			return a.code, a.err
		}
		c.route(t, 1, func(tk *task.T, r *control.Router) {
			began := tk.Now()
			_, _, err := r.Propose(tk, x.req(), tk.Now().Add(time.Minute))
			if done != (err == nil) || (!done && !errors.Is(err, control.ErrUnsettled)) || tk.Now() > began.Add(10*time.Second) {
				t.Errorf("%s: done %v, %v after %v", name, done, err, time.Duration(tk.Now()-began))
			}
		})
		if got := fmt.Sprint(c.ids); got != x.asked {
			t.Errorf("%s: asked as %v, want %v", name, got, x.asked)
		}
	}
}

func TestNobodyLeadsUntilTheDeadline(t *testing.T) {
	c := &controllers{leader: control.Leader{ID: -1}}
	c.route(t, 1, func(tk *task.T, r *control.Router) {
		until := tk.Now().Add(time.Second)
		_, _, err := r.Propose(tk, unregister(), until)
		if !errors.Is(err, control.ErrTimeout) || tk.Now() < until || tk.Now() > until.Add(time.Second) {
			t.Errorf("%v at %v", err, tk.Now())
		}
	})
}

// A paused leader never responds. The router switches to the successor as soon as that is known, without
// waiting for the request's deadline.
func TestALeaderThatHangsIsLeftForItsSuccessor(t *testing.T) {
	c := &controllers{leader: control.Leader{ID: 1, Epoch: 5, Addr: "one"}}
	c.answer = func(_ *task.T, addr string, _ clock.Instant) (int16, error) {
		if addr == "one" {
			return hang, nil
		}
		return 0, nil
	}
	c.route(t, 1, func(tk *task.T, r *control.Router) {
		tk.Go("election", func(tk *task.T) {
			tk.Sleep(tk.Now().Add(time.Second))
			r.LeaderMoved() // the leader has not actually changed, so the request must not be interrupted
			tk.Sleep(tk.Now().Add(time.Second))
			if c.closed != 0 {
				t.Error("cut off from the leader")
			}
			c.leader = control.Leader{ID: 2, Epoch: 6, Addr: "two"}
			r.LeaderMoved()
		})
		began := tk.Now()
		if _, _, err := r.Propose(tk, allocate(), tk.Now().Add(time.Minute)); err != nil {
			t.Error(err)
		}
		if took := time.Duration(tk.Now() - began); took > 10*time.Second {
			t.Errorf("took %v", took)
		}
	})
	if got := fmt.Sprint(c.calls); got != "[one two]" || c.closed != 2 {
		t.Errorf("asked %v, closed %d", got, c.closed)
	}
}

// A request that waited for a connection is sent to the current leader. If it were sent to the paused former
// leader, only the next leader change would interrupt it.
func TestAQueuedRequestGoesToTheCurrentLeader(t *testing.T) {
	c := &controllers{leader: control.Leader{ID: 1, Epoch: 5, Addr: "one"}}
	c.answer = func(_ *task.T, addr string, _ clock.Instant) (int16, error) {
		if addr == "one" {
			return hang, nil
		}
		return 0, nil
	}
	c.route(t, 1, func(tk *task.T, r *control.Router) {
		g := task.NewGroup(tk.Runtime(), "clients")
		began := tk.Now()
		for range 3 {
			g.Go("client", func(tk *task.T) {
				_, _, err := r.Propose(tk, allocate(), tk.Now().Add(time.Minute))
				if took := time.Duration(tk.Now() - began); err != nil || took > 10*time.Second {
					t.Errorf("%v after %v", err, took)
				}
			})
		}
		tk.Sleep(tk.Now().Add(time.Second))
		c.leader = control.Leader{ID: 2, Epoch: 6, Addr: "two"}
		r.LeaderMoved()
		g.Wait(tk)
	})
	if got := fmt.Sprint(c.calls); got != "[one two two two]" {
		t.Errorf("asked %v", got)
	}
}

func TestAQueuedRequestTimesOut(t *testing.T) {
	c := &controllers{leader: control.Leader{ID: 1, Epoch: 5, Addr: "one"}}
	c.answer = func(*task.T, string, clock.Instant) (int16, error) { return hang, nil }
	c.route(t, 2, func(tk *task.T, r *control.Router) {
		g := task.NewGroup(tk.Runtime(), "clients")
		for range 3 {
			g.Go("client", func(tk *task.T) {
				until := tk.Now().Add(time.Second)
				if _, _, err := r.Propose(tk, unregister(), until); !errors.Is(err, control.ErrTimeout) {
					t.Error(err)
				}
			})
		}
		g.Wait(tk)
	})
	if c.most != 2 {
		t.Errorf("%d requests at once on 2 lines", c.most)
	}
}

func TestCloseWakesAllWaitingRequests(t *testing.T) {
	c := &controllers{leader: control.Leader{ID: 1, Epoch: 5, Addr: "one"}}
	c.answer = func(*task.T, string, clock.Instant) (int16, error) { return hang, nil }
	c.route(t, 1, func(tk *task.T, r *control.Router) {
		g := task.NewGroup(tk.Runtime(), "clients")
		for range 3 {
			g.Go("client", func(tk *task.T) {
				if _, _, err := r.Propose(tk, unregister(), clock.Never); !errors.Is(err, control.ErrStopping) {
					t.Error(err)
				}
			})
		}
		tk.Sleep(tk.Now().Add(time.Second))
		r.Close()
		g.Wait(tk)
	})
}

// NOT_CONTROLLER would tell the client that nothing has changed, which is true only of a request that was never sent.
func TestANodeThatStopsAfterALostResponseReportsAnUnknownOutcome(t *testing.T) {
	for failure, unsettled := range map[error]bool{errors.New("connection reset"): true, peer.ErrUnsent: false} {
		c := &controllers{leader: control.Leader{ID: 1, Epoch: 5, Addr: "one"}}
		c.route(t, 1, func(tk *task.T, r *control.Router) {
			c.answer = func(*task.T, string, clock.Instant) (int16, error) {
				r.Close()
				return 0, failure
			}
			_, _, err := r.Propose(tk, unregister(), tk.Now().Add(time.Minute))
			if !errors.Is(err, control.ErrStopping) || errors.Is(err, control.ErrUnsettled) != unsettled {
				t.Errorf("after %v, the error is %v, want an unknown outcome: %t", failure, err, unsettled)
			}
		})
	}
}
