package api

// AddPartitionsToTxn: the partitions that will get a transaction's marker.
//
//	0-1  from clients     2  PRODUCER_FENCED     3  flexible
//	4    from brokers: several transactions, verification     5  TRANSACTION_ABORTABLE
//
// If a partition does not exist, none is added.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/txn"
)

const addPartitionsFromBrokers = 4

func (s *Service) addPartitionsToTxn(t *task.T, _ *conn.Request, req *kmsg.AddPartitionsToTxnRequest) kmsg.Response {
	resp := kmsg.NewPtrAddPartitionsToTxnResponse()
	if req.Version >= addPartitionsFromBrokers {
		for i := range req.Transactions {
			resp.Transactions = append(resp.Transactions, s.addToTxn(t, req.Version, &req.Transactions[i]))
		}
		return resp
	}
	tx := kmsg.AddPartitionsToTxnRequestTransaction{TransactionalID: req.TransactionalID, ProducerID: req.ProducerID, ProducerEpoch: req.ProducerEpoch}
	for _, topic := range req.Topics {
		tx.Topics = append(tx.Topics, kmsg.AddPartitionsToTxnRequestTransactionTopic(topic))
	}
	for _, topic := range s.addToTxn(t, req.Version, &tx).Topics {
		out := kmsg.AddPartitionsToTxnResponseTopic{Topic: topic.Topic}
		for _, p := range topic.Partitions {
			out.Partitions = append(out.Partitions, kmsg.AddPartitionsToTxnResponseTopicPartition(p))
		}
		resp.Topics = append(resp.Topics, out)
	}
	return resp
}

func (s *Service) addToTxn(t *task.T, version int16, tx *kmsg.AddPartitionsToTxnRequestTransaction) kmsg.AddPartitionsToTxnResponseTransaction {
	add := txn.Add{
		ID: tx.TransactionalID, Producer: txn.Producer{ID: tx.ProducerID, Epoch: tx.ProducerEpoch},
		VerifyOnly: tx.VerifyOnly, V2: version >= addPartitionsFromBrokers,
	}
	for _, topic := range tx.Topics {
		add.Partitions = txn.AppendPartitions(add.Partitions, topic.Topic, topic.Partitions)
	}
	add.Partitions = txn.Sorted(add.Partitions)
	image := s.Image()
	unknown := func(p txn.Partition) bool { return image.Topic(p.Topic).Partition(p.Index) == nil }
	result := txn.Failed(kerr.OperationNotAttempted.Code)
	if !slices.ContainsFunc(add.Partitions, unknown) {
		result = s.decideTxn(t, add.ID, add, version >= 2)
	}
	out := kmsg.AddPartitionsToTxnResponseTransaction{TransactionalID: add.ID}
	for name, indexes := range txn.ByTopic(add.Partitions) {
		results := make([]kmsg.AddPartitionsToTxnResponseTransactionTopicPartition, len(indexes))
		for i, index := range indexes {
			p := txn.Partition{Topic: name, Index: index}
			results[i].Partition, results[i].ErrorCode = index, result.CodeOf(p)
			if unknown(p) {
				results[i].ErrorCode = kerr.UnknownTopicOrPartition.Code
			}
		}
		out.Topics = append(out.Topics, kmsg.AddPartitionsToTxnResponseTransactionTopic{Topic: name, Partitions: results})
	}
	return out
}
