package quorum

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/peer"
	"seedlog/node/raft"
)

// senderIdle is how long an idle sender is kept.
const senderIdle = task.Timeout(time.Minute)

// transport sends the requests of raft.Core without blocking the Raft loop, and posts their outcomes to the
// inbox. It runs one sender per member, and one more for Fetch requests. Only the loop calls send, fetch and
// close.
type transport struct {
	rt        task.Runtime
	exchanger *exchanger
	inbox     *inbox
	// awaitStart blocks until this node may send requests. It returns false if the node must stop.
	awaitStart func(*task.T) bool

	mu      *task.Mutex // guards the fields below, and the state of each sender
	senders map[raft.ReplicaKey]*sender
	fetcher *sender
}

// sender is a task with one connection and at most one request in flight. A newly queued request replaces one
// that has not been sent yet.
type sender struct {
	conn  *memberConn
	key   raft.ReplicaKey // the key in transport.senders, or raft.NoReplica for a fetcher
	ready task.Signal     // raised when a request is queued or the sender is closed

	// transport.mu guards these fields.
	next   *raft.Send
	busy   bool // a request is in flight
	closed bool // the task must exit and drop any response
}

func (tr *transport) startSender(t *task.T, name string, key raft.ReplicaKey) *sender {
	s := &sender{conn: tr.exchanger.newConn(name), key: key}
	s.ready.Init(tr.rt, "quorum.sender")
	t.Go(name, func(t *task.T) { tr.runSender(t, s) })
	return s
}

// send queues a request for a member, and starts the member's sender if needed.
func (tr *transport) send(t *task.T, req raft.Send) {
	tr.mu.Lock()
	s := tr.senders[req.To]
	if s != nil {
		s.next = &req
	}
	tr.mu.Unlock()
	if s == nil {
		s = tr.startSender(t, fmt.Sprintf("quorum to %d", req.To.ID), req.To)
		tr.mu.Lock()
		tr.senders[req.To] = s
		s.next = &req
		tr.mu.Unlock()
	}
	s.ready.Raise()
}

// fetch queues a Fetch request. If an earlier one is still in flight, it abandons that request and its sender,
// because the old leader may never respond.
func (tr *transport) fetch(t *task.T, req raft.Send) {
	tr.mu.Lock()
	s := tr.fetcher
	stale := s != nil && s.busy
	if stale {
		s.closed = true
	}
	tr.mu.Unlock()
	if stale {
		s.conn.client.Close()
	}
	if s == nil || stale {
		s = tr.startSender(t, "quorum fetcher", raft.NoReplica())
	}
	tr.mu.Lock()
	tr.fetcher = s
	s.next = &req
	tr.mu.Unlock()
	s.ready.Raise()
}

// close stops all senders permanently.
func (tr *transport) close() {
	tr.mu.Lock()
	var all []*sender
	keys := slices.SortedFunc(maps.Keys(tr.senders), func(a, b raft.ReplicaKey) int {
		return cmp.Or(cmp.Compare(a.ID, b.ID), bytes.Compare(a.Directory[:], b.Directory[:]))
	})
	for _, k := range keys { // sorted, so that tasks wake in a deterministic order
		all = append(all, tr.senders[k])
	}
	if tr.fetcher != nil {
		all = append(all, tr.fetcher)
	}
	for _, s := range all {
		s.closed = true
	}
	tr.mu.Unlock()
	for _, s := range all {
		s.conn.client.Close()
		s.ready.Raise()
	}
}

func (tr *transport) runSender(t *task.T, s *sender) {
	if !tr.awaitStart(t) {
		return
	}
	for {
		seen := s.ready.Generation()
		req, closed := tr.beginRequest(s)
		if closed || t.Stopping() {
			s.conn.client.Close()
			return
		}
		if req == nil {
			if s.ready.Wait(t, seen, t.Deadline(senderIdle)) == task.TimedOut {
				tr.closeIfIdle(s)
			}
			continue
		}
		outcome := tr.exchanger.exchange(t, s.conn, req)
		if closed := tr.endRequest(s); !closed {
			tr.inbox.post(outcome)
		}
	}
}

// beginRequest takes the sender's queued request, if any, and marks it as in flight.
func (tr *transport) beginRequest(s *sender) (req *raft.Send, closed bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	req = s.next
	s.next = nil
	s.busy = req != nil
	return req, s.closed
}

func (tr *transport) endRequest(s *sender) (closed bool) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	s.busy = false
	return s.closed
}

// closeIfIdle closes a member's sender unless a request was queued meanwhile. The fetcher stays open.
func (tr *transport) closeIfIdle(s *sender) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if s.next != nil || s.key.ID == raft.None {
		return
	}
	s.closed = true
	delete(tr.senders, s.key)
}

var errNoAddress = errors.New("address of the other node is not known")

// dialer creates the clients through which this node reaches other members.
type dialer struct{ env peer.Env }

func newDialer(env *Env, nodeID int32) dialer {
	return dialer{peer.Env{
		RT: env.RT, Net: env.Net, ClientID: fmt.Sprintf("raft-client-%d", nodeID), Events: env.Events, Credentials: env.Credentials,
	}}
}

// withoutEvents returns a dialer whose clients log nothing.
func (d dialer) withoutEvents() dialer {
	d.env.Events = nil
	return d
}

func (d dialer) newClient(name string) *peer.Client { return peer.NewClient(d.env, name) }

// do is like c.Do, but returns errNoAddress if addr is empty or the node has no network.
func (d dialer) do(t *task.T, c *peer.Client, addr string, req kmsg.Request, until clock.Instant) (kmsg.Response, error) {
	if addr == "" || d.env.Net == nil {
		return nil, errNoAddress
	}
	return c.Do(t, addr, req, until)
}
