package main

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// idempotent names the producer that has no transactional ID.
const idempotent = "i"

// defineProducers gives the producers IDs that no broker has assigned.
func (a *actor) defineProducers() {
	for i, name := range append([]string{idempotent}, txnNames...) {
		a.learnProducer(name, int64(9e9+i), 0)
	}
}

func (a *actor) learnProducer(name string, id int64, epoch int16) {
	a.set(id, "producer", name)
	a.set(epoch, "epoch", name)
	a.alias(id, name)
}

// transact sends a request of a transactional producer, and waits for the markers that it causes.
func (a *actor) transact(req kmsg.Request) outcome {
	txn, epoch, ok := txnSender(req)
	if !ok {
		resp := a.send(req)
		if r, ok := resp.(*kmsg.InitProducerIDResponse); ok && r.ErrorCode == 0 {
			a.learnProducer(idempotent, r.ProducerID, r.ProducerEpoch)
		}
		return outcome{fields: a.flatten(resp)}
	}
	before := a.awaitMarkers(txn).TransactionStates[0]
	if strings.HasPrefix(before.State, "Complete") && a.get("endedIn", txn) == fmt.Sprint(before.ProducerEpoch) {
		before.State += " in version 1"
	}
	situation := fmt.Sprintf("%s, epoch %+d", before.State, epoch-before.ProducerEpoch)
	if epoch == -1 && req.Key() == kmsg.InitProducerID.Int16() {
		situation = before.State + ", no epoch"
	}

	var resp kmsg.Response
	a.await("the end of a concurrent transaction", func() bool {
		resp = a.send(req)
		return !flatten(resp).hasCode(kerr.ConcurrentTransactions.Message)
	})
	switch r := resp.(type) {
	case *kmsg.InitProducerIDResponse:
		if r.ErrorCode == 0 {
			a.learnProducer(txn, r.ProducerID, r.ProducerEpoch)
		}
	case *kmsg.EndTxnResponse:
		switch {
		case r.ErrorCode != 0:
		case r.Version >= 5:
			a.learnProducer(txn, r.ProducerID, r.ProducerEpoch)
		default:
			a.set(epoch, "endedIn", txn) // version 1 of the protocol keeps the epoch
		}
	}
	f := a.flatten(resp)
	f.include("Then", a.flatten(a.awaitMarkers(txn)))
	nextMillisecond()
	return outcome{situation, f}
}

// txnSender returns the transactional ID and the producer epoch in a request, if it has such an ID.
func txnSender(req kmsg.Request) (txn string, epoch int16, ok bool) {
	switch r := req.(type) {
	case *kmsg.AddPartitionsToTxnRequest:
		if r.Version >= 4 {
			return r.Transactions[0].TransactionalID, r.Transactions[0].ProducerEpoch, true
		}
	case *kmsg.InitProducerIDRequest:
		if r.TransactionalID == nil {
			return "", 0, false
		}
		if r.Version < 3 {
			return *r.TransactionalID, -1, true
		}
	}
	v := reflect.ValueOf(req).Elem()
	return reflect.Indirect(v.FieldByName("TransactionalID")).String(), int16(v.FieldByName("ProducerEpoch").Int()), true
}

// awaitMarkers describes a transaction once its coordinator writes no markers for it.
func (a *actor) awaitMarkers(txn string) (resp *kmsg.DescribeTransactionsResponse) {
	a.await("markers", func() bool {
		resp = a.send(&kmsg.DescribeTransactionsRequest{TransactionalIDs: []string{txn}}).(*kmsg.DescribeTransactionsResponse)
		return !strings.HasPrefix(resp.TransactionStates[0].State, "Prepare")
	})
	return resp
}

func (a *actor) abortTransactions() {
	for _, txn := range append([]string{"none"}, txnNames...) {
		if a.awaitMarkers(prefix + txn).TransactionStates[0].State == "Ongoing" {
			a.retry(kmsg.InitProducerID, 4, `TransactionTimeoutMillis:1000 TransactionalID:~`+txn)
		}
	}
}
