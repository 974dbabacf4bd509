package coord

import (
	"seedlog/clock/task"
	"seedlog/node/group"
	"seedlog/node/txn"
	"seedlog/storage/producer"
	"seedlog/storage/record"
)

// TxnWrite describes a write to __consumer_offsets on behalf of a transaction.
type TxnWrite struct {
	Partition int32
	// LeaderEpoch is the epoch that Check was prepared in. A shard of another epoch refuses the write.
	LeaderEpoch int32
	Producer    txn.Producer
	Check       producer.TxnCheck
}

// DoInTxn is Do for a group.TxnCommit.
func (c *Coordinator) DoInTxn(t *task.T, w TxnWrite, build func(group.Ticket) group.Command) (msg any, code int16) {
	return c.do(w.Partition, &op[group.Command]{t: t, build: groupBuilder(build), txn: &w})
}

// WriteMarker appends a marker, applies it to the producer's pending offsets, and waits until it is
// committed. Besides the codes of Do it returns those for a stale producer or coordinator epoch.
func (c *Coordinator) WriteMarker(t *task.T, w TxnWrite, marker record.EndTxnMarker) (code int16) {
	_, code = c.do(w.Partition, &op[group.Command]{t: t, txn: &w, marker: &marker})
	return code
}

// writeMarker runs in the shard's task, so the core sees markers and records in the log's order.
func (s *shard[C, K]) writeMarker(t *task.T, k ticket, o *op[C]) error {
	p := o.txn.Producer
	base, err := s.appendTxn(t, record.AppendEndTxnBatch(nil, p.ID, p.Epoch, *o.marker, t.UnixMilli()), o.txn)
	if err != nil {
		code, lost := refusedCode(err)
		if lost {
			return err
		}
		delete(s.waiting, k)
		s.complete(o, nil, code)
		return nil
	}
	s.written = base + 1
	s.core.ReplayMarker(p.ID, o.marker.Type == record.Commit)
	s.apply(t, effects[C, K]{replies: []reply{{ticket: k}}})
	return nil
}

func (s *shard[C, K]) appendTxn(t *task.T, batch []byte, w *TxnWrite) (int64, error) {
	if log, ok := s.log.(TxnLog); ok {
		return log.AppendTxn(t, batch, w.Check)
	}
	return s.log.Append(t, batch)
}
