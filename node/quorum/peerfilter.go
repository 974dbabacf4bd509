package quorum

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/net"
	"seedlog/node/quorum/internal/clones"
	"seedlog/node/raft"
)

var (
	errOtherHistory = errors.New("it has committed other metadata under the same cluster.id")
	errDuplicateID  = errors.New("another process may still run with this node.id")
)

// peerFilter stops two kinds of messages from reaching the Raft core, because Raft is not safe with either:
// messages from nodes whose committed metadata contradicts this node's, and messages from a second process of
// the same replica. It recognizes them by the processInfo in each message. Senders and request handlers use it
// concurrently.
type peerFilter struct {
	self           *localNode
	view           *view
	history        *history
	inbox          *inbox
	guard          *joinGuard
	conflicts      *conflicts
	codec          *codec
	dialer         dialer
	joined         func() bool // reports whether the node has published its first metadata image
	heldBack       func() bool // reports whether a Listener is still postponing metadata deltas; see Env.HeldBack
	observer       bool
	requestTimeout time.Duration

	process uint64 // the random ID of this process
	started clock.Instant
	checked task.Event // set when checkOwnAddress returns

	mu       task.Mutex // guards the fields below
	registry clones.Registry
	ticket   ticket   // issued by the last Fetch response and echoed in requests; see processInfo.ticket
	diverged []string // the addresses whose last response showed committed metadata that contradicts this node's
}

func (f *peerFilter) init(t *task.T, env *Env, fetchTimeout time.Duration) {
	f.process = env.Rand.Uint64()
	f.started = t.Now()
	f.registry.Silence = fetchTimeout
	f.checked.Init(env.RT, "quorum.peerFilter.checked")
	f.mu.Init(env.RT, "quorum.peerFilter")
}

func (f *peerFilter) ownInfo(t *task.T) processInfo {
	self := processInfo{
		replica: f.self.key,
		process: f.process,
		uptime:  t.Now().Sub(f.started),
		address: f.self.address(f.self.endpoints),
		history: f.history.current().Summary(),
	}
	self.registered = self.address == "" && f.heldBack != nil && !f.heldBack()
	return self
}

// voterKey returns the key under which a replica counts in the quorum. A static voter's key has no directory
// ID.
func (f *peerFilter) voterKey(k raft.ReplicaKey) raft.ReplicaKey {
	for _, v := range f.view.voters() {
		if v.Key.Matches(k) {
			return v.Key
		}
	}
	return k
}

// sign attaches this process's processInfo to a request.
func (f *peerFilter) sign(t *task.T, req kmsg.Request) kmsg.Request {
	self := f.ownInfo(t)
	f.mu.Lock()
	self.ticket = f.ticket
	f.mu.Unlock()
	self.attach(tagsOf(req))
	return req
}

// admit returns 0 if a request may be passed to the Raft core, and otherwise the error code that rejects it.
// It attaches this process's processInfo to the response.
func (f *peerFilter) admit(t *task.T, req, resp *kmsg.Tags) int16 {
	from, ok := processOf(req)
	if !ok {
		return 0
	}
	self := f.ownInfo(t)
	self.objection, self.ticket = f.classify(t, &from)
	self.attach(resp)
	switch self.objection {
	case noObjection:
		f.reportCommit(&from)
		return 0
	case otherHistory:
		f.conflicts.divergedPeer(t, from.replica.ID)
	case provenClone:
		f.conflicts.clone(t, from.replica.ID, from.address)
	}
	return kerr.BrokerNotAvailable.Code
}

func (f *peerFilter) classify(t *task.T, from *processInfo) (objection, ticket) {
	key := f.voterKey(from.replica)
	now := t.Now()
	p := clones.Process{ID: from.process, Started: now.Add(-from.uptime), Address: from.address}
	if from.ticket.issuer == f.process {
		p.Ticket = from.ticket.number
	}
	switch {
	case from.process == f.process: // this node's own request, from checkOwnAddress
		return maybeClone, ticket{}
	case f.history.current().Contradicts(from.history):
		return otherHistory, ticket{}
	}
	f.mu.Lock()
	verdict, number := f.registry.Check(key, p, now)
	f.mu.Unlock()
	next := ticket{f.process, number}
	own := key == f.voterKey(f.self.key)
	switch {
	case from.registered && !own: // accept a broker that has registered: it may be replacing a hung process, which the controller now rejects
	case verdict == clones.Clone, own && p.Ticket > 0 && p.Started > f.started:
		return provenClone, next
	case verdict == clones.Hold, own:
		return maybeClone, next
	}
	return noObjection, next
}

// refresh updates the lineage.History, which identifies this node's committed metadata, in a Fetch response's
// tags. More metadata may have been committed during the long poll. If `all` is true, as for a replica that
// needs a snapshot, refresh attaches the whole history. Otherwise it attaches only the first and the last
// span.
func (f *peerFilter) refresh(resp *kmsg.Tags, all bool) {
	if self, ok := processOf(resp); ok {
		self.history = f.history.current()
		if !all {
			self.history = self.history.Summary()
		}
		self.attach(resp)
	}
}

// accept returns the processInfo of the process that sent resp, or an error if the Raft core must not see
// resp.
func (f *peerFilter) accept(t *task.T, addr string, resp kmsg.Response) (processInfo, error) {
	from, ok := processOf(tagsOf(resp))
	known := f.history.current()
	earlier := len(from.history.Spans) > 0 && from.history.Generation < known.Generation
	diverged := from.objection == otherHistory || earlier || known.Contradicts(from.history)
	f.mu.Lock()
	f.diverged = slices.DeleteFunc(f.diverged, func(a string) bool { return a == addr })
	if diverged {
		f.diverged = append(f.diverged, addr)
	}
	if _, fetch := resp.(*kmsg.FetchResponse); fetch && from.ticket.number > 0 {
		f.ticket = from.ticket
	}
	f.mu.Unlock()
	switch {
	case !ok:
	case diverged:
		f.conflicts.divergedPeer(t, from.replica.ID)
		return from, errOtherHistory
	case from.objection == provenClone:
		f.guard.fail(fmt.Errorf(
			"%w: node.id %d is taken by a node that started earlier and still runs, as the controller at %s reports; give each node a node.id of its own, and empty log directories instead of copies",
			ErrCannotJoin, f.self.key.ID, addr))
		return from, errDuplicateID
	case from.objection != noObjection:
		return from, errDuplicateID
	default:
		f.reportCommit(&from)
	}
	return from, nil
}

// reportCommit tells the Raft core how far another node has committed the log, if that is further than this
// node knew. Only a controller that is still starting needs this, because its own log may have been restored
// from an old copy.
func (f *peerFilter) reportCommit(from *processInfo) {
	if end := endOf(from.history); !f.observer && !f.joined() && end.EndOffset > f.history.required().EndOffset {
		f.inbox.post(inbound{event: raft.CommitReported{End: end}})
	}
}

// hasDiverged reports whether the controller at addr has committed metadata that contradicts this node's.
func (f *peerFilter) hasDiverged(addr string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Contains(f.diverged, addr)
}

// checkOwnAddress detects whether this node is a clone, that is, a copy of a node that still runs. It sends
// Fetch requests to the address that the voter set lists for this node. Normally the node reaches itself. A
// clone reaches the original instead, and so is detected even without a leader. The node sends nothing else
// until this returns, because the leader would count a clone's fetches as the original's.
func (f *peerFilter) checkOwnAddress(t *task.T) {
	defer f.checked.Set()
	voters := f.view.voters()
	i := slices.IndexFunc(voters, func(v raft.Voter) bool { return v.Key.Matches(f.self.key) })
	if i < 0 || len(voters) == 1 {
		return
	}
	addr := f.self.address(voters[i].Endpoints)
	client := f.dialer.newClient("quorum clone check")
	defer client.Close()
	t.Go("quorum clone check stop", func(t *task.T) {
		t.Sleep(clock.Never)
		client.Close()
	})
	self := f.ownInfo(t)
	until := t.Now().Add(f.requestTimeout)
	for responses := 0; responses < 2; { // two round trips, because only a request that echoes an earlier response's ticket can prove a clone
		req := f.codec.fetchRequest(raft.Fetch{Replica: f.self.key, HighWatermark: -1}, 1)
		self.attach(tagsOf(req))
		resp, err := f.dialer.do(t, client, addr, req, until)
		if errors.Is(err, net.ErrReset) && t.Sleep(t.Now().Add(f.requestTimeout/20)) && t.Now() < until {
			continue
		}
		responses++
		if err != nil {
			return
		}
		from, _ := f.accept(t, addr, resp)
		self.ticket = from.ticket
		if from.ticket.number == 0 {
			return
		}
	}
}

// awaitCloneCheck waits until checkOwnAddress has finished, and returns false if the node must stop. It
// implements Host.AwaitCloneCheck.
func (f *peerFilter) awaitCloneCheck(t *task.T) bool {
	return f.checked.Wait(t, clock.Never) == task.Woken && f.guard.failure() == nil
}

// trustedLeader returns the quorum leader and its address, for Host.LeaderAddr. It reports no leader if the
// leader's committed metadata contradicts this node's.
func (f *peerFilter) trustedLeader() (id, epoch int32, addr string) {
	leader := f.view.currentLeader()
	addr = f.self.address(leader.Endpoints)
	if f.hasDiverged(addr) {
		return raft.None, leader.Epoch, ""
	}
	return leader.LeaderID, leader.Epoch, addr
}
