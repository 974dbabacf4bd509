package operator

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
	"seedlog/checker/logfile"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// AbortOngoing follows the section "When consumers are stuck" of transactions.md, to abort a transaction that
// is known to its coordinator.
func AbortOngoing() Procedure {
	return Procedure{Name: "transaction-abort", Follow: func(o *Operator) bool { return o.retry(o.abortOngoing) }}
}

func (o *Operator) abortOngoing() bool {
	s := o.AnyBroker()
	list := &kmsg.ListTransactionsRequest{Version: int16(o.Rand.IntN(3)), StateFilters: []string{"Ongoing"}, DurationFilterMillis: -1}
	listed, ok := o.askAt(s, list)
	if !ok || len(listed.TransactionStates) == 0 {
		return false
	}
	txn := listed.TransactionStates[o.Rand.IntN(len(listed.TransactionStates))]
	if txn.TransactionState != "Ongoing" {
		o.Rec.Failf(checker.KafkaErrorCodes, s.Name, "ListTransactions for the state Ongoing lists %s, which is in state %s",
			txn.TransactionalID, txn.TransactionState)
	}
	described, ok := o.askAt(s, &kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{txn.TransactionalID}})
	if !ok || described.TransactionStates[0].State != "Ongoing" {
		return false
	}
	timeout := time.Duration(described.TransactionStates[0].TimeoutMillis) * time.Millisecond
	return accepted(o.callAt(s, wire.NewProducer(txn.TransactionalID).Init(4, timeout)), kerr.ConcurrentTransactions)
}

// AbortHanging returns a procedure that opens transactions on a topic without telling any coordinator, and
// then aborts them as transactions.md describes. It needs transaction.partition.verification.enable=false, or
// the broker would reject those writes.
func AbortHanging(topic *client.Topic) Procedure {
	return Procedure{Name: "hanging-transaction-abort", Follow: func(o *Operator) bool {
		for range 1 + o.Rand.IntN(3) {
			o.hang(topic)
		}
		aborted := false
		for _, p := range o.openTransactions(topic) {
			aborted = o.abortHanging(topic, p) || aborted
		}
		o.checkNothingCommitted(topic)
		return aborted
	}}
}

func (o *Operator) hang(topic *client.Topic) {

	id, ok := o.ask(&kmsg.InitProducerIDRequest{})
	if !ok || id.ErrorCode != 0 {
		return
	}
	records := []client.Record{{Timestamp: o.T.UnixMilli(), Value: make([]byte, 200)}}
	batch := client.Encode(client.SpecOf(wire.Producer{TxnID: "hanging", ID: id.ProducerID}, 0), records)
	req := client.ProduceRequest(topic, 0, int16(3+o.Rand.IntN(9)), -1, batch)
	req.TransactionID = new("hanging")
	req.TimeoutMillis = 1000
	o.callAt(o.leader(topic), req)
}

func (o *Operator) openTransactions(topic *client.Topic) []wire.ActiveProducer {
	resp, ok := o.askAt(o.leader(topic), wire.DescribeProducers(topic.Name, 0))
	if !ok {
		return nil
	}
	return slices.DeleteFunc(resp.Topics[0].Partitions[0].ActiveProducers, func(p wire.ActiveProducer) bool { return p.CurrentTxnStartOffset < 0 })
}

func (o *Operator) abortHanging(topic *client.Topic, p wire.ActiveProducer) bool {
	s := o.leader(topic)
	sentAt := o.Run.World.Trace.Count()
	if !accepted(o.callAt(s, wire.AbortHanging(p, topic.Name, 0))) {
		return false
	}
	boots := s.Boots
	led := o.leader(topic) == s
	open := slices.ContainsFunc(o.openTransactions(topic), func(x wire.ActiveProducer) bool { return x.ProducerID == p.ProducerID })
	o.Run.Count(checker.HangingTransactions, 1)
	switch {
	case !open:
	case o.Run.LostSince(topic.Name, sentAt):
		o.Run.Excuse(checker.HangingTransactions, checker.LostRecords)
	case !led || s.Boots != boots || o.leader(topic) != s:
		o.Run.Excuse(checker.HangingTransactions, checker.NewLeaderLag)
	default:
		o.Rec.Failf(checker.TransactionsEnd, topic.Name+"-0", "the transaction at offset %d is open after its abort was acknowledged", p.CurrentTxnStartOffset)
	}
	return true
}

// checkNothingCommitted fetches partition 0 with read_committed, and checks that the response lists every data
// batch as part of an aborted transaction.
func (o *Operator) checkNothingCommitted(topic *client.Topic) {
	req, _ := wire.Fetch(o.Version(4, 10), topic.Name, topic.ID, 0, 0)
	req.IsolationLevel = 1
	resp, ok := o.askAt(o.leader(topic), req)
	if !ok || resp.ErrorCode != 0 {
		return
	}
	got := resp.Topics[0].Partitions[0]
	batches, _, _ := logfile.Scan(got.RecordBatches)
	o.Run.Count(checker.HangingTransactions, len(batches))
	for _, b := range batches {
		if !b.IsControl() && !slices.ContainsFunc(got.AbortedTransactions, func(a kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
			return a.ProducerID == b.ProducerID && a.FirstOffset <= b.Base
		}) {
			o.Rec.Failf(checker.ReadCommittedExact, topic.Name+"-0", "offset %d is served as committed, but its transaction is hanging or aborted", b.Base)
		}
	}
}
