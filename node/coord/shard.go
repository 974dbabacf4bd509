package coord

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/health/stall"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// shard is the coordinator for one partition of an internal topic. Its task runs the [core], which is the
// coordinator's state machine. Request handlers pass their requests to that task through the mailbox.
// See doc.go for the overview.
type shard[K comparable] struct {
	*mailbox
	c   *host
	log Log

	// Only the shard's task uses the following fields.
	core     core[K]
	clock    stall.Clock // the time source of the core and its timers
	timers   timers[K]
	tickets  ticket
	waiting  map[ticket]*op
	deferred []deferredReply // replies that wait for the high watermark, sorted by the offset that each needs
	actions  []pendingAction // actions that wait for the high watermark, sorted by the offset that each needs
	running  *task.Group     // the tasks of the actions that have started
	txn      *TxnWrite       // the transaction of the request being handled
	written  int64           // new replies wait until the high watermark reaches this offset
	builder  []byte
	reload   bool // set only in simulation: a new shard takes over the mailbox, as after a change of the leader

	// These are for assertions.
	inherited int64 // the log end offset before the load; set only in simulation
	replayed  bool  // the load has reached the log end
}

// deferredReply is a reply that waits until the high watermark reaches deferredReply.next.
type deferredReply struct {
	op    *op
	msg   any
	next  int64
	until clock.Instant
}

// pendingAction is an action that waits until the high watermark reaches pendingAction.next.
type pendingAction struct {
	run  action
	next int64
}

// shardsOf returns a value for [host.runShard] whose shards run the cores that newCore creates.
func shardsOf[K comparable](c *host, newCore func(name string, epoch int32) core[K]) func(*task.T, *mailbox, Log) {
	return func(t *task.T, m *mailbox, log Log) {
		c.running.Add(1)
		defer c.running.Add(-1)
		for reload := true; reload; {
			s := &shard[K]{mailbox: m, c: c, log: log, waiting: map[ticket]*op{}}
			s.run(t, newCore)
			reload = s.reload
		}
	}
}

func (s *shard[K]) ending(t *task.T) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.stopped || t.Stopping()
}

// run is the shard's task.
func (s *shard[K]) run(t *task.T, newCore func(name string, epoch int32) core[K]) {
	s.mu.Lock()
	if s.phase == phaseEnded { // see shard.reload: the previous shard's actions may have reported after its end
		s.notifications = nil
	}
	s.task = t
	s.phase = phaseLoading
	s.mu.Unlock()

	s.core = newCore(s.name, s.epoch)
	s.running = s.c.tasks.Sub(s.name + " action")
	s.clock = stall.NewClock(t.Now(), defaultCommitTimeout)
	s.timers.init(s.now(t).Mono)

	if task.Checked(t.Runtime()) {
		_, s.inherited = s.log.Bounds()
	}

	// A load that was stopped leaves a core with only the older records, which must not act on them.
	err := s.load(t)
	for errors.Is(err, errRepairedDuringLoad) {
		s.core.unloaded()
		s.core = newCore(s.name, s.epoch)
		err = s.load(t)
	}
	if err == nil && !s.ending(t) {
		err = s.serve(t)
	}

	// The requests fail before the wait for the actions, so that a slow action does not keep clients from the next coordinator.
	s.running.Stop()
	s.end(err)
	s.assertEnded()
	s.running.Wait(t)
}

func (s *shard[K]) handle(t *task.T, o *op) error {
	s.tickets++
	s.waiting[s.tickets] = o
	err := s.step(t, s.tickets, o)

	o.build = nil // drop the reference to the request
	s.mu.Lock()
	waits := o.state == opHandling
	if waits {
		o.state = opParked
	}
	s.mu.Unlock()
	if waits && (o.read != nil || o.t.Stopping()) {
		o.t.Wake()
	}
	return err
}

// step handles one request and carries out its effects.
func (s *shard[K]) step(t *task.T, k ticket, o *op) error {
	if o.marker != nil {
		return s.writeMarker(t, k, o)
	}
	s.txn = o.txn
	return s.effects(t, s.core.handle(s.now(t), k, o.build(k)))
}

// effects carries out fx, the output of the state machine s.core. If fx has records, they are appended and the
// outcome is reported to s.core, whose new output is carried out in the same way. An error means that this
// broker can no longer lead the partition.
func (s *shard[K]) effects(t *task.T, fx effects[K]) error {
	s.apply(t, fx)

	// Every record goes through the log before the core replays it. State that skipped the log would be lost in a
	// failover, although clients had seen it.
	for ; len(fx.records) > 0; s.apply(t, fx) {
		base, err := s.append(t, fx.records, fx.inTxn)
		if err == nil {
			// s.written must rise before apply queues the replies of this batch, or they would not wait for its commit.
			s.written = base + int64(len(fx.records))
			fx = s.core.appended(s.now(t), base)
			continue
		}

		code, lost := refusedCode(err)
		if lost {
			return err
		}
		s.c.report(AppendRefused{Partition: s.partition, Records: len(fx.records), Err: err})
		fx = s.core.refused(s.now(t), code)
	}
	return nil
}

// refusedCode returns the client's error code for a failed append. It also reports whether err means that this
// broker can no longer lead the partition.
func refusedCode(err error) (code int16, lost bool) {
	switch {
	case errors.Is(err, ErrTooLarge):
		return CodeUnknownServerError, false
	case errors.Is(err, ErrUnavailable):
		return CodeNotAvailable, false
	case errors.Is(err, producer.ErrEpoch):
		return kerr.InvalidProducerEpoch.Code, false
	case errors.Is(err, producer.ErrTxnState):
		return kerr.InvalidTxnState.Code, false
	case errors.Is(err, producer.ErrCoordinatorFenced):
		return kerr.TransactionCoordinatorFenced.Code, false
	}
	return CodeNotCoordinator, true
}

func (s *shard[K]) append(t *task.T, records []record.Record, inTxn bool) (int64, error) {
	opts := record.NewOptions(0)
	if inTxn {
		opts.Transactional = true
		opts.ProducerID = s.txn.Producer.ID
		opts.ProducerEpoch = s.txn.Producer.Epoch
		opts.BaseSequence = 0
	}

	batch, err := s.c.batches.build(s.builder[:0], opts, records, t.UnixMilli())
	if err != nil {
		return 0, fmt.Errorf("%w: %w", ErrTooLarge, err)
	}
	s.builder = batch
	if cap(s.builder) > 1<<20 {
		s.builder = nil
	}

	if inTxn {
		return s.log.AppendTxn(t, batch, s.txn.Check)
	}
	return s.log.Append(t, batch)
}

// apply sets timers, emits events, and queues actions and replies. Actions and replies wait until everything
// written so far is committed, because they may depend on the records of any earlier step.
func (s *shard[K]) apply(t *task.T, fx effects[K]) {
	for _, tm := range fx.timers {
		s.timers.set(tm.key, tm.at)
	}
	for _, e := range fx.events {
		s.c.emit(e)
	}

	for _, run := range fx.actions {
		s.actions = append(s.actions, pendingAction{run, s.written})
	}
	s.prune(fx.pruneBelow)

	// A reply waits for s.written even if its command wrote nothing. It may show the effect of an earlier record that
	// is only in this broker's log, and that a failover would remove.
	until := t.Now().Add(s.c.commitTimeout)
	for _, r := range fx.replies {
		o := s.waiting[r.ticket]
		delete(s.waiting, r.ticket)
		s.deferred = append(s.deferred, deferredReply{o, r.msg, s.written, until})
	}
}

// sendCommitted sends the deferred replies whose records are committed, and fails those that have timed out.
// It also reports progress to s.clock. That clock stops if replies wait and nothing is committed, so that
// sessions and transactions do not expire during a stall.
func (s *shard[K]) sendCommitted(t *task.T) error {
	n := 0
	now := t.Now()
	if len(s.deferred) == 0 {
		s.clock.Progress(now)
	}

	for ; n < len(s.deferred); n++ {
		d := &s.deferred[n]
		done, err := s.log.Committed(d.next)
		if err != nil {
			s.dropSent(n)
			return err
		}
		if done {
			s.clock.Progress(now)
		}

		switch {
		case done:
			s.complete(d.op, d.msg, 0)
		case now >= d.until:
			// The records may yet be committed or lost, so d.msg could be false. This error makes the client retry.
			s.complete(d.op, nil, CodeNotAvailable)
		default:
			// The later replies need at least this offset, and have no earlier deadline.
			s.dropSent(n)
			return nil
		}
	}
	s.dropSent(n)
	return nil
}

func (s *shard[K]) dropSent(n int) {
	rest := copy(s.deferred, s.deferred[n:])
	clear(s.deferred[rest:])
	s.deferred = s.deferred[:rest]
}

// startActions starts the actions whose records are committed.
func (s *shard[K]) startActions() error {
	for ; len(s.actions) > 0; s.actions = s.actions[1:] {
		a := s.actions[0]
		if done, err := s.log.Committed(a.next); !done || err != nil {
			return err
		}
		s.running.Go(s.running.Name(), func(t *task.T) {
			if c, ok := a.run(t); ok {
				s.notify(c)
			}
		})
	}
	s.actions = nil
	return nil
}

// watch asks the log to wake the shard's task when the high watermark reaches the offset that the earliest
// waiting reply or action needs. It does nothing if a wake-up is already registered.
func (s *shard[K]) watch() {
	if len(s.deferred)+len(s.actions) == 0 {
		return
	}

	next := s.written
	if len(s.deferred) > 0 {
		next = s.deferred[0].next
	}
	if len(s.actions) > 0 {
		next = min(next, s.actions[0].next)
	}

	s.mu.Lock()
	owed := s.watching
	s.watching = true
	runner := s.task
	s.mu.Unlock()
	if owed {
		return
	}

	s.log.Watch(next, func() {
		// A watch fires once. The flag is cleared before the wake-up, so that the woken task registers the next watch.
		// Otherwise committed replies would wait until something else woke the task.
		s.mu.Lock()
		s.watching = false
		s.mu.Unlock()
		runner.Wake()
	})
}

// end reports the end of the shard, and fails all outstanding requests with NOT_COORDINATOR.
func (s *shard[K]) end(err error) {
	// The event comes first, so that the log has the reason for each refusal by the time that a client gets it.
	s.c.report(ShardEnded{Partition: s.partition, Epoch: s.epoch, Err: err})

	// The phase changes in the same critical section that empties the mailbox, so no request can be queued afterwards.
	s.mu.Lock()
	s.phase = phaseEnded
	s.failure = err
	left := s.requests
	s.inflight += len(left)
	s.requests = nil
	s.notifications = nil
	s.mu.Unlock()

	s.core.unloaded()

	// A request waits in one of three places: for its commit, in the core, or in the mailbox. Its task has no deadline
	// once the shard has loaded, so a request that is left out here would never get a response.
	for _, d := range s.deferred {
		s.complete(d.op, nil, CodeNotCoordinator)
	}
	s.deferred = nil
	for _, ticket := range slices.Sorted(maps.Keys(s.waiting)) { //order: sorted
		s.complete(s.waiting[ticket], nil, CodeNotCoordinator)
	}
	clear(s.waiting)
	for _, o := range left {
		s.complete(o, nil, CodeNotCoordinator)
	}
}
