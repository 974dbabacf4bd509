// Package txnclient holds the simulated transactional producer and read_committed consumer. They
// record what they do in a transaction.History.
package txnclient

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/transaction"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
	"seedlog/scenarios/harness"
	"seedlog/scenarios/observers/wiretap"
)

// attemptsMax is the maximum number of times that a request is sent.
const attemptsMax = 12

// Client sends requests to leaders and coordinators. It is not safe for concurrent use.
type Client struct {
	client.Env
	History *transaction.History
	// RediscoverOdds is the "one in n" rate of requests before which the client looks for its coordinator again, as
	// a real client does after a disconnect. The broker that it asks may name a replaced one.
	RediscoverOdds int

	conns        map[string]*client.Link
	coordinators map[coordinator]string
	lastAddr     string // the address that the last request went to
	// unanswered is set when a request got no response, and so may still reach the broker later.
	unanswered bool
}

// New returns a client without connections.
func New(e client.Env, h *transaction.History) *Client {
	return &Client{Env: e, History: h, conns: map[string]*client.Link{}, coordinators: map[coordinator]string{}}
}

// Close closes the connections.
func (c *Client) Close() {
	for _, addr := range slices.Sorted(maps.Keys(c.conns)) {
		c.conns[addr].Close()
	}
	c.CloseRoutes()
}

// Partition is a partition of a topic.
type Partition = client.Partition

// destination says where a request goes: to a Partition's leader, to a coordinator, or to a broker.
type destination any

// broker is a broker's address.
type broker string

func (c *Client) anyBroker() broker {
	if c.Routes == nil {
		return broker(c.Addr)
	}
	return broker(c.Pick(c.Routes.Bootstrap...))
}

type coordinator struct {
	kind int8
	key  string
}

func groupCoordinator(id string) coordinator { return coordinator{0, id} }
func txnCoordinator(id string) coordinator   { return coordinator{1, id} }

// find returns the address of a destination, or "" if that is unknown.
func (c *Client) find(t *task.T, to destination) string {
	switch to := to.(type) {
	case Partition:
		addr, _ := c.Find(t, to.Topic, to.Index)
		return addr
	case coordinator:
		if c.coordinators[to] == "" || c.OneIn(c.RediscoverOdds) {
			resp, _ := c.once(t, c.anyBroker(), wire.FindCoordinator(c.Version(1, 3), to.kind, to.key))
			c.coordinators[to] = wire.Coordinator(resp)
		}
		return c.coordinators[to]
	}
	return string(to.(broker))
}

// once sends a request one time. Without a response the code is NETWORK_EXCEPTION.
func (c *Client) once(t *task.T, to destination, req kmsg.Request) (kmsg.Response, int16) {
	addr := c.find(t, to)
	if addr == "" {
		return nil, kerr.NetworkException.Code
	}
	c.lastAddr = addr
	if c.conns[addr] == nil {
		c.conns[addr] = &client.Link{Addr: addr}
	}
	if !c.conns[addr].Open(t, &c.Env) {
		return nil, kerr.NetworkException.Code
	}
	resp := c.conns[addr].Call(t, &c.Env, req)
	if resp == nil {
		c.unanswered = true
		return nil, kerr.NetworkException.Code
	}
	return resp, wiretap.FirstError(resp)
}

// call sends a request, and retries it after a retriable error, for up to attemptsMax attempts.
func (c *Client) call(t *task.T, to destination, req kmsg.Request) (resp kmsg.Response, code int16) {
	for range attemptsMax {
		resp, code = c.once(t, to, req)
		if code != kerr.ConcurrentTransactions.Code && !kerr.IsRetriable(kerr.ErrorForCode(code)) {
			break
		}
		c.Outdated()
		clear(c.coordinators)
		c.sleep(t, 5*time.Millisecond, 500*time.Millisecond)
	}
	c.report(to, req, code)
	return resp, code
}

// report adds a request to the run's timeline.
func (c *Client) report(to destination, req kmsg.Request, code int16) {
	if c.OnRequest == nil {
		return
	}
	r := client.Request{Key: kmsg.Key(req.Key()), Code: code}
	switch to := to.(type) {
	case Partition:
		r.Topic, r.Partition = to.Topic.Name, to.String()
	case coordinator:
		r.Group = to.key
	}
	c.OnRequest(r)
}

func (c *Client) sleep(t *task.T, lo, hi time.Duration) {
	t.Sleep(t.Now().Add(harness.LogUniform(c.Rand, lo, hi)))
}

// AbortHanging aborts the open transaction that starts at the given offset of p, as an operator does with
// kafka-transactions.sh. It reports whether the leader acknowledged the abort.
func (c *Client) AbortHanging(t *task.T, p Partition, offset int64) bool {
	resp, code := c.call(t, p, wire.DescribeProducers(p.Topic.Name, p.Index))
	if code != 0 {
		return false
	}
	for _, x := range resp.(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ActiveProducers {
		if x.CurrentTxnStartOffset == offset {
			_, code := c.call(t, p, wire.AbortHanging(x, p.Topic.Name, p.Index))
			return code == 0
		}
	}
	return false
}
