// Package contract checks the durability guarantees of docs/durability.md against the results that
// applications got from their client library.
//
// Unlike the other checkers, it reads no disk and is not told of injected faults, so it cannot tolerate a
// violation that a fault explains. A run that records a history must therefore inject only faults under which
// the guarantees hold. Simulated and real clients both record their calls as [Op] values.
package contract

import (
	"fmt"
	"time"
)

// Kind is the kind of an operation. In the comment of each constant, capitalized names are the fields of [Op]
// that it uses. All kinds use Client, Call and Return.
type Kind string

const (
	// Send produces one Record to a Partition, and also uses Txn and OK. Record.Offset is the acknowledged offset,
	// or -1 if the client reported none. Expires is the earliest time at which retention may remove the record, or
	// 0 for never. A client's sends must be listed in the order of their calls.
	Send Kind = "send"
	// Poll returns the Records of a Partition. From and To are the consumer's position before and after the call,
	// so they also show an automatic offset reset. Poll also uses ReadCommitted and Current.
	Poll Kind = "poll"
	// FinalRead returns all Records of a Partition, read with read_committed after all writes have ended. A
	// partition may have several final reads, such as one from each replica.
	FinalRead Kind = "final-read"
	// Delete deletes the records of a Partition below Offset. It also uses OK.
	Delete Kind = "delete"
	// Commit commits an Offset of a Group and a Partition. It also uses Txn, Generation and OK.
	Commit Kind = "commit"
	// Committed returns the committed Offset of a Group and a Partition, or -1. It also uses Current and
	// Generation.
	Committed Kind = "committed"
	// InitTxn starts a producer with a TransactionalID. It also uses OK.
	InitTxn Kind = "init-txn"
	// CommitTxn commits the transaction Txn, and also uses TransactionalID and OK. A transaction without a
	// CommitTxn counts as aborted.
	CommitTxn Kind = "commit-txn"
	// AbortTxn aborts the transaction Txn. It also uses OK.
	AbortTxn Kind = "abort-txn"
	// Fatal is an Error after which the client cannot go on. If the error says that a producer was fenced, the
	// operation also has the producer's TransactionalID and transaction Timeout, and Call is the time at which the
	// producer's last transaction began.
	Fatal Kind = "fatal"
	// Healed marks the end of the faults. Afterwards each partition must accept a record, each group a
	// commit, and each transactional ID a transaction.
	Healed Kind = "healed"
)

// Record is a record as an application sends or receives it.
type Record struct {
	// ID is unique in the history. The application carries it in the value or in a header.
	ID     string `json:"id"`
	Offset int64  `json:"offset"`
	// Key is set only in compacted topics.
	Key       string `json:"key,omitempty"`
	Tombstone bool   `json:"tombstone,omitempty"`
	// Digest is a hash of the timestamp, key, value and headers, or 0 if the application computes none.
	Digest uint64 `json:"digest,omitempty"`
}

// Op is one call of an application to its client library.
type Op struct {
	Kind Kind `json:"kind"`
	// Client names one instance of a producer or consumer.
	Client string `json:"client"`
	// Call and Return are the times at which the call began and returned, on a clock that all applications share.
	Call   time.Duration `json:"call"`
	Return time.Duration `json:"return"`
	// OK is set if the call reported success. A call without OK may take effect at any later time, or never.
	OK bool `json:"ok,omitempty"`

	Partition string   `json:"partition,omitempty"`
	Record    Record   `json:"record,omitzero"`
	Records   []Record `json:"records,omitempty"`
	From      int64    `json:"from,omitempty"`
	To        int64    `json:"to,omitempty"`
	Group     string   `json:"group,omitempty"`
	Offset    int64    `json:"offset,omitempty"`

	Expires time.Duration `json:"expires,omitempty"`
	// Generation is the generation or member epoch in which the client owned the Partition, or 0. A Committed
	// operation has it only if it asked for stable offsets, at the coordinator that had assigned the partition.
	Generation int32 `json:"generation,omitempty"`

	ReadCommitted bool `json:"read_committed,omitempty"`
	// Current is set if the answer must reflect everything that was acknowledged before Call. That
	// is not so for prefetched records, or if a replaced leader or coordinator may have answered.
	Current bool `json:"current,omitempty"`

	// Txn names one transaction, and is unique in the history.
	Txn             string        `json:"txn,omitempty"`
	TransactionalID string        `json:"transactional_id,omitempty"`
	Timeout         time.Duration `json:"timeout,omitempty"`
	Error           string        `json:"error,omitempty"`
}

// precedes reports whether o had succeeded when next was called.
func (o *Op) precedes(next *Op) bool { return o.OK && o.Return < next.Call }

// String describes the operation without its client and times.
func (o *Op) String() string {
	text := string(o.Kind)
	for _, name := range []string{o.Group, o.Partition, o.TransactionalID, o.Txn, o.Error} {
		if name != "" {
			text += " " + name
		}
	}
	switch o.Kind {
	case Send:
		text += fmt.Sprintf(" %+v", o.Record)
	case Poll, FinalRead:
		text += fmt.Sprintf(" from=%d to=%d records=%d", o.From, o.To, len(o.Records))
	case Delete, Commit, Committed:
		text += fmt.Sprintf(" offset=%d", o.Offset)
	}
	if !o.OK {
		text += ": failed"
	}
	return text
}
