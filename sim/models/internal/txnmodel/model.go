// Package txnmodel tests the transaction coordinator against a reference model of Kafka's coordinator. The two
// must agree on every response, marker and record, and on the millisecond at which each timeout fires.
package txnmodel

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/node/txn"
	"seedlog/sim/model"
)

// Model is the randomized test that compares package txn with the reference model.
var Model = model.Model{
	Name: "txn", Doc: "the transaction coordinator answers, writes and times out as Kafka's does", Run: run, Cases: 8,
	Probes: []string{
		"PRODUCER_FENCED", "INVALID_PRODUCER_ID_MAPPING", "INVALID_TXN_STATE", "CONCURRENT_TRANSACTIONS", "COORDINATOR_NOT_AVAILABLE",
		"init-retried", "end-retried", "commit-repeated-in-version-1", "completion-retried", "timed-out", "id-expired",
		"exhausted-in-Empty", "exhausted-in-Ongoing", "exhausted-in-CompleteAbort",
		"loaded-Empty", "loaded-Ongoing", "loaded-PrepareCommit", "loaded-PrepareAbort", "loaded-CompleteCommit", "loaded-CompleteAbort",
	},
}

// partitions lists the partitions that the transactions use, sorted by topic and index.
var partitions = []txn.Partition{{Topic: "a"}, {Topic: "a", Index: 1}, {Topic: "b"}, {Topic: "b", Index: 2}}

func listed(set map[txn.Partition]bool) []txn.Partition {
	return slices.DeleteFunc(slices.Clone(partitions), func(p txn.Partition) bool { return !set[p] })
}

func run(t *model.T) {
	h := &host{environment: environment{t: t, wallMs: 1_700_000_000_000, cfg: txn.Config{
		Version:        model.Pick(t, "transaction.version", []int16{0, 1, 2, 2}),
		IDExpirationMs: model.Pick(t, "expiration", []int64{900, 60_000}),
		PrepareWaitMs:  model.Pick(t, "wait", []int64{20, 500}),
		MarkersDueMs:   model.Pick(t, "markers due", []int64{0, 0, 800}),
	}}}
	for _, name := range []string{"x", "y"}[:model.Range(t, "ids", 1, 2)] {
		x := &transactionalID{spec: spec{environment: &h.environment, id: name}, granted: []txn.Producer{{ID: h.unusedID()}}}
		h.ids = append(h.ids, x)
		if t.OneIn(2, "aged") {
			x.age()
		}
	}
	h.failOver()
	onID := func(do func(*transactionalID)) func() { return func() { do(model.Pick(t, "id", h.ids)) } }
	t.Repeat(150, map[string]model.Action{
		"init":     {Weight: 3, Do: onID(h.initProducer)},
		"add":      {Weight: 8, Do: onID(h.addPartitions)},
		"end":      {Weight: 6, Do: onID(h.endTxn)},
		"retry":    {Weight: 4, Do: onID(h.retry)},
		"markers":  {Weight: 8, Do: onID(h.writeMarkers)},
		"wait":     {Weight: 4, Do: func() { h.wait(model.Pick(t, "ms", []int64{1, 19, 100, 299, 1000})) }},
		"failover": {Weight: 2, Do: h.failOver},
		"list":     {Weight: 1, Do: h.checkList},
		"feature": {Weight: 1, Do: func() {
			h.cfg.Version = model.Range[int16](t, "transaction.version", 0, 2)
			h.shard.SetConfig(h.cfg)
		}},
	}, h.checkDescriptions)
}

// age starts the transactional ID's log with a record whose producer epoch is a few steps below the maximum,
// so that the run soon exhausts the epochs.
func (x *transactionalID) age() {
	p := &x.granted[0]
	p.Epoch = fencingEpoch - model.Range[int16](x.t, "epochs left", 1, 4)
	key, value := kmsg.TxnMetadataKey{TransactionalID: x.id}, kmsg.NewTxnMetadataValue()
	value.ProducerID = p.ID
	value.ProducerEpoch = p.Epoch
	value.TimeoutMillis = 100
	value.StartTimestamp = -1
	value.LastUpdateTimestamp = x.wallMs
	x.log = []txn.Record{{Key: key.AppendTo(nil), Value: value.AppendTo(nil)}}
	x.history = []stored{{exists: true, producer: *p, timeoutMs: 100, startMs: -1, updateMs: x.wallMs, ended: nobody}}
}

// drawProducer usually returns the producer from the latest response, and otherwise an earlier or invented
// one.
func (x *transactionalID) drawProducer() txn.Producer {
	last := len(x.granted) - 1
	switch x.t.Rand.IntN(10) {
	case 0, 1:
		return x.granted[max(0, last-1-x.t.Rand.IntN(2))]
	case 2:
		return bumped(x.granted[last])
	}
	return x.granted[last]
}

func (h *host) unusedID() int64 {
	h.lastID++
	return h.lastID
}

func (h *host) drawUnusedID() int64 {
	if h.t.Rand.IntN(4) == 0 {
		return txn.NoProducerID
	}
	return h.unusedID()
}

// drawV2 picks the protocol version of a request. It sometimes differs from the feature level, as for an old
// client or one that has not seen a change yet.
func (h *host) drawV2() bool { return (h.cfg.Version >= 2) != (h.t.Rand.IntN(8) == 0) }

func (h *host) initProducer(x *transactionalID) {
	c := txn.Init{ID: x.id, TimeoutMs: model.Pick(h.t, "timeout", []int32{100, 300, 2000}), Expected: nobody, UnusedID: h.drawUnusedID()}
	if h.t.OneIn(2, "continues") {
		c.Expected = x.drawProducer()
	}
	h.send(x, c)
}

func (h *host) addPartitions(x *transactionalID) {
	c := txn.Add{ID: x.id, Producer: x.drawProducer(), V2: h.drawV2(), VerifyOnly: h.t.OneIn(4, "verify")}
	for range h.t.Rand.IntN(4) {
		c.Partitions = append(c.Partitions, partitions[h.t.Rand.IntN(len(partitions))])
	}
	h.send(x, c)
}

func (h *host) endTxn(x *transactionalID) {
	h.send(x, txn.End{ID: x.id, Producer: x.drawProducer(), Commit: h.t.OneIn(2, "commit"), V2: h.drawV2(), UnusedID: h.drawUnusedID()})
}

// retry sends a recent request again.
func (h *host) retry(x *transactionalID) {
	if len(x.sent) == 0 {
		return
	}
	switch c := model.Pick(h.t, "request", x.sent[max(0, len(x.sent)-3):]).(type) {
	case txn.Init:
		c.UnusedID = h.unusedID()
		if h.t.OneIn(3, "has waited for its ID") {
			h.send(x, txn.DelayedInit(c))
		} else {
			h.send(x, c)
		}
	case txn.DelayedInit:
	case txn.End:
		c.UnusedID = h.unusedID()
		h.send(x, c)
	default:
		h.send(x, c)
	}
}
