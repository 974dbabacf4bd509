package libclient

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/contract"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/observers/wiretap"
)

// backoff is retry.backoff.ms.
const backoff = 100 * time.Millisecond

// History collects the operations of all clients, in the order of their calls.
type History struct {
	// Now reads the clock that all clients share.
	Now func() time.Duration
	// OnReturn is called for each finished operation.
	OnReturn func(*contract.Op)
	// OnError, if set, is called for each request that fails. err is nil if there was no response.
	OnError func(client string, key kmsg.Key, err *kerr.Error)
	// OnOutcome, if set, is called for each request with the broker's address and the response's error code.
	OnOutcome func(client, addr string, key kmsg.Key, answered bool, code int16)
	// MayHaveForgotten, if set, reports whether faults may have removed a batch that was sent at the given time from
	// the producer snapshots of all in-sync replicas.
	MayHaveForgotten func(sent time.Duration) bool
	// Compacted, if set, reports whether compaction has removed a record of a batch, and the broker at addr has no
	// complete copy of that batch.
	Compacted func(addr string, id BatchID) bool
	// Discarded, if set, reports whether a response of the broker at addr may come from a second quorum, whose state an
	// operator will discard. forwarded is true if the broker passes the request on to the controller.
	Discarded func(addr string, forwarded bool) bool
	ops       []*contract.Op
}

// BatchID identifies a producer's batch in one cluster.
type BatchID struct {
	Partition string
	Producer  int64
	Epoch     int16
	Sequence  int32
}

// Begin records the start of an operation, and returns its entry in the history.
func (h *History) Begin(op contract.Op) *contract.Op {
	op.Call = h.Now()
	h.ops = append(h.ops, &op)
	return &op
}

// Ops returns the operations so far.
func (h *History) Ops() (ops []contract.Op) {
	for _, op := range h.ops {
		ops = append(ops, *op)
	}
	return ops
}

// Client is one instance of a simulated client library, such as one producer or consumer.
type Client struct {
	client.Router
	Library *Library
	History *History
	// Reassigned, if set, reports whether the replica that ReadAll reads has left the partition. The leader then supplies the rest.
	Reassigned func() bool
	// Name identifies this client instance. Unlike Env.Name, it differs between the instances that run on one
	// machine.
	Name string
	// FaultsOver is set if the faults are over. The client can then assume that no response comes from a former
	// leader or coordinator with stale state.
	FaultsOver bool
	// Sessions makes a consumer use fetch sessions.
	Sessions bool
	// FetchWait is fetch.max.wait.ms. Zero selects 200 ms.
	FetchWait time.Duration
	// Rack is client.rack, with which a consumer reads from the closest replica.
	Rack string
	// Padding is appended to the value of each record that the client writes.
	Padding string

	sessions map[string]*session
	// answered is the connection on which the last response arrived, and code is that response's error code.
	answered *client.Conn
	code     int16
	// committedOn is the connection of the last successful offset commit. That commit proves that the broker at
	// its other end was still the group's coordinator at the time committedAt.
	committedOn *client.Conn
	committedAt time.Duration
	// fencing holds the details to record in the history if the client dies of a fencing error.
	fencing contract.Op
	closed  bool
}

// Alive reports whether the client has neither died nor been closed.
func (c *Client) Alive() bool { return !c.closed }

// Close stops the client at once, as a crash of its application does.
func (c *Client) Close() {
	c.closed = true
	c.Router.Abort()
}

func (c *Client) begin(op contract.Op) *contract.Op {
	op.Client = c.Name
	return c.History.Begin(op)
}

func (c *Client) end(op *contract.Op, ok bool) bool {
	op.OK = ok
	op.Return = c.History.Now()
	c.History.OnReturn(op)
	return ok
}

// record adds an operation that has already succeeded to the history. The caller sets op.Call to the time at
// which the operation began.
func (c *Client) record(op contract.Op) {
	added := c.begin(op)
	added.Call = op.Call
	c.end(added, true)
}

func (c *Client) die(key kmsg.Key, code int16) {
	if c.closed {
		return
	}
	var op contract.Op
	if slices.Contains(fenced, kerr.TypedErrorForCode(code)) {
		op = c.fencing
	}
	op.Kind = contract.Fatal
	op.Error = key.Name() + ": " + client.CodeName(code)
	c.closed = true
	c.record(op)
}

// askAnyBroker implements [client.Router.AskAnyBroker].
func (c *Client) askAnyBroker(t *task.T, req kmsg.Request) kmsg.Response {
	resp, _ := c.call(t, client.AnyBroker{}, req)
	return resp
}

// call sends a request, and retries it for as long as c.Library treats the error as retriable.
func (c *Client) call(t *task.T, to client.Destination, req kmsg.Request) (kmsg.Response, reaction) {
	for {
		if resp, r := c.try(t, to, req); r != retry && r != reroute {
			return resp, r
		}
	}
}

// try sends a request once, and returns the response together with c.Library's reaction to it, such as a
// retry.
func (c *Client) try(t *task.T, to client.Destination, req kmsg.Request) (kmsg.Response, reaction) {
	if c.closed {
		return nil, fatal
	}
	// A Client has no constructor, so its router is set up here.
	c.ClientID = c.Name
	c.AskAnyBroker = c.askAnyBroker

	key := kmsg.Key(req.Key())
	req.SetVersion(c.Library.apis[key].version)
	addr := to.Locate(t, &c.Router)
	resp := c.exchange(t, addr, req)
	if c.closed || t.Stopping() {
		return nil, fatal
	}
	_, forwarded := req.(kmsg.AdminRequest)
	if resp != nil && c.History != nil && c.History.Discarded != nil && c.History.Discarded(addr, forwarded) {
		c.Env.Rec.Excuse(checker.Contract, checker.SecondQuorum)
		resp = nil
	}
	c.code = noResponse
	if resp != nil {
		c.code = wiretap.FirstError(resp)
	}
	r := c.react(addr, key, c.code)
	switch r {
	case fatal:
		c.die(key, c.code)
	case reroute:
		c.Reroute(addr)
		fallthrough
	case retry:
		t.Sleep(t.Now().Add(backoff))
	}
	return resp, r
}

func (c *Client) react(addr string, key kmsg.Key, code int16) reaction {
	c.noteOutcome(addr, key, code)
	switch {
	case code == 0 || c.closed || c.History == nil || c.History.OnError == nil:
	case code == noResponse:
		c.History.OnError(c.Name, key, nil)
	default:
		c.History.OnError(c.Name, key, kerr.TypedErrorForCode(code))
	}
	return c.Library.react(key, code)
}

func (c *Client) noteOutcome(addr string, key kmsg.Key, code int16) {
	if !c.closed && c.History != nil && c.History.OnOutcome != nil {
		c.History.OnOutcome(c.Name, addr, key, code != noResponse, code)
	}
}

func (c *Client) exchange(t *task.T, addr string, req kmsg.Request) kmsg.Response {
	until := t.Now().Add(c.Env.RequestTimeout)
	link := c.LinkTo(addr)
	if c.closed || !link.OpenBy(t, until) {
		return nil
	}
	if join, ok := req.(*kmsg.JoinGroupRequest); ok {
		until = until.Add(time.Duration(join.RebalanceTimeoutMillis) * time.Millisecond)
	}
	conn := link.Conn
	resp, err := conn.Call(t, req, until)
	if err != nil {
		c.abandon(link, kmsg.Key(req.Key()))
		if c.Env.Routes.Connected == addr {
			c.Env.Routes.Connected = ""
		}
		return nil
	}
	c.answered = conn
	c.Env.Routes.Connected = addr
	return resp
}

// abandon closes a connection whose requests got no response. Normally those requests may still reach the
// broker at any later time. For some APIs, such as OffsetCommit, the broker could not tell such a late request
// from a new one, and docs/durability.md promises nothing in that case. For those, abandon also discards the
// bytes in flight.
func (c *Client) abandon(link *client.Link, key kmsg.Key) {
	if key == kmsg.OffsetCommit || key == kmsg.InitProducerID || (c.Library.protocol1 && c.fencing.TransactionalID != "") {
		link.Abort()
	} else {
		link.Close()
	}
}

// Partition is a partition of a topic.
type Partition = client.Partition
