package control

import (
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/controller/removal"
	"seedlog/node/peer"
)

// Peer is the part of *peer.Client that a Router uses. Close is permanent, and interrupts DoAs.
type Peer interface {
	// DoAs sends req to addr with the given clientID. An empty clientID selects the Peer's default.
	DoAs(t *task.T, addr, clientID string, req kmsg.Request, until clock.Instant) (kmsg.Response, error)
	Close()
}

// Leader is this node's view of the metadata quorum's leader.
type Leader struct {
	ID    int32 // -1 if unknown
	Epoch int32
	// Self is true if this node is the leader.
	Self bool
	// Addr is the "host:port" of the leader's controller listener, or "" if unknown.
	Addr string
}

// RouterEnv holds the dependencies and settings of a Router.
type RouterEnv struct {
	RT task.Runtime
	// Host is this node's controller, or nil on a broker-only node.
	Host *Host
	// Leader returns the quorum's current leader.
	Leader func() Leader
	// Connect returns a new client, which the Router closes.
	Connect func(name string) Peer
	// Lines is the maximum number of connections to the controller. Each carries one request at a time. Requests
	// forwarded for clients always leave one connection for the node's own requests, and one principal may use at
	// most half of the connections.
	Lines int
	// Process identifies this process uniquely, even across restarts, as in "node-4/9f3c2a11d0b7e655".
	Process string
}

// Router sends requests to the active controller:
//
//	Propose --> this node leads    --> Host.Propose
//	        \-> another node leads --> a connection to its controller listener
//	        \-> no known leader, or NOT_CONTROLLER --> back off and retry until the deadline
//
// If a response is lost, the Router resends the request to the same controller as the same [Attempt], and the
// controller returns its stored response. A new controller would not recognize the retry. So only repeatable
// requests are resent to it, and others fail with ErrUnsettled.
type Router struct {
	env   RouterEnv
	name  string
	freed task.Signal // raised when a connection becomes free or the router closes
	moved task.Signal // raised when the leader changes or the router closes

	mu        task.Mutex // guards the fields below
	idle      []*connection
	busy      []*connection
	open      int
	free      []*sequence // the sequences that no request is using
	sequences int
	apis      *controllerAPIs
	closed    bool
}

// connection is a [Peer] together with the destination of its current request.
type connection struct {
	peer  Peer
	addr  string
	epoch int32
	owner string // identifies the client whose request is being forwarded (conn.OwnerOf); "" for the node's own request
}

// The bounds of the back-off between attempts.
const (
	retryMin = 2 * time.Millisecond
	retryMax = 100 * time.Millisecond
)

// NewRouter returns a router that connects on demand. name identifies its connections in logs and client IDs.
func NewRouter(env RouterEnv, name string) *Router {
	r := &Router{env: env, name: name}
	r.mu.Init(env.RT, "control.Router")
	r.freed.Init(env.RT, "control.Router.freed")
	r.moved.Init(env.RT, "control.Router.moved")
	return r
}

// Propose calls Host.Propose on the active controller. It retries until the deadline (ErrTimeout) or until the
// node stops (ErrStopping). It returns ErrUnsettled if the outcome is unknown and a retry could apply the
// change twice. The result `offset` is the metadata offset that Host.Propose returned, or -1 if another node
// handled the request.
func (r *Router) Propose(t *task.T, req kmsg.Request, until clock.Instant) (resp kmsg.Response, offset int64, err error) {
	offset = -1
	resp, err = r.Forward(t, req, until, func() (resp kmsg.Response, err error) {
		if r.env.Host == nil {
			return nil, ErrNotController
		}
		resp, offset, err = r.env.Host.Propose(t, req, until)
		return resp, err
	})
	return resp, offset, err
}

// Forward sends req to the quorum's leader, with the same retries as Propose. If this node is the leader,
// Forward calls local() instead, and retries if that returns ErrNotController.
func (r *Router) Forward(t *task.T, req kmsg.Request, until clock.Instant, local func() (kmsg.Response, error)) (kmsg.Response, error) {
	f := &forward{req: req, until: until, local: local, repeatable: repeatable(req)}
	defer r.releaseSequence(f)
	epoch := int32(-1)
	backoff := clock.Backoff{Min: retryMin, Max: retryMax}
	for pause := retryMin; ; pause = backoff.Next(pause) {
		seen := r.retrySignal().Generation()
		if now := r.env.Leader().Epoch; now != epoch {
			epoch, pause = now, retryMin // a new epoch has begun and its leader will soon be active, so reset the back-off
		}
		resp, err := r.attempt(t, f)
		switch {
		case err == nil, errors.Is(err, ErrTimeout), errors.Is(err, ErrStopping):
			return resp, f.outcome(err)
		case errors.Is(err, ErrUnsettled) && f.repeatable, errors.Is(err, errTryAgain), errors.Is(err, ErrNotController):
		default:
			return nil, err
		}
		if err := r.pause(t, seen, pause, until); err != nil {
			return nil, f.outcome(err)
		}
	}
}

// outcome adds ErrUnsettled to the error of a node that stops after it has sent the request. ErrStopping alone would tell the client
// that nothing has changed.
func (f *forward) outcome(err error) error {
	if errors.Is(err, ErrStopping) && f.sequence != nil {
		return fmt.Errorf("%w: %w", ErrUnsettled, err)
	}
	return err
}

// forward is the state of one request across its attempts.
type forward struct {
	req        kmsg.Request
	until      clock.Instant
	local      func() (kmsg.Response, error)
	repeatable bool
	// sequence supplies the Attempt by which the controller of f.epoch recognizes a retry. It is set only while a
	// controller may have applied the request. A repeatable request, which is safe to apply twice, never has one.
	sequence *sequence
	epoch    int32
	sent     bool // an earlier attempt with the same number got no response, so the controller may have applied it
}

// sequence numbers requests that are sent one after another. Its name (Attempt.Line) and a number together
// identify a request, so that the controller can recognize a retry.
type sequence struct {
	line string
	last uint64
}

// errTryAgain means that a retry is safe. Either the attempt changed nothing, or the same controller will
// recognize the retry.
var errTryAgain = errors.New("controller cannot be reached")

func (r *Router) attempt(t *task.T, f *forward) (kmsg.Response, error) {
	if r.env.Host != nil {
		if err := r.env.Host.ended(); err != nil {
			return nil, err
		}
	}
	leader := r.env.Leader()
	switch {
	case f.sequence != nil && leader.Epoch != f.epoch:
		return nil, fmt.Errorf("%w: the controller of epoch %d may have applied the request", ErrUnsettled, f.epoch)
	case leader.Self:
		return f.local()
	case leader.ID < 0 || leader.Addr == "":
		return nil, errTryAgain
	}
	c, err := r.acquire(t, leader, ownerOf(f.req), f.until)
	if err != nil {
		return nil, err
	}
	if r.env.Leader().Epoch != leader.Epoch {
		// The leader changed while this request waited for a connection, so start over. If the request went to the old
		// leader and hung, nothing would interrupt it, because LeaderMoved has already run.
		r.release(c)
		return nil, errTryAgain
	}
	resp, err := r.send(t, c, f)
	r.release(c)
	switch {
	case t.Stopping():
		return nil, ErrStopping
	case err != nil && t.Now() >= f.until:
		return nil, fmt.Errorf("%w: %w", ErrTimeout, err)
	case errors.Is(err, ErrUnsupported), errors.Is(err, ErrEnvelope):
		if f.sent {
			return nil, ErrUnsettled
		}
		return nil, err
	case errors.Is(err, peer.ErrUnsent), errors.Is(err, ErrNotController), err == nil && refused(resp):
		// This attempt changed nothing. Keep the sequence anyway if an earlier attempt got no response (f.sent),
		// because the controller may have applied that one and then restarted.
		if !f.sent {
			r.releaseSequence(f)
		}
		return nil, errTryAgain
	case err != nil && !f.repeatable:
		f.sent = true
		return nil, fmt.Errorf("%w: %w", errTryAgain, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnsettled, err)
	case outcomeUnknown(resp):
		return nil, ErrUnsettled
	}
	return resp, nil
}

// clientID returns the client ID for f's next attempt. The ID encodes the [Attempt] by which the controller
// recognizes a retry, and is "" for a repeatable request. The first call assigns f its sequence and number.
func (r *Router) clientID(f *forward, epoch int32) string {
	if f.repeatable {
		return ""
	}
	if f.sequence == nil {
		r.mu.Lock()
		if n := len(r.free); n > 0 {
			f.sequence = r.free[n-1]
			r.free = r.free[:n-1]
		} else {
			r.sequences++
			f.sequence = &sequence{line: fmt.Sprintf("%s/%s%d", r.env.Process, r.name, r.sequences)}
		}
		r.mu.Unlock()
		f.sequence.last++
		f.epoch = epoch
	}
	return Attempt{Line: f.sequence.line, Number: f.sequence.last, Epoch: f.epoch}.String()
}

// releaseSequence frees the request's sequence for reuse. Once the controller has seen the sequence's next
// number, it ignores late attempts of this request.
func (r *Router) releaseSequence(f *forward) {
	if f.sequence == nil {
		return
	}
	r.mu.Lock()
	r.free = append(r.free, f.sequence)
	r.mu.Unlock()
	f.sequence = nil
	f.sent = false
}

// acquire waits for a free connection.
func (r *Router) acquire(t *task.T, leader Leader, owner string, until clock.Instant) (*connection, error) {
	for {
		seen := r.freed.Generation()
		r.mu.Lock()
		c := r.freeConnection(owner)
		closed := r.closed
		if c != nil {
			c.addr = leader.Addr
			c.epoch = leader.Epoch
			c.owner = owner
			r.busy = append(r.busy, c)
		}
		r.mu.Unlock()
		switch {
		case closed:
			return nil, ErrStopping
		case c != nil:
			peer.Expect(c.peer, leader.ID)
			return c, nil
		}
		switch r.freed.Wait(t, seen, until) {
		case task.TimedOut:
			return nil, ErrTimeout
		case task.Stopping:
			return nil, ErrStopping
		}
	}
}

// freeConnection returns an idle or new connection, or nil if the limits allow none. r.mu must be held.
func (r *Router) freeConnection(owner string) *connection {
	switch n := len(r.idle); {
	case r.closed, owner != "" && !r.hasShare(owner):
		return nil
	case n > 0:
		c := r.idle[n-1]
		r.idle = r.idle[:n-1]
		return c
	case r.open < max(r.env.Lines, 1):
		r.open++
		return &connection{peer: r.env.Connect(r.name)}
	}
	return nil
}

// hasShare reports whether a client's request may take a connection within the limits of RouterEnv.Lines. r.mu
// must be held.
func (r *Router) hasShare(owner string) bool {
	clients := 0
	own := 0
	for _, c := range r.busy {
		if c.owner != "" {
			clients++
		}
		if c.owner == owner {
			own++
		}
	}
	return clients < max(r.env.Lines-1, 1) && own < max(r.env.Lines/2, 1)
}

func ownerOf(req kmsg.Request) string {
	if c, ok := req.(*ClientRequest); ok {
		return conn.OwnerOf(c.Caller.Principal, c.Caller.Host)
	}
	return ""
}

// release returns a connection to the pool, unless LeaderMoved has closed it.
func (r *Router) release(c *connection) {
	r.mu.Lock()
	for i, b := range r.busy {
		if b == c {
			r.busy = append(r.busy[:i], r.busy[i+1:]...)
			r.idle = append(r.idle, c)
			break
		}
	}
	closed := r.closed
	r.mu.Unlock()
	if closed {
		c.peer.Close()
	}
	r.freed.Raise()
}

// LeaderMoved interrupts the requests in flight to a former leader, which may be paused or unreachable and
// never respond.
func (r *Router) LeaderMoved() {
	leader := r.env.Leader()
	r.mu.Lock()
	var dropped []*connection
	keep := r.busy[:0]
	for _, c := range r.busy {
		if leader.ID >= 0 && c.epoch < leader.Epoch {
			dropped = append(dropped, c)
			r.open--
		} else {
			keep = append(keep, c)
		}
	}
	clear(r.busy[len(keep):])
	r.busy = keep
	r.mu.Unlock()
	for _, c := range dropped {
		c.peer.Close()
	}
	r.freed.Raise()
	r.retrySignal().Raise()
}

// Close permanently closes all connections and wakes all waiting requests.
func (r *Router) Close() {
	r.mu.Lock()
	r.closed = true
	all := append(append([]*connection(nil), r.idle...), r.busy...)
	r.idle = nil
	r.mu.Unlock()
	for _, c := range all {
		c.peer.Close()
	}
	r.freed.Raise()
	r.retrySignal().Raise()
}

// retrySignal returns the signal that ends a back-off early, because a retry may now succeed.
func (r *Router) retrySignal() *task.Signal {
	if r.env.Host != nil {
		return &r.env.Host.activated
	}
	return &r.moved
}

// pause waits for d, or until the leader changes or this node becomes the active controller.
func (r *Router) pause(t *task.T, seen uint64, d time.Duration, until clock.Instant) error {
	reason := r.retrySignal().Sleep(t, seen, min(until, t.Now().Add(d)))
	r.mu.Lock()
	closed := r.closed
	r.mu.Unlock()
	switch {
	case closed || reason == task.Stopping:
		return ErrStopping
	case t.Now() >= until:
		return ErrTimeout
	}
	return nil
}

// repeatable reports whether a request may safely be applied twice, with other changes in between. That holds
// if the request only reads, if an epoch or a process's incarnation ID lets the controller reject a stale
// copy, or if a repeat at worst wastes producer IDs.
//
// Other requests must be applied at most once. A repeated CreateTopics could recreate a topic that another
// client has deleted. A repeated AlterPartition could install an ISR that the partition's leader has already
// seen rejected.
func repeatable(req kmsg.Request) bool {
	switch r := req.(type) {
	case *ClientRequest:
		return repeatable(r.Request)
	case *kmsg.AlterPartitionRequest:
		return removal.Is(r)
	case *kmsg.AssignReplicasToDirsRequest, *kmsg.AllocateProducerIDsRequest,
		*kmsg.BrokerRegistrationRequest, *kmsg.BrokerHeartbeatRequest, *kmsg.ControllerRegistrationRequest,
		*kmsg.DescribeQuorumRequest, *kmsg.ListPartitionReassignmentsRequest:
		return true
	}
	return false
}

// outcomeUnknown reports whether a response leaves it unknown if the change will be committed, because the
// controller lost its leadership or timed out.
func outcomeUnknown(resp kmsg.Response) bool {
	code, ok := codeOf(resp)
	return ok && code == kerr.RequestTimedOut.Code
}
