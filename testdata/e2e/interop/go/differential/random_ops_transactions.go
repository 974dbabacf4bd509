package main

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var txnOperations = []operation{
	initTransactional, addPartitions, produceTransactional, produceTransactional, commitTransactional, endTransaction, endTransaction,
	describeTransactions, listTransactions, fetchRecords, listOffsets,
}

// owner returns the fields that identify a transactional producer.
func (g *generator) owner(txn string) string {
	return fmt.Sprintf(`TransactionalID:~%s ProducerID:$producer.%[1]s ProducerEpoch:$epoch.%[1]s %s`, txn,
		g.mistake(`ProducerEpoch:$epoch.`+txn+`-1`, `ProducerEpoch:$epoch.`+txn+`+1`, `ProducerID:$producer.i`, `TransactionalID:~none`, `TransactionalID:''`))
}

// secondProtocol reports whether the next requests use version 2 of the transaction protocol (KIP-890).
func (g *generator) secondProtocol() bool {
	return g.txnProtocol == 2 || (g.txnProtocol == 0 && g.oneIn(2))
}

func initTransactional(g *generator) {
	txn := pick(g, g.txns...)
	g.add(kmsg.InitProducerID, 0, 5, `TransactionalID:~%s TransactionTimeoutMillis:%d %s %s`, txn, pick(g, 600000, 900000), g.sometimes(g.owner(txn)),
		g.mistake(`TransactionTimeoutMillis:0`, `TransactionTimeoutMillis:900001`, `ProducerEpoch:-1`))
}

func addPartitions(g *generator) {
	owner := g.owner(pick(g, g.txns...))
	partitions := g.partitionNumbers(false)
	if g.oneIn(4) {
		g.add(kmsg.AddPartitionsToTxn, 4, 5, `Transactions:[{%s %s %s}]`, owner, partitions, g.sometimes(`VerifyOnly:true`))
		return
	}
	g.add(kmsg.AddPartitionsToTxn, 0, 3, `%s %s`, owner, partitions)
}

func produceTransactional(g *generator) {
	txn := pick(g, g.txns...)
	low := 12
	high := 13
	if !g.secondProtocol() {
		low, high = 3, 11
		if !g.oneIn(g.mistakeOdds) {
			withPartitions := func(topic string) string { return `{Topic:~` + topic + ` Partitions:[0 <1>]}` }
			g.add(kmsg.AddPartitionsToTxn, 0, 3, `%s Topics:[%s]`, g.owner(txn), some(g, g.topics, withPartitions))
		}
	}
	g.add(kmsg.Produce, low, high, `TransactionID:~%s Acks:-1 %s %s`, txn, g.batches("by="+txn), g.mistake(`Acks:1`, `TransactionID:~none`, `TransactionID:~y`))
}

func commitTransactional(g *generator) {
	txn := pick(g, g.txns...)
	group := pick(g, g.groups...)
	low := 5
	high := 6
	if !g.secondProtocol() {
		low, high = 0, 4
		if !g.oneIn(g.mistakeOdds) {
			g.add(kmsg.AddOffsetsToTxn, 0, 4, `%s Group:~%s`, g.owner(txn), group)
		}
	}
	g.add(kmsg.TxnOffsetCommit, low, high, `%s %s %s`, g.owner(txn), g.committer(group), g.committed())
}

func endTransaction(g *generator) {
	low, high := 0, 4
	if g.secondProtocol() {
		low, high = 5, 5
	}
	g.add(kmsg.EndTxn, low, high, `%s Commit:%v`, g.owner(pick(g, g.txns...)), g.oneIn(2))
}

func describeTransactions(g *generator) {
	g.add(kmsg.DescribeTransactions, 0, 0, `TransactionalIDs:[%s %s]`, some(g, g.txns, runName), g.mistake(`~none`, `''`))
}

func listTransactions(g *generator) {
	g.add(kmsg.ListTransactions, 0, 2, `ProducerIDFilters:[$producer.x %s] %s %s`, g.sometimes(`$producer.y`),
		g.sometimes(`StateFilters:[Ongoing]`, `StateFilters:[Empty CompleteAbort]`, `StateFilters:[CompleteCommit nope]`),
		g.sometimes(`TransactionalIDPattern:~x`, `TransactionalIDPattern:~.*`, `DurationFilterMillis:3600000`,
			`TransactionalIDPattern:''`, `TransactionalIDPattern:(`))
}
