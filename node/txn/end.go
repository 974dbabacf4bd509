package txn

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/clock"
)

// apply handles an EndTxn. See doc.go for the overview.
func (c End) apply(s *Shard, k Ticket) {
	e := s.ids[c.ID]
	code := e.checkProducer(c.Producer)

	switch {
	case e != nil && c.Commit && !c.V2 && e.provesCommitOf(c.Producer):
		// Flink commits in version 2, and repeats that commit in version 1 when a job starts from a checkpoint. This case
		// precedes the wait for the markers, because an earlier waiter could replace the proof with a new state. The
		// result is not Repeated, because even a replaced coordinator is right that this epoch has ended in a commit.
		s.reply(k, Result{Producer: c.Producer})
	case e != nil && e.prepared():
		s.awaitMarkers(e, k, c)
	case e != nil && c.repeats(e):
		// This case precedes the check of the producer. In version 2, a retry has the epoch from before the bump, and
		// would be fenced by its own first attempt.
		c.repeat(s, k, e)
	case code != 0:
		s.reply(k, Failed(code))
	case e.state == ongoing, c.V2 && !c.Commit:
		// With version 2 of the transaction protocol, a client cannot know whether a failed Produce opened a
		// transaction, so an abort is always allowed. The abort bumps the producer epoch, which fences that Produce if
		// it arrives late.
		c.prepare(s, k, e)
	default:
		s.reply(k, Failed(kerr.InvalidTxnState.Code))
	}
}

// repeats reports whether c refers to e's last completed transaction, as a retried EndTxn does.
func (c End) repeats(e *entry) bool {
	if c.V2 {
		return e.completed() && e.version >= Version2 && c.Producer == e.bumpedFrom()
	}
	return e.completed() && e.checkProducer(c.Producer) == 0
}

func (c End) repeat(s *Shard, k Ticket, e *entry) {
	switch {
	case c.V2 && c.Commit && e.state == completeAbort:
		// The coordinator aborted the transaction after a timeout. Kafka Streams recovers only if the error is
		// PRODUCER_FENCED (KAFKA-20785).
		s.reply(k, Failed(kerr.ProducerFenced.Code))
	case c.Commit != (e.state == completeCommit):
		s.reply(k, Failed(kerr.InvalidTxnState.Code))
	case e.producer.Epoch <= lastClientEpoch:
		s.reply(k, Result{Producer: e.producer, Repeated: !c.V2})
	case c.UnusedID == NoProducerID:
		s.reply(k, Result{NeedsID: true})
	default: // the abort after a timeout raised the epoch above lastClientEpoch, so the producer needs a new id
		m := s.transition(e)
		m.producer = Producer{c.UnusedID, 0}
		s.proposeFor(k, c.ID, m, func(e *entry) { s.reply(k, Result{Producer: e.producer}) })
	}
}

// prepare moves the transaction to PrepareCommit or PrepareAbort. The reply does not wait for the markers.
func (c End) prepare(s *Shard, k Ticket, e *entry) {
	// A backup is reading the partitions' offsets, and has already listed the transactions that are committing. A commit
	// that began now could be in the backup for some partitions and not for others.
	if c.Commit && s.pause.postpones(k, c) {
		return
	}

	m := s.transition(e)
	if m.state != ongoing {
		m.startMs = s.now.UnixMs
	}
	m.state = prepareAbort
	m.version = protocolVersion(c.V2)
	if c.Commit {
		m.state = prepareCommit
	}

	// With the same epoch, a delayed copy of this EndTxn would look like the end of the producer's next transaction.
	if c.V2 {
		m.producer.Epoch++
	}

	if m.producer.Epoch > lastClientEpoch {
		if c.UnusedID == NoProducerID {
			s.reply(k, Result{NeedsID: true})
			return
		}
		m.nextID = c.UnusedID
	}

	s.proposeFor(k, c.ID, m, func(e *entry) { s.reply(k, Result{Producer: e.successor()}) })
}

// fence returns the metadata that aborts an open transaction on the coordinator's initiative. It bumps the
// producer epoch, so that the producer cannot continue as if its transaction were still open.
func (s *Shard) fence(e *entry) metadata {
	// Only this copy changes. If e had the new epoch and the log then refused the record, the producer would be fenced
	// by an epoch that no other coordinator knows, while its transaction stayed open.
	m := s.transition(e)
	m.state = prepareAbort
	m.version = protocolVersion(s.cfg.Version >= Version2)
	m.producer.Epoch = min(m.producer.Epoch, lastClientEpoch) + 1
	return m
}

func (c MarkersWritten) apply(s *Shard, _ Ticket) {
	if e := s.ids[c.ID]; e != nil && e.prepared() {
		s.complete(e)
	}
}

// complete ends a prepared transaction whose markers are all committed.
func (s *Shard) complete(e *entry) {
	if e.state == prepareCommit && s.pause.postpones(0, MarkersWritten{ID: e.id}) {
		// Commits are paused for a backup (see Pause), so postpones has queued this completion until the pause ends.
		// Stop the transaction's timer, which would queue the completion a second time.
		e.deadline = clock.Never
		s.setTimer(e)
		return
	}

	m := s.transition(e)
	m.state = completeAbort
	if e.state == prepareCommit {
		m.state = completeCommit
	}
	m.producer = e.successor()
	m.nextID = NoProducerID
	m.partitions = nil
	m.marked = s.cfg.WritesMissingMarkers && !s.takeover.denied && len(s.takeover.decisions[e.id]) == 0

	// No client retries this record, and the producer's next transaction waits for it, so a timer repeats a refused append.
	s.propose(e.id, &m, nil, s.retryLater(e))
}
