package quorum

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/node/peer"
	"seedlog/node/quorum/internal/clones"
	"seedlog/node/raft"
)

var (
	errOtherHistory = errors.New("it has committed other metadata under the same cluster.id")
	errNamesake     = errors.New("another process may still run with this node.id")
)

// screen keeps two kinds of messages from the core: those of nodes whose committed metadata contradicts this
// node's, and those of a second process of one replica. Raft is not safe with either.
type screen struct {
	h       *Host
	process uint64
	started clock.Instant
	checked task.Event // findOriginal has ended

	mu       task.Mutex // guards what follows
	registry clones.Registry
	ticket   ticket   // of the last response to a Fetch
	diverged []string // the addresses whose last response had another history
}

func (s *screen) init(t *task.T, h *Host) {
	s.h, s.process, s.started = h, h.env.Rand.Uint64(), t.Now()
	s.registry.Silence = h.cfg.FetchTimeout
	s.checked.Init(h.env.RT, "quorum.screen.checked")
	s.mu.Init(h.env.RT, "quorum.screen")
}

func (s *screen) self(t *task.T) sender {
	h := s.h
	self := sender{replica: h.self, process: s.process, uptime: t.Now().Sub(s.started), address: h.address(h.cfg.Endpoints), history: h.history.current().Summary()}
	self.registered = self.address == "" && h.env.HeldBack != nil && !h.env.HeldBack()
	return self
}

// seat returns the key under which a replica counts in the quorum. A static voter's has no directory.
func (s *screen) seat(k raft.ReplicaKey) raft.ReplicaKey {
	for _, v := range s.h.voters() {
		if v.Key.Matches(k) {
			return v.Key
		}
	}
	return k
}

// sign adds this process to a request.
func (s *screen) sign(t *task.T, req kmsg.Request) kmsg.Request {
	self := s.self(t)
	s.mu.Lock()
	self.ticket = s.ticket
	s.mu.Unlock()
	self.attach(tagsOf(req))
	return req
}

// admit returns the error code of a request that the core must not see, or 0. It adds this process to the response.
func (s *screen) admit(t *task.T, req, resp *kmsg.Tags) int16 {
	from, ok := senderOf(req)
	if !ok {
		return 0
	}
	self := s.self(t)
	self.objection, self.ticket = s.judge(t, &from)
	self.attach(resp)
	switch self.objection {
	case noObjection:
		s.hear(&from)
		return 0
	case otherHistory:
		s.h.conflicts.divergedPeer(t, from.replica.ID)
	case provenClone:
		s.h.conflicts.clone(t, from.replica.ID, from.address)
	}
	return kerr.BrokerNotAvailable.Code
}

func (s *screen) judge(t *task.T, from *sender) (objection, ticket) {
	seat, now := s.seat(from.replica), t.Now()
	p := clones.Process{ID: from.process, Started: now.Add(-from.uptime), Address: from.address}
	if from.ticket.issuer == s.process {
		p.Ticket = from.ticket.number
	}
	switch {
	case from.process == s.process: // findOriginal
		return maybeClone, ticket{}
	case s.h.history.current().Contradicts(from.history):
		return otherHistory, ticket{}
	}
	s.mu.Lock()
	verdict, number := s.registry.Check(seat, p, now)
	s.mu.Unlock()
	next, own := ticket{s.process, number}, seat == s.seat(s.h.self)
	switch {
	case from.registered && !own: // it may have succeeded a broker that hung, which the controller now refuses
	case verdict == clones.Clone, own && p.Ticket > 0 && p.Started > s.started:
		return provenClone, next
	case verdict == clones.Hold, own:
		return maybeClone, next
	}
	return noObjection, next
}

// refresh puts the present history into the response to a Fetch, which may have waited. A replica that needs a
// snapshot gets all of it.
func (s *screen) refresh(resp *kmsg.Tags, all bool) {
	if self, ok := senderOf(resp); ok {
		if self.history = s.h.history.current(); !all {
			self.history = self.history.Summary()
		}
		self.attach(resp)
	}
}

// accept returns the sender of a response, or an error if the core must not see it.
func (s *screen) accept(t *task.T, addr string, resp kmsg.Response) (sender, error) {
	from, ok := senderOf(tagsOf(resp))
	known := s.h.history.current()
	earlier := len(from.history.Spans) > 0 && from.history.Generation < known.Generation
	diverged := from.objection == otherHistory || earlier || known.Contradicts(from.history)
	s.mu.Lock()
	s.diverged = slices.DeleteFunc(s.diverged, func(a string) bool { return a == addr })
	if diverged {
		s.diverged = append(s.diverged, addr)
	}
	if _, fetch := resp.(*kmsg.FetchResponse); fetch && from.ticket.number > 0 {
		s.ticket = from.ticket
	}
	s.mu.Unlock()
	switch {
	case !ok:
	case diverged:
		s.h.conflicts.divergedPeer(t, from.replica.ID)
		return from, errOtherHistory
	case from.objection == provenClone:
		s.h.expel(fmt.Errorf("%w: node.id %d is taken by a node that started earlier and still runs, as the controller at %s reports; give each node a node.id of its own, and empty log directories instead of copies",
			ErrMisfit, s.h.cfg.NodeID, addr))
		return from, errNamesake
	case from.objection != noObjection:
		return from, errNamesake
	default:
		s.hear(&from)
	}
	return from, nil
}

// hear tells the core of a starting controller what another node has committed, since its own log may be an old copy.
func (s *screen) hear(from *sender) {
	h := s.h
	if end := endOf(from.history); !h.cfg.Observer && !h.welcome() && end.EndOffset > h.history.required().EndOffset {
		h.post(inbound{event: raft.CommitReported{End: end}})
	}
}

// shuns reports whether the controller at an address has another history.
func (s *screen) shuns(addr string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.diverged, addr)
}

// findOriginal asks at the address that the voters have for this node, where it normally finds itself. A clone is so found
// without a leader. It sends nothing else until then, because the leader would count its fetches as the original's.
func (s *screen) findOriginal(t *task.T) {
	defer s.checked.Set()
	h, voters := s.h, s.h.voters()
	i := slices.IndexFunc(voters, func(v raft.Voter) bool { return v.Key.Matches(h.self) })
	if i < 0 || len(voters) == 1 {
		return
	}
	addr := h.address(voters[i].Endpoints)
	client := peer.NewClient(peer.Env{
		RT: h.env.RT, Net: h.env.Net, ClientID: fmt.Sprintf("raft-client-%d", h.cfg.NodeID), Credentials: h.env.Credentials,
	}, "quorum clone check")
	defer client.Close()
	t.Go("quorum clone check stop", func(t *task.T) {
		t.Sleep(clock.Never)
		client.Close()
	})
	self, until := s.self(t), t.Now().Add(h.cfg.RequestTimeout)
	for responses := 0; responses < 2; { // the second request returns the ticket of the first
		req := h.fetchRequest(raft.Fetch{Replica: h.self, HighWatermark: -1}, 1)
		self.attach(tagsOf(req))
		resp, err := h.dial(t, client, addr, req, until)
		if errors.Is(err, net.ErrReset) && t.Sleep(t.Now().Add(h.cfg.RequestTimeout/20)) && t.Now() < until {
			continue
		}
		if responses++; err != nil {
			return
		}
		from, _ := s.accept(t, addr, resp)
		if self.ticket = from.ticket; from.ticket.number == 0 {
			return
		}
	}
}

// AwaitCloneCheck waits until this node has looked for another process at its own address. It returns false
// if the node must end.
func (h *Host) AwaitCloneCheck(t *task.T) bool {
	return h.screen.checked.Wait(t, clock.Never) == task.Woken && h.misfitErr() == nil
}
