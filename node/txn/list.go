package txn

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c Describe) apply(s *Shard, k Ticket) {
	d := kmsg.DescribeTransactionsResponseTransactionState{TransactionalID: c.ID}
	e := s.ids[c.ID]
	if e == nil {
		d.ErrorCode = kerr.TransactionalIDNotFound.Code
		s.reply(k, d)
		return
	}
	d.State = e.state.String()
	d.TimeoutMillis = e.timeoutMs
	d.StartTimestamp = e.startMs
	d.ProducerID, d.ProducerEpoch = e.producer.ID, e.producer.Epoch
	for topic, indexes := range ByTopic(e.partitions) {
		d.Topics = append(d.Topics, kmsg.DescribeTransactionsResponseTransactionStateTopic{Topic: topic, Partitions: indexes})
	}
	s.reply(k, d)
}

func (c List) apply(s *Shard, k Ticket) {
	var list []kmsg.ListTransactionsResponseTransactionState
	for _, id := range slices.Sorted(maps.Keys(s.ids)) {
		if e := s.ids[id]; c.selects(e, s.now.UnixMs) {
			list = append(list, kmsg.ListTransactionsResponseTransactionState{
				TransactionalID: id, ProducerID: e.producer.ID, TransactionState: e.state.String(),
			})
		}
	}
	s.reply(k, list)
}

func (c List) selects(e *entry, nowMs int64) bool {
	byState := c.States == nil || c.States[e.state]
	byProducer := c.ProducerIDs == nil || c.ProducerIDs[e.producer.ID]
	byDuration := c.LongerThanMs < 0 || nowMs-e.startMs > c.LongerThanMs
	return byState && byProducer && byDuration
}
