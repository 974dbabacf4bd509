package script

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/observers/wiretap"
)

// Client is a script's client: a task with one connection. A request without a response ends the script, except in
// [Client.Try].
type Client struct {
	*Script
	T     *task.T
	Plain *client.Plain
	// ProduceTimeout is the timeout in Produce requests. 0 means the client's request timeout.
	ProduceTimeout time.Duration
	// prompt means that no fault delays the client, so that a request without a response is a late response.
	prompt bool
}

// serve runs fn as a client with the given connection, and then closes that.
func (s *Script) serve(t *task.T, p *client.Plain, fn func(*Client)) {
	defer p.Close()
	s.run(func() { fn(&Client{Script: s, T: t, Plain: p}) })
}

// Client runs fn as a client of any broker, and waits until it returns.
func (s *Script) Client(what string, fn func(*Client)) {
	s.Do(what, time.Minute, func(t *task.T, e *client.Env) { s.serve(t, client.Open(t, e), fn) })
}

// ClientAt is like Client, for the node with the given id.
func (s *Script) ClientAt(id int32, what string, fn func(*Client)) {
	s.Do(what, 2*time.Minute, func(t *task.T, e *client.Env) {
		e.RequestTimeout = 20 * time.Second
		s.serve(t, client.OpenAt(t, e, s.Node(id).Addr()), fn)
	})
}

// Pending is a client that runs in the background.
type Pending struct {
	Done bool
	// Code and Err are the result of the request in [Script.StartRequest].
	Code int16
	Err  error
}

// Finished returns p.Done, as a condition for [Script.Until].
func (p *Pending) Finished() bool { return p.Done }

// Background starts fn as a client of the listener at addr, with the given request timeout. It does not wait.
func (s *Script) Background(addr, what string, timeout time.Duration, fn func(*Client)) *Pending {
	p := new(Pending)
	e, group := s.Env(timeout)
	group.Go(what, func(t *task.T) {
		s.serve(t, client.OpenAt(t, &e, addr), fn)
		p.Done = true
	})
	return p
}

// StartRequest sends one request to a node in the background. That node may crash before it responds.
func (s *Script) StartRequest(id int32, what string, timeout time.Duration, request func(*Client) kmsg.Request) (p *Pending) {
	p = s.Background(s.Node(id).Addr(), what, timeout, func(c *Client) {
		resp, err := c.Try(request(c))
		p.Err = err
		if err == nil {
			p.Code = wiretap.FirstError(resp)
		}
	})
	return p
}

// AwaitResponse checks that a pending request gets a response with the wanted error within limit.
func (s *Script) AwaitResponse(p *Pending, limit time.Duration, want *kerr.Error, what string) {
	s.World.Run(func() bool { return p.Done || s.Aborted() }, limit)
	s.Must(p.Done, checker.TimelyResponses, "%s: no response within %v", what, limit)
	s.NoError(p.Err, what)
	s.ExpectCode(p.Code, want, what)
}

// Go runs fn in a new task of the same client, on a connection of its own. It does not wait.
func (c *Client) Go(what string, fn func(*Client)) {
	c.T.Go(what, func(t *task.T) { c.serve(t, client.Open(t, c.Plain.Env), fn) })
}

// Another runs fn on a second connection, which has the given client ID.
func (c *Client) Another(clientID string, fn func(*Client)) {
	e := *c.Plain.Env
	e.Name = clientID
	c.serve(c.T, client.Open(c.T, &e), fn)
	c.need(true)
}

// Sleep pauses the client.
func (c *Client) Sleep(d time.Duration) {
	c.T.Sleep(c.T.Now().Add(d))
	c.need(true)
}

// Retry is like [Script.Retry], for a client.
func (c *Client) Retry(times int, pause time.Duration, step func() bool) bool {
	for range times {
		if step() {
			return true
		}
		c.Sleep(pause)
	}
	return false
}

// NoError ends the script on a connection's error.
func (c *Client) NoError(err error, what string) {
	c.Must(!c.prompt || !errors.Is(err, net.ErrTimeout), checker.TimelyResponses, "%s gets no response, although no fault delays it", what)
	c.Script.NoError(err, what)
}

// Try sends a request, and returns the response or the connection's error.
func (c *Client) Try(req kmsg.Request) (kmsg.Response, error) { return c.Plain.Call(c.T, req) }

// Post sends a request, and does not wait for a response.
func (c *Client) Post(req kmsg.Request) {
	c.NoError(c.Plain.Conn.Send(c.T, req, c.T.Now().Add(c.Plain.RequestTimeout)), kmsg.NameForKey(req.Key()))
}

func (c *Client) exchange(req kmsg.Request) kmsg.Response {
	resp, err := c.Try(req)
	c.NoError(err, kmsg.NameForKey(req.Key()))
	return resp
}

// Call sends a request, and returns its response.
func (c *Client) Call[R kmsg.Response](req wire.Request[R]) R { return c.exchange(req).(R) }

// Code sends a request, and returns the first error code in its response, or 0.
func (c *Client) Code(req kmsg.Request) int16 { return wiretap.FirstError(c.exchange(req)) }

// Expect is like Call, but the first error in the response must be want. A nil error stands for success.
func (c *Client) Expect[R kmsg.Response](req wire.Request[R], want *kerr.Error, what string) R {
	resp := c.Call(req)
	c.ExpectCode(wiretap.FirstError(resp), want, what)
	return resp
}

// Succeed is like Call, but the response must have no error.
func (c *Client) Succeed[R kmsg.Response](req wire.Request[R]) R {
	return c.Expect(req, nil, kmsg.NameForKey(req.Key()))
}

// RetryWhileStale calls ask, which sends a request and returns its error code. It repeats the call for up to ten seconds
// while the error shows that the broker's metadata is stale.
func (c *Client) RetryWhileStale(ask func() int16) {
	for until := c.T.Now().Add(10 * time.Second); ; c.Sleep(50 * time.Millisecond) {
		code := ask()
		stale := code == kerr.UnknownTopicOrPartition.Code || code == kerr.NotLeaderForPartition.Code
		if !stale || c.T.Now() >= until {
			return
		}
	}
}

// CallCoordinator is like Call, but repeats the request while the coordinator is unavailable or loading.
func (c *Client) CallCoordinator[R kmsg.Response](req wire.Request[R]) (resp R) {
	answered := c.Retry(100, 100*time.Millisecond, func() bool {
		resp = c.Call(req)
		return !wire.NeedsOtherCoordinator(wiretap.FirstError(resp))
	})
	c.Must(answered, checker.Liveness, "no coordinator answers %s", kmsg.NameForKey(req.Key()))
	return resp
}

// FindCoordinator looks up the coordinator of group "g". As a side effect, the broker creates __consumer_offsets.
func (c *Client) FindCoordinator() { c.CallCoordinator(wire.FindCoordinator(3, 0, "g")) }

// CommitOffset commits an offset for partition 0 of topic "t" as the given member of group "g", and returns
// the error code.
func (c *Client) CommitOffset(member string, generation int32, offset int64) int16 {
	return c.Code(wire.Member{Group: "g", ID: member, Generation: generation}.Commit(7, "t", offset, 0))
}

// Delete deletes an existing topic.
func (c *Client) Delete(topic string) {
	c.Expect(wire.DeleteTopic(5, c.Plain.RequestTimeout, topic), nil, "delete "+topic)
}

// DeleteRecords deletes the records of partition 0 below an offset.
func (c *Client) DeleteRecords(topic *client.Topic, below int64) {
	c.Succeed(wire.DeleteRecords(2, 5*time.Second, topic.Name, 0, below))
}

// Alter sets settings of a resource.
func (c *Client) Alter(kind kmsg.ConfigResourceType, name string, settings ...[2]string) {
	c.Succeed(wire.SetConfigs(1, kind, name, settings...))
}
