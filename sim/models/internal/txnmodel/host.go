package txnmodel

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/txn"
	"seedlog/sim/model"
)

// host runs a txn.Shard as package coord does, and gives the same inputs to the reference model, [spec].
type host struct {
	environment
	shard  *txn.Shard
	ids    []*transactionalID
	ticket txn.Ticket
	lastID int64
}

// transactionalID pairs the reference model (spec) of one transactional ID with the records, timer and output
// that the real txn.Shard has produced for that ID.
type transactionalID struct {
	spec
	log     []txn.Record
	timer   clock.Instant
	marking bool // the transaction's markers are being written
	got     output
	granted []txn.Producer
	sent    []txn.Command
}

func (h *host) now() txn.Now {
	return txn.Now{Mono: clock.Instant(time.Duration(h.monoMs) * time.Millisecond), UnixMs: h.wallMs}
}

func (h *host) send(x *transactionalID, c txn.Command) {
	h.ticket++
	h.t.Logf("  request %d: %T%+v", h.ticket, c, c)
	x.sent = append(x.sent, c)
	h.step(x, c, func() { x.handle(request{ticket: h.ticket, command: c}) })
}

func (h *host) writeMarkers(x *transactionalID) {
	if x.marking {
		x.marking = false
		h.step(x, txn.MarkersWritten{ID: x.id}, x.complete)
	}
}

// step gives the command c to the txn.Shard, and runs the callback, which applies the same command to the
// reference model. Sometimes appends start to fail, at the same record for the Shard and for the model.
func (h *host) step(x *transactionalID, c txn.Command, specify func()) {
	accepts := 1000
	checked := len(x.log)
	if h.t.Rand.IntN(7) == 0 {
		accepts = model.Pick(h.t, "writes fail after", []int{0, 0, 1, 2})
	}
	x.accepts = accepts
	specify()
	fx := h.shard.Handle(h.ticket, c, h.now())
	x.collect(fx)
	for ; fx.Record != nil; x.collect(fx) {
		accepts--
		if accepts < 0 {
			fx = h.shard.Refused(kerr.CoordinatorNotAvailable.Code, h.now())
		} else {
			x.log = append(x.log, *fx.Record)
			fx = h.shard.Appended(h.now())
		}
	}
	x.checkOutput()
	h.checkInvariants()
	x.expect("number of records", len(x.log), len(x.history))
	for i := checked; i < len(x.log); i++ {
		x.checkRecord(x.log[i], x.history[i])
	}
}

func (x *transactionalID) collect(fx txn.Effects) {
	for _, r := range fx.Replies {
		result := r.Msg.(txn.Result)
		x.t.Logf("  response %d: %+v", r.Ticket, result)
		x.got.replies = append(x.got.replies, r)
		if result.Producer.ID > 0 {
			x.granted = append(x.granted, result.Producer)
		}
	}
	for _, m := range fx.Markers {
		if m.ID == x.id {
			x.got.markers = append(x.got.markers, m)
			x.marking = true
		}
	}
	for _, timer := range fx.Timers {
		if timer.ID == x.id {
			x.timer = timer.At
		}
	}
}

// wait lets time pass. The txn.Shard's timers may fire earlier than the reference model's, but never later.
func (h *host) wait(ms int64) {
	for end := h.monoMs + ms; h.monoMs < end; {
		next := end
		for _, x := range h.ids {
			next = min(next, x.dueMs())
		}
		h.monoMs, h.wallMs = next, h.wallMs+next-h.monoMs
		for _, x := range h.ids {
			switch fires := x.timer <= h.now().Mono; {
			case !fires && x.dueMs() <= h.monoMs:
				h.t.Fatalf("no timer fires for %q at %d ms, in the state %v", x.id, h.monoMs, x.state)
			case fires || h.t.Rand.IntN(4) == 0:
				h.t.Logf("  timer of %s at %d ms", x.id, h.monoMs)
				x.timer = clock.Never
				h.step(x, txn.Expired{ID: x.id}, x.tick)
			}
		}
	}
}

// failOver replaces the txn.Shard with one loaded from the log, as on another broker whose wall clock might
// differ. Sometimes the log is first compacted or loses its last record.
func (h *host) failOver() {
	h.shard = txn.NewShard(h.cfg)
	h.wallMs += model.Pick(h.t, "clock skew", []int64{0, 0, 0, 50, -50, -5000})
	for _, x := range h.ids {
		if len(x.log) > 1 && h.t.OneIn(4, "last record lost") {
			x.log = x.log[:len(x.log)-1]
		}
		var replayed []int
		for i, r := range x.log {
			if compacted := i < len(x.log)-1 && h.t.Rand.IntN(2) == 0; compacted {
				continue
			}
			replayed = append(replayed, i)
			if err := h.shard.Replay(r.Key, r.Value); err != nil {
				h.t.Fatalf("replay: %v", err)
			}
		}
		x.timer = clock.Never
		x.marking = false
		x.load(len(x.log), replayed)
	}
	fx := h.shard.Loaded(h.now())
	for _, x := range h.ids {
		x.collect(fx)
		x.checkOutput()
	}
}

// expect fails the test unless its last two arguments print the same. Nil and empty lists are therefore equal.
func (e *environment) expect(what string, got, want any) {
	if fmt.Sprint(got) != fmt.Sprint(want) {
		e.t.Fatalf("%s: %+v, want %+v", what, got, want)
	}
}

func (x *transactionalID) checkOutput() {
	x.expect("responses", x.got.replies, x.want.replies)
	x.expect("markers", x.got.markers, x.want.markers)
	x.got, x.want = output{}, output{}
}

// summary holds the fields that a record and DescribeTransactions have in common.
type summary struct {
	state      string
	producer   txn.Producer
	timeoutMs  int32
	startMs    int64
	partitions []txn.Partition
}

func (s stored) summary() summary {
	return summary{s.state.String(), s.producer, s.timeoutMs, s.startMs, listed(s.partitions)}
}

func (x *transactionalID) checkRecord(r txn.Record, want stored) {
	x.expect("record is a tombstone", r.Value == nil, !want.exists)
	if !want.exists {
		return
	}
	var v kmsg.TxnMetadataValue
	x.expect("decoding the record", v.ReadFrom(r.Value), nil)
	got := summary{v.State.String(), txn.Producer{ID: v.ProducerID, Epoch: v.ProducerEpoch}, v.TimeoutMillis, v.StartTimestamp, nil}
	for _, topic := range v.Topics {
		got.partitions = txn.AppendPartitions(got.partitions, topic.Topic, topic.Partitions)
	}
	x.t.Logf("  record: %+v", got)
	x.expect("record", got, want.summary())
	x.expect("time of the record", v.LastUpdateTimestamp, want.updateMs)
}

func (h *host) checkDescriptions() {
	for _, x := range h.ids {
		d := h.shard.Handle(0, txn.Describe{ID: x.id}, h.now()).Replies[0].Msg.(kmsg.DescribeTransactionsResponseTransactionState)
		if !x.exists {
			h.expect("DescribeTransactions error", d.ErrorCode, kerr.TransactionalIDNotFound.Code)
			continue
		}
		got := summary{d.State, txn.Producer{ID: d.ProducerID, Epoch: d.ProducerEpoch}, d.TimeoutMillis, d.StartTimestamp, nil}
		for _, topic := range d.Topics {
			got.partitions = txn.AppendPartitions(got.partitions, topic.Topic, topic.Partitions)
		}
		h.expect("DescribeTransactions", got, x.summary())
	}
	h.checkSize()
}

func (h *host) checkSize() {
	const bytesPerID = 400
	var wantIDs, wantBytes int
	for _, x := range h.ids {
		if x.exists {
			wantIDs++
			wantBytes += bytesPerID + len(x.id)
		}
	}
	ids, bytes := h.shard.Size()
	h.expect("number of transactional ids", ids, wantIDs)
	h.expect("their bytes", bytes, wantBytes)
}

func (h *host) checkList() {
	c := txn.List{LongerThanMs: model.Pick(h.t, "longer than", []int64{-1, 0, 19})}
	onlyOngoing, onlyFirst := h.t.OneIn(2, "ongoing"), h.t.OneIn(3, "one producer")
	if onlyOngoing {
		c.States = map[kmsg.TransactionState]bool{ongoing: true}
	}
	if onlyFirst {
		c.ProducerIDs = map[int64]bool{h.ids[0].producer.ID: true}
	}
	var want []kmsg.ListTransactionsResponseTransactionState
	for i, x := range h.ids {
		young := c.LongerThanMs >= 0 && h.wallMs-x.startMs <= c.LongerThanMs
		if x.exists && !young && (x.state == ongoing || !onlyOngoing) && (i == 0 || !onlyFirst) {
			want = append(want, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: x.id, ProducerID: x.producer.ID, TransactionState: x.state.String(),
			})
		}
	}
	h.expect("ListTransactions", h.shard.Handle(0, c, h.now()).Replies[0].Msg, want)
}

// checkInvariants runs the shard's own checks. Only the timers of h.ids are tracked, so all others count as running.
func (h *host) checkInvariants() {
	armed := func(id string) bool {
		return !slices.ContainsFunc(h.ids, func(x *transactionalID) bool { return x.id == id && x.timer == clock.Never })
	}
	if err := h.shard.CheckInvariants(armed, -1); err != nil {
		h.t.Fatalf("%v", err)
	}
}
