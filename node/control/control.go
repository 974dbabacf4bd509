// Package control runs the controller of package controller while this node leads the metadata quorum, and
// routes requests to the active controller.
//
//	Propose --> queue --> controller task: Decide, Append, Replay --> metadata log
//	   \--------------------------- waits for the commit <------------------/
//
// The controller task handles commands one at a time, each against the state that the earlier ones produced.
// It does not wait for the disk, so the commands that it handles while the log is being synced are all covered
// by the next sync. A call of Propose returns its response only after its records are committed. All
// decisions are made in package controller.
package control

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/controller"
	"seedlog/node/controller/handover"
	"seedlog/node/event"
	"seedlog/node/health/stall"
	"seedlog/node/meta"
	"seedlog/node/metrics"
	"seedlog/node/quorum"
	"seedlog/node/security/audit"
)

// Propose returns these errors. It reports an invalid request through the error code in the response instead.
var (
	// ErrNotController means that this node is not the active controller. Nothing was changed.
	ErrNotController = errors.New("not the controller")
	// ErrTimeout means that the deadline passed. The change may still be committed.
	ErrTimeout = errors.New("timed out waiting for the controller")
	// ErrUnsettled means that the leadership ended before the change was committed. The next leader may or may not
	// commit it.
	ErrUnsettled = errors.New("the leadership ended before the change was committed")
	// ErrStopping means that the node is shutting down.
	ErrStopping = errors.New("controller stops")
)

// queueLength is the number of queued commands at which Propose blocks.
const queueLength = 1024

// Host runs the controller while the node leads the quorum.
type Host struct {
	// Events receives the controller's decisions once their records are queued for the log. It may be nil, and
	// must be set before Run.
	Events event.Sink
	// Audit logs administrative changes before their records are queued. It may be nil, and must be set before Run.
	Audit *audit.Trail
	// PlacementRand is passed on in each [controller.Input]. It may be nil, and must be set before Run.
	PlacementRand func(topic string) *rand.Rand
	// IgnoresCase is passed on in each [controller.Input]. It must be set before Run.
	IgnoresCase bool
	// Metrics measures the commands. It may be replaced before Run.
	Metrics *metrics.Controller

	q    *quorum.Host
	cfg  *config.Config
	rand *rand.Rand

	arrived   task.Signal // raised when h.queue or h.closed changes, or the controller task has other work
	activated task.Signal // raised when h.active changes; a Router also raises it to end its back-off early

	mu          task.Mutex // guards the fields down to refusals
	queue       []*command
	activeEpoch int32 // the epoch in which the controller was last activated
	active      bool  // this node leads, has replayed all earlier epochs and accepts commands
	closed      error // the error for new commands once Run has returned; nil until then

	refusals []controller.Refusal // reports that a broker's port refuses connections, queued by BrokerRefused for the controller task

	// Only the controller task uses these fields.
	state *controller.State
	clock stall.Clock // the time passed to h.state; it stops while this task is stalled, so that a stall does not expire broker sessions
	term  quorum.Term
	next  int64 // the offset of the next record

	deferred deferredCommands
}

// command is one call of Propose.
type command struct {
	req     kmsg.Request
	decided task.Event
	arrived clock.Instant
	// handOver is the state of the command while it is deferred. Only the controller task uses it.
	handOver handover.Wait

	// The controller task fills in these fields before it sets the event c.decided.
	call   audit.Call
	resp   kmsg.Response
	epoch  int32
	offset int64
	err    error
}

// New returns a Host that appends to q. rand is used for topic IDs and replica placement.
func New(rt task.Runtime, q *quorum.Host, cfg *config.Config, rand *rand.Rand) *Host {
	h := &Host{q: q, cfg: cfg, rand: rand, Metrics: new(metrics.Controller)}
	h.mu.Init(rt, "control.Host")
	h.arrived.Init(rt, "control.Host.arrived")
	h.activated.Init(rt, "control.Host.activated")
	return h
}

// Propose passes req to the controller, and waits until any resulting change is committed. It returns
// ErrNotController at once if this node is not the active controller. A [Router] reaches the active controller
// on any node.
//
// req must be a request that controller.State.Decide handles, with its Version set. The caller must not modify
// req afterwards. The response has the same version. offset is the last offset that the response depends on,
// for use with quorum.Host.WaitPublished.
func (h *Host) Propose(t *task.T, req kmsg.Request, until clock.Instant) (resp kmsg.Response, offset int64, err error) {
	return h.ProposeIn(t, anyTerm, req, until)
}

// ProposeIn is like Propose, but returns ErrNotController unless this node leads in the given quorum epoch.
// The check keeps a delayed request from being applied twice: if the epoch has changed, the sender may already
// have retried the request with another leader.
func (h *Host) ProposeIn(t *task.T, epoch int32, req kmsg.Request, until clock.Instant) (resp kmsg.Response, offset int64, err error) {
	c := &command{req: req, arrived: t.Now()}
	c.decided.Init(t.Runtime(), "control.command")
	if err := h.push(t, c, epoch, until); err != nil {
		return nil, -1, err
	}
	h.Metrics.Queued.Add(1)
	reason := c.decided.Wait(t, until)
	h.Metrics.Queued.Add(-1)
	switch reason {
	case task.TimedOut:
		h.Metrics.TimedOut.Add(1)
		return nil, -1, ErrTimeout
	case task.Stopping:
		return nil, -1, errStopped
	}
	if c.err != nil {
		return nil, -1, c.err
	}
	err = h.q.WaitCommitted(t, c.epoch, c.offset, until)
	switch {
	case errors.Is(err, quorum.ErrNotLeader):
		return nil, -1, ErrUnsettled
	case errors.Is(err, quorum.ErrTimeout):
		return nil, -1, ErrTimeout
	case err != nil:
		return nil, -1, fmt.Errorf("%w: %w", ErrUnsettled, translate(err))
	}
	if _, forClient := req.(*ClientRequest); !forClient { // a client's result is logged by the node that responds to it
		h.Audit.Finish(c.call)
	}
	return c.resp, c.offset, nil
}

// errStopped means that the node is stopping after it accepted a command, which may still be committed.
var errStopped = fmt.Errorf("%w: %w", ErrUnsettled, ErrStopping)

// translate returns the error of a command that the quorum has not taken, because of err.
func translate(err error) error {
	switch {
	case errors.Is(err, quorum.ErrNotLeader):
		return ErrNotController
	case errors.Is(err, quorum.ErrTimeout):
		return ErrTimeout
	case errors.Is(err, quorum.ErrStopping):
		return ErrStopping
	}
	// Any other error ends the node. A client must then ask the next controller, and not give up because of this one's disk.
	return fmt.Errorf("%w: %w", ErrStopping, err)
}

// anyTerm, when passed as an epoch, matches whichever epoch this node currently leads in.
const anyTerm = -1

// push queues a command, and blocks while the queue is full.
func (h *Host) push(t *task.T, c *command, epoch int32, until clock.Instant) error {
	for {
		seen := h.arrived.Generation()
		h.mu.Lock()
		err := h.closed
		room := len(h.queue) < queueLength
		otherEpoch := epoch != anyTerm && epoch != h.activeEpoch
		if err == nil && (!h.active || otherEpoch) {
			err = ErrNotController
		}
		if err == nil && room {
			h.queue = append(h.queue, c)
		}
		h.mu.Unlock()
		if err != nil {
			return err
		}
		if room {
			h.arrived.Raise()
			return nil
		}
		switch h.arrived.Wait(t, seen, until) {
		case task.TimedOut:
			return ErrTimeout
		case task.Stopping:
			return ErrStopping
		}
	}
}

// Run handles commands whenever this node leads. It returns nil when t's group stops, or an error if the
// quorum fails.
func (h *Host) Run(t *task.T) error {
	err := h.serve(t)
	closed := translate(err)
	if errors.Is(err, quorum.ErrStopping) {
		err = nil
	}
	h.mu.Lock()
	h.closed = closed
	h.mu.Unlock()
	h.deactivate(closed)
	return err
}

// ended returns the reason why Run returned, or nil if it has not.
func (h *Host) ended() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.closed
}

// activate starts accepting commands.
func (h *Host) activate() {
	h.mu.Lock()
	h.active = true
	h.activeEpoch = h.term.Epoch
	h.refusals = nil
	h.mu.Unlock()
	h.activated.Raise()
}

// deactivate stops accepting commands, and fails the queued and deferred ones with err.
func (h *Host) deactivate(err error) {
	h.mu.Lock()
	queue := slices.Concat(h.deferred, h.queue)
	h.queue = nil
	h.deferred = nil
	h.active = false
	h.mu.Unlock()
	h.arrived.Raise()
	h.activated.Raise()
	for _, c := range queue {
		c.fail(err)
	}
}

func (c *command) fail(err error) {
	c.err = err
	c.decided.Set()
}

// serve runs the controller during each term in which this node leads the quorum.
func (h *Host) serve(t *task.T) error {
	past := int32(-1)
	for {
		term, err := h.q.AwaitTerm(t, past)
		if err != nil {
			return err
		}
		past = term.Epoch
		err = h.lead(t, term)
		h.deactivate(ErrNotController)
		if err != nil && !errors.Is(err, quorum.ErrNotLeader) {
			return err
		}
	}
}

const bootstrapBatchRecords = 1000

// lead handles commands and timeouts until the term ends.
func (h *Host) lead(t *task.T, term quorum.Term) error {
	h.state = controller.New(h.q.ClusterID(), h.cfg, term.Image)
	firstEpoch := math.MaxInt32 - task.Knob[int32](t.Runtime(), "epochs-left", 1<<16, math.MaxInt32)
	h.state.SetTopicKnobs(firstEpoch, task.Knob(t.Runtime(), "recent-deletions", 1, meta.RecentDeletionsKept))
	term.Image = nil // h.term must not keep this image in memory after h.state has replaced it
	h.term = term
	h.next = term.NextOffset
	h.clock = stall.NewClock(t.Now(), time.Duration(h.cfg.BrokerSessionTimeoutMs)*time.Millisecond)
	// The bootstrap records of a cluster that was restored from a backup may not fit in one batch. Splitting them
	// is safe, because they form one metadata transaction.
	for records := range slices.Chunk(h.state.Activate(h.now(t), h.q.Bootstrap()), bootstrapBatchRecords) {
		if err := h.append(t, records); err != nil {
			return err
		}
	}
	switch h.q.Outage(t.Now()) {
	case quorum.InOutage:
		h.state.NoteOutage()
	case quorum.UnsettledOutage:
		h.state.InheritOutage()
	case quorum.NoOutage:
	}
	settled := quorum.Settlement{Epoch: term.Epoch, Below: math.MaxInt64}
	h.activate()
	for lastTurn := t.Now(); ; {
		seen := h.arrived.Generation()
		if t.Stopping() {
			return quorum.ErrStopping
		}
		if !h.leads() {
			return quorum.ErrNotLeader
		}
		now := h.now(t)
		queue := append(h.deferred.takeDue(h.state, now), h.take()...)
		if t.Now().Sub(lastTurn) >= h.cfg.OutageTime() {
			h.state.NoteStall(now)
		}
		lastTurn = t.Now()
		h.reportOutage(&settled, lastTurn) // after NoteStall, which this report must include
		for i, c := range queue {
			if err := h.decide(t, c); err != nil {
				for _, rest := range queue[i+1:] {
					rest.fail(translate(err))
				}
				return err
			}
		}
		h.applyRefusals(now)
		// Expire broker sessions only after handling the queued commands, and as of the time when the commands were
		// dequeued. A heartbeat that arrived while this task was stalled then still counts.
		before := h.state.Image()
		records, expires := h.state.Expire(now)
		if len(records) > 0 && task.Checked(t.Runtime()) {
			task.Report(t.Runtime(), TimedAppend{h.term.Epoch, h.next + int64(len(records)) - 1})
		}
		if err := h.append(t, records); err != nil {
			return err
		}
		if len(records) > 0 && task.Checked(t.Runtime()) {
			task.Report(t.Runtime(), TimedDecision{before, h.state.Image()})
		}
		removals, sweepAt := h.state.SweepTokens(now, t.UnixMilli())
		if err := h.append(t, removals); err != nil {
			return err
		}
		expires = min(expires, sweepAt, h.deferred.deadline())
		expires = min(expires, now.Add(h.cfg.OutageTime())) // the task wakes halfway, so an idle time cannot pass for a stall
		if len(queue) == 0 && len(records) == 0 {
			until := h.clock.Idle(t.Now(), expires)
			t.NoteHalfway(until)
			h.arrived.Wait(t, seen, until)
		}
	}
}

// reportOutage updates s at the beginning of a turn, and passes it to the quorum. The caller must have appended all earlier
// decisions, because a successor can rely only on those that are committed.
func (h *Host) reportOutage(s *quorum.Settlement, turn clock.Instant) {
	s.At = turn
	if h.state.OutageSettled() {
		s.Below = min(s.Below, h.next)
	} else {
		s.Below = math.MaxInt64
	}
	h.q.SettleOutage(*s)
}

// TimedDecision is reported to the simulator when a timer, rather than a request, makes the controller append
// records. From and To are the metadata images before and after those records.
type TimedDecision struct{ From, To *meta.Image }

// TimedAppend announces the batch of a [TimedDecision], because the quorum may commit that batch before this task runs again.
// A change of the voters can still move the batch to a later offset.
type TimedAppend struct {
	Epoch      int32
	LastOffset int64
}

func (h *Host) now(t *task.T) clock.Instant { return h.clock.Progress(t.Now()) }

// leads reports whether this node still leads the quorum in h.term. An append would detect a lost leadership,
// but some commands append nothing.
func (h *Host) leads() bool {
	leader, epoch := h.q.Leader()
	return leader == h.cfg.NodeID && epoch == h.term.Epoch
}

// LeaderMoved wakes the controller task, so that it notices if its term has ended.
func (h *Host) LeaderMoved() { h.arrived.Raise() }

func (h *Host) take() []*command {
	h.mu.Lock()
	queue := h.queue
	h.queue = nil
	h.mu.Unlock()
	if len(queue) > 0 {
		h.arrived.Raise()
	}
	return queue
}

// decide handles the command c and stores its result in c. A returned error ends the controller's term.
func (h *Host) decide(t *task.T, c *command) error {
	began := t.Now()
	h.Metrics.Wait.Observe(began.Sub(c.arrived))
	defer func() { h.Metrics.Decision.Observe(t.Now().Sub(began)) }()

	in := controller.Input{Rand: h.rand, PlacementRand: h.PlacementRand, IgnoresCase: h.IgnoresCase, UnixMs: t.UnixMilli()}
	req, err := h.admit(c.req, &in)
	if err != nil {
		c.fail(err)
		return nil
	}
	switch req.(type) {
	case *kmsg.UpdateFeaturesRequest, *kmsg.AlterConfigsRequest, *kmsg.IncrementalAlterConfigsRequest:
		in.KRaftVersion = h.q.KRaftVersion()
		in.Voters = h.q.OtherVoters()
	}
	c.handOver.Limit, in.HandOver = handOverLimit(req), &c.handOver
	c.call = h.auditCall(c.req)
	resp, raised, err := h.decideAndAppend(t, req, in, &c.call)
	switch {
	case errors.Is(err, quorum.ErrStopping):
		c.fail(errStopped)
	case err != nil && raised:
		c.fail(ErrUnsettled)
	case err != nil:
		c.fail(translate(err))
	case resp == nil:
		h.deferred = append(h.deferred, c)
	default:
		c.resp = resp
		c.epoch = h.term.Epoch
		c.offset = h.next - 1
		c.decided.Set()
	}
	return err
}

// decideAndAppend has the controller decide req, and appends the resulting records. Records may depend on
// their offset, so req is decided again if the quorum has meanwhile written a voter change at h.next. The bool
// result reports whether this call raised kraft.version, which may have happened even if err is not nil. The response
// and the error are both nil if the command is deferred.
func (h *Host) decideAndAppend(t *task.T, req kmsg.Request, in controller.Input, call *audit.Call) (resp kmsg.Response, raised bool, err error) {
	for {
		in.NextOffset = h.next
		in.Now = h.now(t)
		d := h.state.Decide(req, in)
		if d.Event != nil && h.Events != nil {
			h.Events.Emit(d.Event)
		}
		if d.Response == nil { // the command is deferred, and the records only announce it
			return nil, false, h.append(t, d.Records)
		}
		call.Response = d.Response
		call.Records = d.Records
		if len(d.Records) > 0 || d.KRaftVersion > in.KRaftVersion {
			h.Audit.Start(*call)
		}
		if d.KRaftVersion > in.KRaftVersion {
			in.KRaftVersion = d.KRaftVersion
			resp, err := h.raise(t, req.(*kmsg.UpdateFeaturesRequest), d.KRaftVersion)
			if resp != nil || err != nil {
				return resp, false, err
			}
			raised = true
			if h.next, err = h.q.NextOffset(h.term.Epoch); err != nil {
				return nil, true, err
			}
			continue
		}
		if len(d.Records) == 0 && describesTopics(d.Response) && len(h.q.OtherVoters()) > 0 {
			d.Records = []meta.Record{{Body: &meta.NoOpRecord{}}}
		}
		moved, err := h.tryAppend(t, d.Records)
		if err != nil || !moved {
			return d.Response, raised, err
		}
	}
}

// raise asks the quorum to raise kraft.version or, with req.ValidateOnly, to check that it could. It returns a
// response only if the quorum rejects the request.
func (h *Host) raise(t *task.T, req *kmsg.UpdateFeaturesRequest, level int16) (kmsg.Response, error) {
	code, why, err := h.q.RaiseVersion(t, h.term.Epoch, level, req.ValidateOnly)
	if err != nil || code == 0 {
		return nil, err
	}
	return controller.Refused(req, code, why), nil
}

// append calls tryAppend, and retries whenever a voter change has taken the offset h.next. The records must
// therefore not depend on their offset.
func (h *Host) append(t *task.T, records []meta.Record) error {
	for {
		if moved, err := h.tryAppend(t, records); !moved {
			return err
		}
	}
}

// tryAppend queues records for the log at offset h.next and replays them into the state, without waiting for
// their commit. If the quorum has meanwhile written a voter change at that offset, it only updates h.next and
// returns moved = true.
func (h *Host) tryAppend(t *task.T, records []meta.Record) (moved bool, err error) {
	if len(records) == 0 {
		return false, nil
	}
	last, err := h.q.Append(t.UnixMilli(), h.term.Epoch, h.next, records)
	if errors.Is(err, quorum.ErrMoved) {
		h.next, err = h.q.NextOffset(h.term.Epoch)
		return err == nil, err
	}
	if err != nil {
		return false, err
	}
	delta, err := h.state.Replay(records, last, h.term.Epoch)
	if err != nil {
		return false, err
	}
	h.next = last + 1
	if task.Checked(t.Runtime()) {
		if err := controller.CheckInvariants(delta); err != nil {
			task.Violated(t.Runtime(), "assertion", "controller at offset %d: %v", last, err)
		}
	}
	if h.Events != nil {
		controller.Events(delta, h.Events.Emit)
	}
	return false, nil
}
