package node

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/config"
	"seedlog/node/control"
	"seedlog/node/controller/handover"
	"seedlog/node/controller/logreport"
	"seedlog/node/health/watchdog"
	"seedlog/node/meta"
	"seedlog/node/quorum"
)

const (
	// retryMin and retryMax bound the back-off after a failed registration. retryMax also applies to the retry of
	// a failed heartbeat.
	retryMin = 2 * time.Millisecond
	retryMax = 200 * time.Millisecond
	// urgentInterval is the heartbeat interval while the broker waits to be unfenced, or has yet to tell the
	// controller where its logs of leaderless partitions end.
	urgentInterval = 10 * time.Millisecond
	// shutdownInterval is the heartbeat interval during a controlled shutdown.
	shutdownInterval = 50 * time.Millisecond
	// controlledShutdownMax bounds a controlled shutdown. After that, the broker stops anyway.
	controlledShutdownMax = task.Timeout(time.Minute)
)

// lifecycleDeps are the immutable dependencies of a brokerLifecycle.
type lifecycleDeps struct {
	env        *env
	quorum     *quorum.Host
	router     *control.Router
	watchdog   *watchdog.Watchdog // may be nil
	objects    *objectStore
	clusterID  string
	dirs       []*openDir
	advertised []config.Listener
	logReports func(limit int) (reports []logreport.Report, more bool)
	handOver   func() handover.Report
	unfit      func() handover.Unfit
}

// brokerLifecycle keeps a broker registered with the active controller and sends its heartbeats:
//
//	register --> heartbeats with WantFence --> heartbeats --> heartbeats with WantShutdown --> stop
//	             until the logs are loaded
//
// One task sends the requests. Other tasks set the wanted state under mu and wait for the events.
type brokerLifecycle struct {
	lifecycleDeps
	incarnation meta.UUID
	metadataEnd int64       // end offset of the metadata log at startup
	waitEnds    task.Int64  // the clock.Instant until which the broker waits for last leaders; see node/controller/coldstart.go
	epoch       task.Int64  // the broker epoch, or -1 before the first registration
	due         task.Signal // raised to have the next heartbeat sent immediately
	dirFailed   task.Signal
	// quorumEpoch is the latest epoch of the quorum, and electionAt the clock.Instant at which this node learned of it.
	quorumEpoch, electionAt task.Int64
	// inTouchAt is when the broker sent the last heartbeat that found it unfenced. Only the task that sends them uses it.
	inTouchAt clock.Instant

	// Whoever sets the event "registered" or "unfenced" must then raise runState.changed, because startup waits on
	// that signal and not on the events themselves.
	registered task.Event
	unfenced   task.Event // set when the broker is first unfenced; stays set if it is fenced again

	mayShutDown task.Event // the controller has moved leadership away
	left        task.Bool  // see leave

	mu           task.Mutex    // guards the fields below
	ready        bool          // the partitions are loaded
	shuttingDown bool          // a controlled shutdown has begun
	lastResponse clock.Instant // when the controller last accepted a heartbeat
	offlineDirs  []meta.UUID   // the failed directories that the controller has acknowledged
	failure      error         // the result of the last registration or heartbeat
}

func newBrokerLifecycle(deps lifecycleDeps) *brokerLifecycle {
	b := &brokerLifecycle{lifecycleDeps: deps}
	b.env.Entropy(b.incarnation[:])
	b.epoch.Store(-1)
	if b.previousEpoch() >= 0 && b.env.cfg.LastLeaderWaitMs > 0 {
		b.waitEnds.Store(int64(clock.Never)) // the time counts from when the broker is unfenced
	}
	b.mu.Init(b.env.RT, "node.brokerLifecycle")
	b.due.Init(b.env.RT, "node.brokerLifecycle.due")
	b.dirFailed.Init(b.env.RT, "node.brokerLifecycle.dirFailed")
	for _, e := range []*task.Event{&b.registered, &b.unfenced, &b.mayShutDown} {
		e.Init(b.env.RT, "node.brokerLifecycle.event")
	}
	for _, d := range b.dirs {
		for _, log := range d.Logs() { // the only log that is open this early is the metadata log
			b.metadataEnd = log.LogEndOffset()
		}
		d.OnOffline(func(error) { b.dirFailed.Raise() })
		// Send a heartbeat at once to report a failed data directory, unless that directory also holds the metadata
		// log. If it does, the node is about to stop or is freeing space on a full disk. The report would cause more
		// metadata writes, so it is left to the next regular heartbeat.
		if d.data && !d.metadata {
			d.OnOffline(func(error) { b.due.Raise() })
		}
	}
	return b
}

// start registers the broker and sends heartbeats until g stops.
func (b *brokerLifecycle) start(g *task.Group) {
	g.Go("lifecycle", b.run)
	g.Go("failed directories", b.enforceDirFailureTimeout)
}

func (b *brokerLifecycle) run(t *task.T) {
	if err := b.register(t); err != nil {
		b.fail(t, err)
		return
	}
	b.registered.Set()
	b.env.state.changed.Raise()
	backoff := clock.Backoff{Min: urgentInterval, Max: retryMax}
	failures := 0
	for !b.left.Load() {
		seen := b.due.Generation()
		pause, err := b.heartbeat(t)
		b.noteOutcome(err)
		switch {
		case err == nil:
			failures = 0
		case errors.Is(err, errNotRegistered):
			if err := b.register(t); err != nil {
				b.fail(t, err)
				return
			}
			continue
		default:
			// A failed heartbeat is not fatal, because the session outlasts several of them. Retry soon: the controller
			// may have changed, and the new one is waiting to hear from this broker.
			pause = backoff.After(failures)
			failures++
		}
		if b.due.Sleep(t, seen, t.Now().Add(pause)) == task.Stopping {
			return
		}
	}
}

// fail stops the node with err, unless the node is already stopping.
func (b *brokerLifecycle) fail(t *task.T, err error) {
	if !t.Stopping() {
		b.env.state.fail(err)
	}
}

// leave ends the heartbeats of a broker that stops without having moved its leaderships. A controller that returns just then
// would otherwise elect the broker again, take its exit for a crash, and refuse its next process for a whole session.
func (b *brokerLifecycle) leave() { b.left.Store(true) }

func (b *brokerLifecycle) heartbeatNow() { b.due.Raise() }

// becomeReady records that the partitions are loaded. Heartbeats then stop setting WantFence, so the
// controller can unfence the broker.
func (b *brokerLifecycle) becomeReady() {
	b.mu.Lock()
	b.ready = true
	b.mu.Unlock()
	b.due.Raise()
}

// metadataChanged triggers a heartbeat if the metadata shows this broker as fenced or unregistered, or one of
// its partitions as leaderless. Recovery from each of these states then need not wait for the next regular
// heartbeat. Neither need another broker's controlled shutdown, which ends when all brokers report that they have read it.
func (b *brokerLifecycle) metadataChanged(d *meta.Delta) {
	if lostLeader(d, b.env.cfg.NodeID) || beginsShutdown(d) {
		b.due.Raise()
	}
	if !slices.Contains(d.Brokers, b.env.cfg.NodeID) || !b.unfenced.IsSet() {
		return
	}
	own := d.To.Broker(b.env.cfg.NodeID)
	if own != nil && !own.Fenced && own.Epoch == b.epoch.Load() {
		return
	}
	b.mu.Lock()
	shuttingDown := b.shuttingDown
	b.mu.Unlock()
	if shuttingDown {
		// The broker is fenced or unregistered, so it leads nothing and may stop. Do not wait for a heartbeat response
		// with ShouldShutdown, which may have been lost.
		b.mayShutDown.Set()
	}
	b.due.Raise()
}

func beginsShutdown(d *meta.Delta) bool {
	return slices.ContainsFunc(d.Brokers, func(id int32) bool {
		b := d.To.Broker(id)
		return b != nil && b.InControlledShutdown && !b.Fenced
	})
}

// lostLeader reports whether the delta leaves one of the broker's replicated partitions without a leader. To
// elect a leader, the controller may then need the broker to report where its log ends.
func lostLeader(d *meta.Delta, broker int32) bool {
	for i := range d.Topics {
		for _, index := range d.Topics[i].Changed() {
			p := d.To.Partition(d.Topics[i].ID, index)
			if p != nil && p.Leader < 0 && len(p.Replicas) > 1 && slices.Contains(p.Replicas, broker) {
				return true
			}
		}
	}
	return false
}

// controlledShutdown asks the controller to move leadership away, and waits until it has. It gives up
// if no response arrives within the time that electing another controller would take. If a follower is behind, it holds out until
// that is an outage, because only its heartbeats keep the controller of a quick failover from electing that follower.
// If the follower lacks acknowledged records, it must have noticed the outage too.
func (b *brokerLifecycle) controlledShutdown(t *task.T) (moved bool) {
	if !b.unfenced.IsSet() {
		return false
	}
	began := t.Now()
	b.mu.Lock()
	b.shuttingDown = true
	b.lastResponse = began
	b.mu.Unlock()
	b.due.Raise()
	for {
		b.mu.Lock()
		until := b.lastResponse.Add(b.env.cfg.FailoverTime())
		b.mu.Unlock()
		switch report := b.handOver(); {
		case report.Losing:
			until = b.lastSignOfController().Add(b.env.cfg.AbandonTime())
		case len(report.Behind) > 0:
			until = b.lastSignOfController().Add(b.env.cfg.OutageTime())
		}
		until = min(until, began.Add(controlledShutdownMax.In(t.Runtime())))
		took := int64(time.Duration(t.Now()-began) / time.Millisecond)
		switch {
		case b.mayShutDown.IsSet():
			b.env.reportStage("leadership moved", took, "")
			return true
		case t.Now() >= until:
			b.env.reportStage("leadership not moved", took, "controlled shutdown timed out")
			return false
		}
		b.mayShutDown.Wait(t, until)
	}
}

// noteLeaderMoved records the time of a new election in the quorum. Its winner may be gone before a heartbeat reaches it, but the
// next controller counts an outage only from that term.
func (b *brokerLifecycle) noteLeaderMoved() {
	if _, epoch := b.quorum.Leader(); int64(epoch) > b.quorumEpoch.Load() {
		b.quorumEpoch.Store(int64(epoch))
		b.electionAt.Store(int64(b.env.RT.Now()))
	}
}

// lastSignOfController returns the later of the last response and the last election.
func (b *brokerLifecycle) lastSignOfController() clock.Instant {
	b.mu.Lock()
	defer b.mu.Unlock()
	return max(b.lastResponse, clock.Instant(b.electionAt.Load()))
}

// mayHaveController is false once every broker must have noticed an outage of the quorum, as far as this one can tell.
func (b *brokerLifecycle) mayHaveController() bool {
	return b.env.RT.Now().Sub(b.lastSignOfController()) < b.env.cfg.AbandonTime()
}

// lastLeaderWait returns for how much longer the broker waits for the last leaders of its partitions.
func (b *brokerLifecycle) lastLeaderWait() time.Duration {
	left := clock.Instant(b.waitEnds.Load()).Sub(b.env.RT.Now())
	return min(max(left, 0), millis(b.env.cfg.LastLeaderWaitMs))
}

// isOutOfTouch reports whether the broker has been fenced, or without a controller, for longer than a failover explains. Its leaders
// may have stopped meanwhile, with records that it lacks.
func (b *brokerLifecycle) isOutOfTouch(now clock.Instant) bool {
	return b.unfenced.IsSet() && now.Sub(b.inTouchAt) > b.env.cfg.OutOfTouchTime()
}

// waitAgain begins a new wait for last leaders.
func (b *brokerLifecycle) waitAgain(now clock.Instant) {
	b.waitEnds.Store(int64(now.Add(millis(b.env.cfg.LastLeaderWaitMs))))
}

// requestTimeout bounds one request to the controller. Half a session leaves time for a retry.
func (b *brokerLifecycle) requestTimeout() time.Duration {
	return millis(b.env.cfg.BrokerSessionTimeoutMs) / 2
}

// noteOutcome records the result of a registration or a heartbeat.
func (b *brokerLifecycle) noteOutcome(err error) {
	if b.registered.IsSet() {
		noteRequest(b.env.Events, "BrokerHeartbeat", err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.failure = err
}

// lastFailure returns a message with the error of the last request to the controller, or "" if that request
// succeeded.
func (b *brokerLifecycle) lastFailure() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.failure == nil {
		return ""
	}
	return fmt.Sprint("the last request failed: ", b.failure)
}

// enforceDirFailureTimeout stops the node if the controller has not acknowledged a failed log directory within
// log.dir.failure.timeout.ms. Stopping gets the broker fenced, which makes the controller elect other leaders
// for the directory's partitions.
func (b *brokerLifecycle) enforceDirFailureTimeout(t *task.T) {
	timeout := millis(b.env.cfg.LogDirFailureTimeoutMs)
	deadlines := map[*openDir]clock.Instant{}
	for {
		seen := b.dirFailed.Generation()
		next := clock.Never
		for _, d := range b.dirs {
			if !d.failedSinceStart() || b.acknowledged(d) {
				continue
			}
			if _, known := deadlines[d]; !known {
				deadlines[d] = t.Now().Add(timeout)
			}
			if t.Now() >= deadlines[d] {
				b.fail(t, fmt.Errorf("no controller has acknowledged a failed log directory within log.dir.failure.timeout.ms (%v): %w", timeout, d.Err()))
				return
			}
			next = min(next, deadlines[d])
		}
		if b.dirFailed.Wait(t, seen, next) == task.Stopping {
			return
		}
	}
}

// failedSinceStart reports whether d holds partitions and went offline after startup. A directory that was
// already offline at startup (d.lost) does not count, because it was never registered with the controller.
func (d *openDir) failedSinceStart() bool { return d.data && !d.lost && d.Err() != nil }

func (b *brokerLifecycle) acknowledged(d *openDir) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Contains(b.offlineDirs, d.id)
}
