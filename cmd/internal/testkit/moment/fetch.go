package moment

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/storage/record"
)

const (
	// emptyFetchDelay replaces the broker's wait for records if a limit has left a response without any.
	emptyFetchDelay = 100 * time.Millisecond
	// inflatedMaxBytes is the size up to which a compressed batch is split.
	inflatedMaxBytes = 64 << 20
)

func (x *exchange) fetch(req *kmsg.FetchRequest) {
	x.emit(Polling, Event{})
	x.conn.readsCommitted = req.IsolationLevel != 0
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			e := x.in(t.Topic, t.TopicID, p.Partition).between(p.FetchOffset, p.FetchOffset)
			put(x.conn.positions, e.Where(), p.FetchOffset)
			x.emit(Positioned, e)
		}
	}
	if x.conn.owner != Outsider {
		x.handling.Edit = func(resp kmsg.Response) (bool, time.Duration) {
			x.mu.Lock()
			defer x.mu.Unlock()
			changed, empty := x.applyLimits(resp.(*kmsg.FetchResponse))
			if changed && empty {
				return true, min(emptyFetchDelay, time.Duration(req.MaxWaitMillis)*time.Millisecond)
			}
			return changed, 0
		}
	}
	onResponse(x, x.fetched)
}

func (x *exchange) fetched(resp *kmsg.FetchResponse) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			e := x.in(t.Topic, t.TopicID, p.Partition)
			e.From = x.conn.positions[e.Where()]
			for batches := record.NewBatches(p.RecordBatches); batches.Next(); {
				if !batches.Header().IsControl() {
					e.To = batches.Header().NextOffset()
				}
			}
			if e.To > e.From {
				x.emit(Fetched, e)
			}
		}
	}
}

// applyLimits makes the response look as if the records from each limit on were not written yet.
func (x *exchange) applyLimits(resp *kmsg.FetchResponse) (changed, empty bool) {
	empty = true
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			where := x.in(t.Topic, t.TopicID, p.Partition).Where()
			position := x.conn.positions[where]
			if limit := max(x.hooks.Limit(where), position); p.ErrorCode == 0 && limit < p.HighWatermark {
				changed = endAt(p, position, limit) || changed
			}
			empty = empty && len(p.RecordBatches) == 0
		}
	}
	return changed, empty
}

// endAt removes the records from an offset on. It changes nothing and returns false if it cannot read a batch.
func endAt(p *kmsg.FetchResponseTopicPartition, position, end int64) bool {
	kept := []byte{}
	for batches := record.NewBatches(p.RecordBatches); position < end && batches.Next() && batches.Header().BaseOffset < end; {
		var err error
		if kept, err = appendBefore(kept, batches.Header(), batches.Bytes(), end); err != nil {
			return false
		}
	}
	p.RecordBatches = kept
	p.HighWatermark = end
	p.LastStableOffset = min(p.LastStableOffset, end)
	p.AbortedTransactions = slices.DeleteFunc(p.AbortedTransactions, func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
		return a.FirstOffset >= end
	})
	return true
}

// appendBefore appends a batch with the records before an offset.
func appendBefore(dst []byte, h *record.Header, batch []byte, end int64) ([]byte, error) {
	if h.NextOffset() <= end {
		return append(dst, batch...), nil
	}
	opts := record.NewOptions(h.BaseOffset)
	opts.LeaderEpoch = h.LeaderEpoch
	opts.TimestampType = h.TimestampType()
	opts.LogAppendTimeMs = h.MaxTimestamp
	opts.ProducerID = h.ProducerID
	opts.ProducerEpoch = h.ProducerEpoch
	opts.BaseSequence = h.BaseSequence
	opts.Transactional = h.IsTransactional()
	builder := record.NewBuilder(opts, nil)
	records := record.NewRecords(batch, new(record.Decompressor), inflatedMaxBytes)
	defer records.Close()
	for records.Next() && records.Record().Offset < end {
		builder.AppendAt(*records.Record())
	}
	if records.Err() != nil || builder.Count() == 0 {
		return dst, records.Err()
	}
	return builder.Build(dst)
}
