package coord

import (
	"seedlog/clock/task"
	"seedlog/node/txn"
	"seedlog/storage/record"
)

type txnEffects = effects[string]

// txnCore adapts txn.Shard, the transaction coordinator's state machine, to the interface that [host] runs.
type txnCore struct {
	shard *txn.Shard
	env   *TxnEnv
	epoch int32

	total      *txnSize
	ids, bytes int64 // this shard's part of total
}

// txnSize is the sum of txn.Shard.Size over a coordinator's shards.
type txnSize struct{ ids, bytes task.Int64 }

// setSize updates this shard's part of c.total.
func (c *txnCore) setSize(ids, bytes int64) {
	if ids == c.ids && bytes == c.bytes {
		return
	}
	c.total.ids.Add(ids - c.ids)
	c.total.bytes.Add(bytes - c.bytes)
	c.ids = ids
	c.bytes = bytes
}

func (c *txnCore) Replay(_, _ int64, key, value []byte) error { return c.shard.Replay(key, value) }

// ReplayMarker does nothing: __transaction_state has no transactional records.
func (c *txnCore) ReplayMarker(int64, bool) {}

func (c *txnCore) unloaded() { c.setSize(0, 0) }

func (c *txnCore) unserved() int64 { return c.shard.Unserved }

func (c *txnCore) refresh() { c.shard.SetConfig(c.env.Config()) }

func (c *txnCore) loaded(now coreTime) txnEffects {
	c.setSize(c.shard.Size())
	return c.convert(c.shard.Loaded(txn.Now(now)))
}

func (c *txnCore) handle(now coreTime, k ticket, cmd command) txnEffects {
	return c.convert(c.shard.Handle(txn.Ticket(k), cmd.(txn.Command), txn.Now(now)))
}

func (c *txnCore) expired(now coreTime, id string) txnEffects {
	return c.handle(now, 0, txn.Expired{ID: id})
}

func (c *txnCore) appended(now coreTime, _ int64) txnEffects {
	fx := c.shard.Appended(txn.Now(now))
	c.setSize(c.shard.Size())
	return c.convert(fx)
}

func (c *txnCore) refused(now coreTime, code int16) txnEffects {
	return c.convert(c.shard.Refused(code, txn.Now(now)))
}

func (c *txnCore) convert(fx txn.Effects) txnEffects {
	out := txnEffects{events: fx.Events}
	if r := fx.Record; r != nil {
		out.records = []record.Record{{Key: r.Key, Value: r.Value}}
	}
	for _, tm := range fx.Timers {
		out.timers = append(out.timers, timer[string]{tm.ID, tm.At})
	}
	for _, r := range fx.Replies {
		out.replies = append(out.replies, reply{ticket(r.Ticket), r.Msg})
	}

	// An action starts only when the decision is committed. An earlier commit marker could outlive its decision in a
	// failover, and the next coordinator could then abort in the other partitions. See node/txn/doc.go for the overview.
	for _, m := range fx.Markers {
		out.actions = append(out.actions, func(t *task.T) (command, bool) {
			return txn.MarkersWritten{ID: m.ID}, c.env.SendMarkers(t, m, c.epoch)
		})
	}

	for _, m := range fx.Missing {
		out.actions = append(out.actions, func(t *task.T) (command, bool) {
			return txn.MissingWritten{ID: m.ID, Partitions: m.Partitions}, c.env.SendMarkers(t, m, c.epoch)
		})
	}
	for _, in := range fx.Inspect {
		out.actions = append(out.actions, func(t *task.T) (command, bool) { return c.env.Inspect(t, in) })
	}
	return out
}
