package txnmodel

import (
	"maps"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/txn"
	"seedlog/sim/model"
)

const (
	empty          = kmsg.TransactionStateEmpty
	ongoing        = kmsg.TransactionStateOngoing
	prepareCommit  = kmsg.TransactionStatePrepareCommit
	prepareAbort   = kmsg.TransactionStatePrepareAbort
	completeCommit = kmsg.TransactionStateCompleteCommit
	completeAbort  = kmsg.TransactionStateCompleteAbort

	// fencingEpoch is the highest producer epoch. It is used only in transaction markers, and is never given to a
	// client.
	fencingEpoch = math.MaxInt16
	// retryMs is the pause before the coordinator retries a failed write that no client requested, such as the
	// completion of a transaction.
	retryMs = 200
	never   = math.MaxInt64
)

var nobody = txn.Producer{ID: txn.NoProducerID, Epoch: -1}

// stored is the part of a transactional id's state that is written to the log, and so survives a coordinator
// failover.
type stored struct {
	exists            bool
	state             kmsg.TransactionState
	producer          txn.Producer
	partitions        map[txn.Partition]bool
	timeoutMs         int32
	startMs, updateMs int64
	// ended is the producer ID and epoch of the last transaction that ended under transaction protocol version 2.
	// It is cleared when the next transaction begins.
	ended txn.Producer
	// next is the producer ID and epoch that take effect once the transaction's markers are written.
	next txn.Producer
	// asker is the durable copy of spec.retrier, which the record stores in tagged fields. It is nil if the record
	// has none.
	asker *txn.Producer
}

func (s stored) prepared() bool  { return s.state == prepareCommit || s.state == prepareAbort }
func (s stored) completed() bool { return s.state == completeCommit || s.state == completeAbort }

type request struct {
	ticket  txn.Ticket
	command txn.Command
	untilMs int64
}

// environment holds the settings and clocks that the models of all transactional ids share.
type environment struct {
	t              *model.T
	cfg            txn.Config
	monoMs, wallMs int64
}

// spec is a reference model of Kafka's coordinator for one transactional id (KIP-98, KIP-360, KIP-890), with
// the differences that docs/differences.md and docs/internals/protocol-differences.md list.
// It never reads the state of the txn.Shard under test.
type spec struct {
	*environment
	stored
	id      string
	history []stored // the state that each record in the log should hold, oldest first
	// retrier is the producer that has bumped its epoch with InitProducerId, and may have missed the response.
	retrier    txn.Producer
	deadlineMs int64
	waiting    []request

	// accepts is the number of writes that will still succeed in this step of the model. Later writes get an
	// injected failure.
	accepts int
	want    output
}

// output holds the replies and transaction markers that the coordinator sends in one step of the model.
type output struct {
	replies []txn.Reply
	markers []txn.Markers
}

func (s *spec) reply(r request, result txn.Result) {
	s.want.replies = append(s.want.replies, txn.Reply{Ticket: r.ticket, Msg: result})
}

func (s *spec) refuse(r request, err *kerr.Error) {
	s.t.Reach(err.Message)
	s.reply(r, txn.Result{Code: err.Code, Producer: nobody})
}

// write stores a new state, and reports whether the log accepted it. A rejected write changes nothing.
func (s *spec) write(next stored) bool {
	s.accepts--
	if s.accepts < 0 {
		return false
	}
	if !s.prepared() {
		s.retrier = nobody
	} else if s.asker != nil {
		s.retrier = *s.asker
	}
	if s.cfg.Version == 0 || (!s.prepared() && next.asker == s.asker) {
		next.asker = nil
	}
	extends := s.state == ongoing && next.state == ongoing
	next.updateMs = s.wallMs
	s.stored = next
	s.history = append(s.history, next)
	if !extends {
		s.enter()
	}
	return true
}

// writeFor is like write, but fails the client's request if the write fails.
func (s *spec) writeFor(r request, next stored) bool {
	if !s.write(next) {
		s.refuse(r, kerr.CoordinatorNotAvailable)
		return false
	}
	return true
}

// writeOrRetry is like write, but schedules a retry if the write fails.
func (s *spec) writeOrRetry(next stored) bool {
	if !s.write(next) {
		s.deadlineMs = s.monoMs + retryMs
		return false
	}
	return true
}

// enter performs the action of the current state. For PrepareCommit and PrepareAbort it sends the markers, and
// for other states it starts the timer.
func (s *spec) enter() {
	s.deadlineMs = never
	switch {
	case !s.exists:
	case s.prepared():
		m := txn.Markers{ID: s.id, Producer: s.producer, Commit: s.state == prepareCommit, Partitions: listed(s.partitions)}
		if s.ended != nobody {
			m.Version = 2
		}
		s.want.markers = append(s.want.markers, m)
	case s.state == ongoing:
		s.deadlineMs = s.monoMs + max(0, int64(s.timeoutMs)-max(0, s.wallMs-s.startMs))
	default:
		s.deadlineMs = s.monoMs + max(0, s.cfg.IDExpirationMs-max(0, s.wallMs-s.updateMs))
	}
}

// load resets s to the state after its first n records, as a failover does. replayed has the positions of the
// records that compaction has left.
func (s *spec) load(n int, replayed []int) {
	s.history = s.history[:n]
	s.stored = stored{}
	s.retrier = nobody
	s.waiting = nil
	if n > 0 {
		s.stored = s.history[n-1]
	}
	if slices.Contains(replayed, n-2) && s.history[n-2].prepared() && s.history[n-2].asker != nil {
		s.retrier = *s.history[n-2].asker // use the previous record: the last one has no tagged fields if transaction.version dropped to 0
	}
	s.enter()
	if s.exists {
		s.t.Reach("loaded-" + s.state.String())
	}
}

func (s *spec) handle(r request) {
	if c, delayed := r.command.(txn.DelayedInit); delayed {
		// A request that has waited for a new producer ID must not fence a producer, unless the ID is still needed.
		r.command = txn.Init(c)
		if s.exists && bumped(s.producer).Epoch < fencingEpoch {
			s.refuse(r, kerr.ConcurrentTransactions)
			return
		}
	}
	if c, ends := r.command.(txn.End); ends && s.repeatsCommitInVersion1(c) {
		s.t.Reach("commit-repeated-in-version-1")
		s.reply(r, txn.Result{Producer: c.Producer})
		return
	}
	if s.prepared() {
		dueInMs := s.cfg.MarkersDueMs - max(0, s.wallMs-s.updateMs)
		r.untilMs = s.monoMs + max(s.cfg.PrepareWaitMs, dueInMs)
		s.waiting = append(s.waiting, r)
		return
	}
	switch c := r.command.(type) {
	case txn.Init:
		s.initProducer(r, c)
	case txn.Add:
		s.addPartitions(r, c)
	case txn.End:
		s.endTxn(r, c)
	}
}

// repeatsCommitInVersion1 reports whether c uses version 1 of the protocol to repeat the last decision, and that
// decision was a commit in version 2.
func (s *spec) repeatsCommitInVersion1(c txn.End) bool {
	committed := s.state == prepareCommit || s.state == completeCommit
	return committed && c.Commit && !c.V2 && s.ended != nobody && c.Producer == s.ended
}

// owns reports whether p is the current producer ID and epoch. If not, it answers r with an error.
func (s *spec) owns(r request, p txn.Producer) bool {
	switch {
	case !s.exists || p.ID != s.producer.ID:
		s.refuse(r, kerr.InvalidProducerIDMapping)
	case p != s.producer || p.Epoch == fencingEpoch:
		s.refuse(r, kerr.ProducerFenced)
	default:
		return true
	}
	return false
}

// usable returns p if its epochs are not used up and the transactional ID exists. Otherwise it returns a
// producer with the fresh producer ID in the last argument. If a fresh ID is needed but that argument is
// txn.NoProducerID, it answers r with NeedsID and returns false.
func (s *spec) usable(r request, p txn.Producer, unused int64) (txn.Producer, bool) {
	switch {
	case s.exists && p.Epoch < fencingEpoch:
		return p, true
	case unused == txn.NoProducerID:
		s.reply(r, txn.Result{NeedsID: true})
		return nobody, false
	case s.exists:
		s.t.Reach("exhausted-in-" + s.state.String())
	}
	return txn.Producer{ID: unused}, true
}

func bumped(p txn.Producer) txn.Producer {
	if p.Epoch < fencingEpoch {
		p.Epoch++
	}
	return p
}

func (s *spec) initProducer(r request, c txn.Init) {
	p := bumped(s.producer)
	switch {
	case !s.exists, c.Expected == nobody:
	case c.Expected == s.retrier, s.asker != nil && c.Expected == *s.asker, c.Expected == s.ended:
		s.t.Reach("init-retried")
		p = s.producer
	case c.Expected != s.producer:
		s.refuse(r, kerr.ProducerFenced)
		return
	}
	if s.state == ongoing {
		next := s.fenced()
		next.asker = &c.Expected
		if s.writeFor(r, next) {
			s.retrier = c.Expected
			s.handle(r)
		}
		return
	}
	p, ok := s.usable(r, p, c.UnusedID)
	if ok && s.writeFor(r, stored{exists: true, state: empty, producer: p, timeoutMs: c.TimeoutMs, startMs: -1, ended: nobody, asker: &c.Expected}) {
		s.retrier = c.Expected
		s.reply(r, txn.Result{Producer: p})
	}
}

// fenced returns the PrepareAbort state that the coordinator writes when it aborts an open transaction itself.
// The producer epoch is bumped in both versions of the transaction protocol.
func (s *spec) fenced() stored {
	next := s.stored
	next.state = prepareAbort
	next.producer = bumped(s.producer)
	next.next = bumped(s.producer)
	if s.cfg.Version >= 2 {
		next.ended = s.producer
	}
	return next
}

func (s *spec) addPartitions(r request, c txn.Add) {
	if !s.owns(r, c.Producer) {
		return
	}
	missing := map[txn.Partition]bool{}
	for _, p := range c.Partitions {
		if !s.partitions[p] {
			missing[p] = true
		}
	}
	if c.VerifyOnly || (s.state == ongoing && len(missing) == 0) {
		s.reply(r, txn.Result{Missing: missing, Repeated: !c.VerifyOnly && !c.V2})
		return
	}
	next := s.stored
	if s.state != ongoing {
		next.state = ongoing
		next.startMs = s.wallMs
		next.ended = nobody
	}
	maps.Copy(missing, s.partitions)
	next.partitions = missing
	if s.writeFor(r, next) {
		s.reply(r, txn.Result{})
	}
}

func (s *spec) endTxn(r request, c txn.End) {
	switch {
	case c.V2 && s.completed() && c.Producer == s.ended:
		s.endAgain(r, c)
	case !s.owns(r, c.Producer):
	case s.state == ongoing, c.V2 && !c.Commit:
		s.decide(r, c)
	case !c.V2 && s.completed():
		s.endAgain(r, c)
	default:
		s.refuse(r, kerr.InvalidTxnState)
	}
}

// endAgain answers a repeated EndTxn for the transaction that completed last. It succeeds only if c asks for
// the outcome, commit or abort, that the transaction had.
func (s *spec) endAgain(r request, c txn.End) {
	if c.Commit != (s.state == completeCommit) {
		if c.V2 && c.Commit {
			s.refuse(r, kerr.ProducerFenced)
		} else {
			s.refuse(r, kerr.InvalidTxnState)
		}
		return
	}
	s.t.Reach("end-retried")
	next := s.stored
	p, ok := s.usable(r, s.producer, c.UnusedID)
	same := p == s.producer
	next.producer = p
	if ok && (same || s.writeFor(r, next)) {
		s.reply(r, txn.Result{Producer: p, Repeated: same && !c.V2})
	}
}

func (s *spec) decide(r request, c txn.End) {
	next := s.stored
	next.state = prepareAbort
	if c.Commit {
		next.state = prepareCommit
	}
	if s.state != ongoing {
		next.startMs = s.wallMs
	}
	if c.V2 {
		next.ended = s.producer
		next.producer = bumped(s.producer)
	}
	p, ok := s.usable(r, next.producer, c.UnusedID)
	next.next = p
	if ok && s.writeFor(r, next) {
		s.reply(r, txn.Result{Producer: p})
	}
}

// complete runs after the last marker is written. The waiting requests then continue in order.
func (s *spec) complete() {
	next := s.stored
	next.state = completeAbort
	if s.state == prepareCommit {
		next.state = completeCommit
	}
	next.producer = s.next
	next.partitions = nil
	if !s.writeOrRetry(next) {
		return
	}
	waiting := s.waiting
	s.waiting = nil
	for _, r := range waiting {
		s.handle(r)
	}
}

// dueMs returns the next time at which s.tick has work: the state's timer fires, or a waiting request times
// out.
func (s *spec) dueMs() int64 {
	if len(s.waiting) > 0 {
		return min(s.deadlineMs, s.waiting[0].untilMs)
	}
	return s.deadlineMs
}

func (s *spec) tick() {
	for ; len(s.waiting) > 0 && s.waiting[0].untilMs <= s.monoMs; s.waiting = s.waiting[1:] {
		s.refuse(s.waiting[0], kerr.ConcurrentTransactions)
	}
	switch {
	case s.monoMs < s.deadlineMs:
	case s.prepared():
		s.t.Reach("completion-retried")
		s.complete()
	case s.state == ongoing:
		s.t.Reach("timed-out")
		s.writeOrRetry(s.fenced())
	default:
		s.t.Reach("id-expired")
		s.writeOrRetry(stored{})
	}
}
