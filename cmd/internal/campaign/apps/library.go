// Package apps runs applications on a real client library, and records their history for package contract.
//
// All libraries share the applications. A [Library] only translates calls, so one process has the clock
// and the history:
//
//	applications ──> Franz   ──> franz-go
//	             └─> Program ──> JSON lines ──> testdata/e2e/interop/java/Contract.java or python/contract.py
package apps

import (
	"context"

	"seedlog/checker/contract"
)

// Library is a Kafka client library. Calls for different clients may be concurrent.
type Library interface {
	// do performs one call on a client of the library. It returns an error only if no response arrives. An error
	// from the Kafka client itself is reported in the response.
	do(context.Context, request) (response, error)
}

// method names an operation on a client. In the comments below, capitalized names are the fields of [request]
// and [response] that the method uses.
type method string

const (
	openProducer method = "open-producer"
	// openMember joins Group and subscribes to Topics. It uses ReadCommitted. With a TransactionalID the client
	// can also produce.
	openMember method = "open-member"
	// openReader reads a Topic's Partition from the beginning. It uses ReadCommitted.
	openReader  method = "open-reader"
	openAdmin   method = "open-admin"
	closeClient method = "close"

	// send queues a Record with a Timestamp for a Topic's Partition. The record's ID is sent in a header.
	send method = "send"
	// flush returns the Results of the sends since the last flush, in their order.
	flush method = "flush"
	// poll returns Events: the records consumed and the partitions newly assigned.
	poll method = "poll"
	// commit commits the offsets after the records of the last poll, in the transaction if there is one.
	commit method = "commit"

	// initTxn initializes a transactional producer. It returns the library's default transaction timeout as
	// TimeoutMs.
	initTxn   method = "init-txn"
	beginTxn  method = "begin-txn"
	commitTxn method = "commit-txn"
	abortTxn  method = "abort-txn"

	// An admin client's methods take a Topic's Partition, and a Group or an Offset or both.
	deleteRecords method = "delete-records"
	alterOffset   method = "alter-offset"
	// fetchOffset returns the stable Offset, or -1.
	fetchOffset method = "fetch-offset"
)

type partition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
}

type request struct {
	Method method `json:"method"`
	Client string `json:"client"`
	partition
	Topics          []string        `json:"topics"`
	Group           string          `json:"group"`
	TransactionalID string          `json:"transactional_id"`
	ReadCommitted   bool            `json:"read_committed"`
	Record          contract.Record `json:"record"`
	Timestamp       int64           `json:"timestamp"`
	Offset          int64           `json:"offset"`
}

// failure classifies an error according to the library's documentation. It is empty after a success.
type failure string

const (
	// retriable means that the application may repeat the call.
	retriable failure = "retriable"
	// rejected means that the call failed but the client is still usable. An open transaction must be aborted.
	rejected failure = "rejected"
	fatal    failure = "fatal"
	// fenced is fatal, and says that the producer's epoch is old.
	fenced failure = "fenced"
)

type result struct {
	Failure failure `json:"failure"`
	Error   string  `json:"error"`
	Offset  int64   `json:"offset"`
}

func (r result) ok() bool { return r.Failure == "" }

// event is a consumed record or, if Record is nil, the assignment of a partition.
type event struct {
	partition
	Record *contract.Record `json:"record"`
}

type response struct {
	Client string `json:"client"`
	result
	Results   []result `json:"results"`
	Events    []event  `json:"events"`
	TimeoutMs int64    `json:"timeout_ms"`
}
