// Package model holds clients that predict each response from their own model of the broker's state. They send
// random valid and invalid requests, in every API version, while faults are injected. When a fault makes the
// outcome of a request unknown, a client discards its model and starts again, so a fault never causes a false
// report.
package model

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/wiretap"
)

// Client holds the fields and helper methods that all of this package's clients have in common.
type Client struct {
	client.Env
	Run *harness.Run
	T   *task.T

	idleSteps int // how many steps in a row have taken no time
}

// conn is a connection to one process. After the first error every call fails.
type conn struct {
	*Client
	link *client.Link
}

func (c *Client) dial(addr string) *conn {
	k := &conn{c, c.NewLink(addr)}
	k.link.Open(c.T)
	return k
}

func (c *Client) dialAny() *conn { return c.dial(c.Pick(c.Run.BrokerNodes...).Addr()) }

// dialLeader connects to the broker that leads the partition according to the committed metadata. If no leader
// is known, it connects to any broker.
func (c *Client) dialLeader(topic *client.Topic, index int32) *conn {
	if m := c.Run.Monitor; m != nil {
		if p := m.Quorum.State.Find(topic.ID, index); p != nil && p.Leader > 0 {
			return c.dial(c.Run.BrokerNodes[p.Leader-1].Addr())
		}
	}
	return c.dialAny()
}

// findCoordinator returns the address of a group's coordinator, or "".
func (c *conn) findCoordinator(group string) string {
	return wire.Coordinator(c.call(wire.FindCoordinator(c.Version(0, 3), 0, group)))
}

func (c *conn) close() {
	if c != nil {
		c.link.Close()
	}
}

func (c *conn) send(req kmsg.Request) { c.link.Send(c.T, req) }

// receive returns the next response, or nil if the connection has failed or the request times out.
func (c *conn) receive() kmsg.Response { return c.link.Receive(c.T) }

// call sends req and returns its response, or nil if none arrives.
func (c *conn) call(req kmsg.Request) kmsg.Response {
	c.send(req)
	return c.receive()
}

// ask is like call, with a response of the request's own type.
func (c *conn) ask[R kmsg.Response](req wire.Request[R]) (resp R, ok bool) {
	resp, ok = c.call(req).(R)
	return resp, ok
}

// code is like call, but returns the response's first error code, or noResponse.
func (c *conn) code(req kmsg.Request) int16 {
	if resp := c.call(req); resp != nil {
		return wiretap.FirstError(resp)
	}
	return noResponse
}

// noResponse stands for the error code of a response that did not arrive.
const noResponse int16 = math.MinInt16

// pause sleeps for a random time of up to d, or up to d/4 in a run that concentrates on one subsystem
// (harness.Profile). It reports whether the client should go on.
func (c *Client) pause(d time.Duration) bool {
	if c.Run.Profile != nil {
		d /= 4
	}
	return c.rest(d)
}

// rest sleeps for up to d and reports whether the client should go on.
func (c *Client) rest(d time.Duration) bool {
	return c.T.Sleep(c.T.Now().Add(time.Duration(c.Rand.Int64N(int64(d))))) && !c.Enough()
}

// step performs one of the operations that are in the client's Repertoire, which knows them by kind and position.
func (c *Client) step(kind string, operations ...func()) {
	names := make([]string, len(operations))
	for i := range names {
		names[i] = kind + strconv.Itoa(i)
	}
	before := c.T.Now()
	operations[slices.Index(names, c.Operation(names...))]()

	// A Repertoire may have only operations that return at once, such as a request on a closed connection. The client must
	// then let time pass, or its loop would never end.
	const idleStepsMax = 100
	c.idleSteps++
	if c.T.Now() != before {
		c.idleSteps = 0
	} else if c.idleSteps > idleStepsMax {
		c.rest(time.Second)
	}
}

// The function "is" reports whether code matches one of errs.
func is(code int16, errs ...*kerr.Error) bool {
	return slices.ContainsFunc(errs, func(e *kerr.Error) bool { return e.Code == code })
}

// now returns the current logical time, which is the number of trace events so far.
func (c *Client) now() uint64 { return c.Run.World.Trace.Count() }

// lostSince reports whether a topic has lost records for a permitted reason, such as an unclean election,
// since the given time. That time is an earlier result of [Client.now].
func (c *Client) lostSince(topic *client.Topic, events uint64) bool {
	return c.Run.LostSince(topic.Name, events)
}
