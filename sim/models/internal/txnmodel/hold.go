package txnmodel

import (
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock"
	"seedlog/node/txn"
	"seedlog/sim/model"
)

// Hold is the model of the two states in which Seedlog's coordinator holds back requests that Kafka's would serve:
//
//   - While a backup has paused it, the set of committed transactions stays the same.
//   - If Kafka has completed a transaction without a partition's marker, the next transaction cannot add that
//     partition until the marker is written.
//
// Both must end, and every request must get its response.
var Hold = model.Model{
	Name: "txn-hold", Doc: "a paused coordinator commits nothing, and missing markers precede the next transaction", Run: runHold, Cases: 60,
	Probes: []string{"marker written", "paused in PrepareCommit", "pause expired"},
}

const pauseMs = 250

type holder struct {
	t        *model.T
	shard    *txn.Shard
	now      clock.Instant
	calm     bool
	ticket   txn.Ticket
	requests map[txn.Ticket]txn.Command // those without a response
	timers   map[string]clock.Instant
	work     []func() // what the shard has asked its host to do

	state kmsg.TransactionState // in the last record
	// unmarked holds the partitions in which Kafka's last transaction is still open, and committed is its outcome.
	unmarked  map[txn.Partition]bool
	committed bool
	token     uint64 // of the current pause, or 0
	resumesAt clock.Instant
}

var owner = txn.Producer{ID: 7, Epoch: 3}

func runHold(t *model.T) {
	h := &holder{t: t, requests: map[txn.Ticket]txn.Command{}, timers: map[string]clock.Instant{}, unmarked: map[txn.Partition]bool{}}
	h.loadFromKafka()
	t.Repeat(50, map[string]model.Action{
		"add": {Weight: 3, Do: func() {
			h.ask(txn.Add{ID: "x", Producer: owner, Partitions: []txn.Partition{model.Pick(t, "partition", partitions)}})
		}},
		"end":     {Weight: 3, Do: func() { h.ask(txn.End{ID: "x", Producer: owner, Commit: !t.OneIn(3, "abort")}) }},
		"pause":   {Weight: 1, Do: func() { h.ask(txn.Pause{Token: uint64(model.Range(t, "token", 1, 2)), Ms: pauseMs}) }},
		"resume":  {Weight: 1, Do: func() { h.ask(txn.Resume{Token: uint64(model.Range(t, "token", 1, 2))}) }},
		"barrier": {Weight: 1, Do: func() { h.ask(txn.Barrier{}) }},
		"work":    {Weight: 5, Do: h.doWork},
		"wait":    {Weight: 2, Do: h.wait},
	}, nil)
	h.calm = true
	for range 20 {
		h.doWork()
		h.wait()
	}
	if len(h.requests)+len(h.unmarked) > 0 {
		t.Fatalf("the requests %+v have no response, and the partitions %v no marker", h.requests, h.unmarked)
	}
}

func (h *holder) loadFromKafka() {
	h.shard = txn.NewShard(txn.Config{Version: 1, IDExpirationMs: 1 << 30, PrepareWaitMs: 500, WritesMissingMarkers: true})
	states := []kmsg.TransactionState{prepareAbort, completeAbort}
	h.committed = h.t.OneIn(2, "committed")
	if h.committed {
		states = []kmsg.TransactionState{prepareCommit, completeCommit}
	}
	key, value := kmsg.TxnMetadataKey{TransactionalID: "x"}, kmsg.NewTxnMetadataValue()
	value.ProducerID = owner.ID
	value.ProducerEpoch = owner.Epoch
	value.TimeoutMillis = 60_000
	for topic, indexes := range txn.ByTopic(partitions) {
		value.Topics = append(value.Topics, kmsg.TxnMetadataValueTopic{Topic: topic, Partitions: slices.Clone(indexes)})
	}
	for _, h.state = range states {
		value.State = h.state
		if err := h.shard.Replay(key.AppendTo(nil), value.AppendTo(nil)); err != nil {
			h.t.Fatalf("replay: %v", err)
		}
		value.Topics = nil
	}
	for _, p := range partitions {
		if h.t.OneIn(2, "marker missing") {
			h.unmarked[p] = true
		}
	}
	h.apply(h.shard.Loaded(txn.Now{}))
}

func (h *holder) ask(c txn.Command) {
	h.ticket++
	h.requests[h.ticket] = c
	h.send(c)
}

func (h *holder) send(c txn.Command) {
	now := txn.Now{Mono: h.now, UnixMs: h.now.Sub(0).Milliseconds()}
	fx := h.shard.Handle(h.ticket, c, now)
	if _, barrier := c.(txn.Barrier); barrier && (fx.Record == nil || len(fx.Replies) > 0) {
		h.t.Fatalf("a barrier is answered without a write")
	}
	h.apply(fx)
	for ; fx.Record != nil; h.apply(fx) {
		if !h.calm && h.t.OneIn(8, "write fails") {
			fx = h.shard.Refused(kerr.CoordinatorNotAvailable.Code, now)
			continue
		}
		if v := kmsg.NewTxnMetadataValue(); fx.Record.Value != nil && v.ReadFrom(fx.Record.Value) == nil {
			if h.token != 0 && (v.State == prepareCommit) != (h.state == prepareCommit) {
				h.t.Fatalf("%v follows %v during a pause", v.State, h.state)
			}
			h.state = v.State
		}
		fx = h.shard.Appended(now)
	}
}

func (h *holder) apply(fx txn.Effects) {
	for _, r := range fx.Replies {
		h.checkReply(h.requests[r.Ticket], r.Msg)
		delete(h.requests, r.Ticket)
	}
	for _, timer := range fx.Timers {
		h.timers[timer.ID] = timer.At
	}
	for range fx.Markers {
		h.work = append(h.work, func() { h.send(txn.MarkersWritten{ID: "x"}) })
	}
	for _, x := range fx.Inspect {
		h.work = append(h.work, func() { h.inspect(x.Partitions) })
	}
	for _, m := range fx.Missing {
		h.work = append(h.work, func() {
			for _, p := range m.Partitions {
				if !h.unmarked[p] || m.Commit != h.committed || m.Producer != owner {
					h.t.Fatalf("%v gets the marker %+v", p, m)
				}
				delete(h.unmarked, p)
			}
			h.t.Reach("marker written")
			h.send(txn.MissingWritten{ID: m.ID, Partitions: m.Partitions})
		})
	}
}

func (h *holder) checkReply(c txn.Command, reply any) {
	switch c := c.(type) {
	case nil:
		h.t.Fatalf("%+v answers no request", reply)
	case txn.Add:
		if p := c.Partitions[0]; (reply.(txn.Result).CodeOf(p) == 0 && h.unmarked[p]) || reply.(txn.Result).Final() {
			h.t.Fatalf("adding %v gets %+v, and these partitions lack a marker: %v", p, reply, h.unmarked)
		}
	case txn.Pause:
		if h.token == 0 {
			h.resumesAt = h.now.Add(pauseMs * time.Millisecond)
		}
		h.token = c.Token
		if (len(reply.([]txn.Markers)) > 0) != (h.state == prepareCommit) {
			h.t.Fatalf("a pause in the state %v lists %+v", h.state, reply)
		} else if h.state == prepareCommit {
			h.t.Reach("paused in PrepareCommit")
		}
	case txn.Resume:
		if reply != (h.token == c.Token) {
			h.t.Fatalf("the pause %d has held: %v; the current one is %d", c.Token, reply, h.token)
		} else if h.token == c.Token {
			h.token = 0
		}
	}
}

// inspect reports the open transactions of those partitions whose leaders answer.
func (h *holder) inspect(list []txn.Partition) {
	c := txn.Inspected{Open: map[txn.Partition][]txn.Producer{}}
	for _, p := range list {
		if !h.calm && h.t.OneIn(4, "no leader") {
			c.Left = append(c.Left, txn.Inspection{Partitions: []txn.Partition{p}, Again: true})
		} else {
			c.Open[p] = []txn.Producer{{ID: owner.ID + 1}}
			if h.unmarked[p] {
				c.Open[p] = append(c.Open[p], owner)
			}
		}
	}
	h.send(c)
}

func (h *holder) doWork() {
	if len(h.work) > 0 {
		i := h.t.Rand.IntN(len(h.work))
		do := h.work[i]
		h.work = slices.Delete(h.work, i, i+1)
		do()
	}
}

func (h *holder) wait() {
	h.now = h.now.Add(100 * time.Millisecond)
	if h.token != 0 && h.now >= h.resumesAt {
		h.t.Reach("pause expired")
		h.token = 0
	}
	for _, id := range slices.Sorted(maps.Keys(h.timers)) {
		if h.timers[id] <= h.now {
			h.timers[id] = clock.Never
			h.send(txn.Expired{ID: id})
		}
	}
}
