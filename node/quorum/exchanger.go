package quorum

import (
	"errors"
	"time"

	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/node/event"
	"seedlog/node/health/stuck"
	"seedlog/node/peer"
	"seedlog/node/raft"
	"seedlog/node/tagged"
)

// exchanger performs round trips to other quorum members, and turns each outcome into an event for the Raft
// core. Its fields never change, and all sender tasks share it.
type exchanger struct {
	codec          *codec
	dialer         dialer
	inbox          *inbox
	view           *view
	outage         *outageTracker
	filter         *peerFilter
	guard          *joinGuard
	events         event.Sink
	fetchLimit     *sharedLimit
	requestTimeout time.Duration
	fastFailover   bool
}

// memberConn is a sender task's connection to another quorum member.
type memberConn struct {
	client    *peer.Client
	lastError string // the text of the last BadAnswer that was logged
}

func (x *exchanger) newConn(name string) *memberConn {
	return &memberConn{client: x.dialer.newClient(name)}
}

// exchange sends a request, and returns its response or failure as a message for the Raft loop.
func (x *exchanger) exchange(t *task.T, c *memberConn, s *raft.Send) inbound {
	addr := x.view.destination(s)
	in, err := x.roundTrip(t, c, addr, s)
	if err == nil {
		return in
	}
	x.view.notReached(addr, err)
	if x.fastFailover && errors.Is(err, net.ErrRefused) {
		return inbound{event: raft.ConnectionRefused{Seq: s.Seq}}
	}
	return inbound{event: raft.NoResponse{Seq: s.Seq}}
}

func (x *exchanger) roundTrip(t *task.T, c *memberConn, addr string, s *raft.Send) (inbound, error) {
	wait := x.requestTimeout
	f, fetch := s.Body.(raft.Fetch)
	if fetch {
		wait += f.MaxWait
		c.client.AllowSlowTransfers(reportProgress(t, x.inbox, s.Seq, x.fetchLimit.timeout)) // this client sends only fetches
	}
	if _, probe := s.Body.(raft.ApiVersions); probe {
		// The Raft core repeats all other requests. This one fails the addition of a voter, so it must not use a connection
		// to an earlier process of that node.
		c.client.Disconnect()
	}
	c.client.Expect(s.To.ID)
	sent := t.Now()
	resp, err := x.dialer.do(t, c.client, addr, x.filter.sign(t, x.codec.encode(s, x.fetchLimit)), sent.Add(wait))
	if err != nil {
		return inbound{}, err
	}
	from, err := x.filter.accept(t, addr, resp)
	if err != nil {
		return inbound{}, err
	}
	if fetch {
		x.fetchLimit.responded(t.Now().Sub(sent))
	}
	reply, records, err := x.codec.decode(resp)
	if err != nil {
		c.client.Disconnect() // the address may have led to another cluster
		x.guard.checkRecovery(t, err)
		x.guard.checkClusterID(addr, err)
		x.reportBadResponse(c, addr, err)
		return inbound{}, err
	}
	x.guard.checkLeaderID(t, &reply)
	leads := fetch && reply.Code == 0
	x.view.reached(t, addr, leads)
	if leads {
		x.outage.noteLed(sent, tagged.UnsettledOutage.In(tagsOf(resp)))
	}
	in := inbound{event: raft.Response{Seq: s.Seq, Reply: reply}, records: records}
	if reply.Snapshot != nil {
		in.history = &from.history
	}
	return in, nil
}

// reportBadResponse reports every bad response to the node's health monitor, but logs a repeated error only
// once.
func (x *exchanger) reportBadResponse(c *memberConn, addr string, err error) {
	stuck.Repeat(x.events, BadAnswer{Peer: addr, Err: err})
	if text := err.Error(); text != c.lastError {
		c.lastError = text
		emit(x.events, BadAnswer{Peer: addr, Err: err})
	}
}
