package api

// EndTxn commits or aborts a transaction.
//
// Changes by version:
//
//	0-1  identical     2  PRODUCER_FENCED     3  flexible     4  TRANSACTION_ABORTABLE
//	5    transactions v2: the response has the producer's next id and epoch
//
// The response is sent once the decision is replicated in __transaction_state. The markers are written afterwards.

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/clock/task"
	"seedlog/node/conn"
	"seedlog/node/txn"
)

func (s *Service) endTxn(t *task.T, _ *conn.Request, req *kmsg.EndTxnRequest) kmsg.Response {
	r := s.withProducerID(t, func(unused int64) txn.Result {
		return s.decideTxn(t, req.TransactionalID, txn.End{
			ID: req.TransactionalID, Producer: txn.Producer{ID: req.ProducerID, Epoch: req.ProducerEpoch},
			Commit: req.Commit, V2: req.Version >= 5, UnusedID: unused,
		}, req.Version >= 2)
	})
	return &kmsg.EndTxnResponse{ErrorCode: r.Code, ProducerID: r.Producer.ID, ProducerEpoch: r.Producer.Epoch}
}
