// Package txnclient holds the simulated transactional producer and read_committed consumer. They
// record what they do in a transaction.History.
package txnclient

import (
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
	client.Router
	History *transaction.History

	lastAddr string // the address that the last request went to
	// unanswered is set when a request got no response, and so may still reach the broker later.
	unanswered bool
}

// New returns a client without connections.
func New(e client.Env, h *transaction.History) *Client {
	c := &Client{Env: e, History: h}
	c.AskAnyBroker = func(t *task.T, req kmsg.Request) kmsg.Response {
		resp, _ := c.once(t, client.AnyBroker{}, req)
		return resp
	}
	return c
}

// Partition is a partition of a topic.
type Partition = client.Partition

// once sends a request one time. Without a response the code is NETWORK_EXCEPTION.
func (c *Client) once(t *task.T, to client.Destination, req kmsg.Request) (kmsg.Response, int16) {
	addr := to.Locate(t, &c.Router)
	if addr == "" {
		return nil, kerr.NetworkException.Code
	}
	c.lastAddr = addr
	link := c.LinkTo(addr)
	if !link.Open(t) {
		return nil, kerr.NetworkException.Code
	}
	resp := link.Call(t, req)
	if resp == nil {
		c.unanswered = true
		return nil, kerr.NetworkException.Code
	}
	return resp, wiretap.FirstError(resp)
}

// call sends a request, and retries it after a retriable error, for up to attemptsMax attempts.
func (c *Client) call(t *task.T, to client.Destination, req kmsg.Request) (resp kmsg.Response, code int16) {
	for range attemptsMax {
		resp, code = c.once(t, to, req)
		if code != kerr.ConcurrentTransactions.Code && !kerr.IsRetriable(kerr.ErrorForCode(code)) {
			break
		}
		c.RerouteAll()
		c.sleep(t, 5*time.Millisecond, 500*time.Millisecond)
	}
	c.report(to, req, code)
	return resp, code
}

// report adds a request to the run's timeline.
func (c *Client) report(to client.Destination, req kmsg.Request, code int16) {
	if c.OnRequest == nil {
		return
	}
	r := client.Request{Key: kmsg.Key(req.Key()), Code: code}
	switch to := to.(type) {
	case Partition:
		r.Topic, r.Partition = to.Topic.Name, to.String()
	case client.Coordinator:
		r.Group = to.Key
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
