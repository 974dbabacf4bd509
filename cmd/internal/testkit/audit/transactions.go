package audit

// For the audit, a transaction is open from its first accepted write until its producer tries to end it, or a
// new producer takes over the transactional ID. If the coordinator aborts the transaction after a timeout, the
// audit still reports that the application left the transaction open.

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/cmd/internal/testkit/audit/diagnose"
	"seedlog/node/replica"
)

type transaction struct {
	client  string
	opened  time.Time               // zero if no transaction is open
	ends    int                     // counts the attempts to end a transaction
	used    bool                    // a write was tried since the last end that succeeded
	offsets map[consumerKey]*commit // by group: the commits that take effect with the transaction
}

// mayOpen is called for a request that writes in a transaction. It returns a function to call if the broker
// accepts the write. That function marks the transaction as open, unless the producer has tried to end it
// since the request.
func (a *Audit) mayOpen(client string, id *string) (accepted func()) {
	var txn *transaction
	if id != nil {
		txn = entry(a, a.transactions, *id, len(*id)+len(client))
	}
	if txn == nil {
		return func() {}
	}
	txn.used = true
	ends := txn.ends
	return func() {
		if txn.ends == ends && txn.opened.IsZero() && a.reserveMemory(max(0, len(client)-len(txn.client))) {
			txn.client = client
			txn.opened = time.Now()
		}
	}
}

// end is called for a request that ends a transaction, and marks the transaction as ended. Call the returned
// function with the response's error code. If that error is retriable, the function marks the transaction as
// open again.
func (a *Audit) end(client string, id *string, commits bool) (responded func(code int16)) {
	if id == nil || a.transactions[*id] == nil {
		return func(int16) {}
	}
	txn := a.transactions[*id]
	opened := txn.opened
	ends := txn.ends + 1
	txn.opened = time.Time{}
	txn.ends = ends
	return func(code int16) {
		if txn.ends == ends && txn.opened.IsZero() && kerr.IsRetriable(kerr.ErrorForCode(code)) {
			txn.opened = opened
		}
		if code == 0 {
			a.complete(client, txn, commits)
		}
	}
}

func (a *Audit) complete(client string, txn *transaction, commits bool) {
	if commits {
		for key, c := range txn.offsets {
			a.advance(*c, key.partition, c.offsets[key.partition])
		}
	} else if txn.used {
		a.journal.add(journalEntry{Event: diagnose.Event{Kind: diagnose.Aborted, Client: client}})
	}
	txn.offsets = nil
	txn.used = false
}

// deferCommit holds a partition's offset back until its transaction commits.
func (a *Audit) deferCommit(id string, c *commit, key replica.Key) {
	txn := a.transactions[id]
	position := consumerKey{c.group, key}
	if txn == nil || entry(a, a.positions, position, len(c.group)) == nil {
		return
	}
	if txn.offsets == nil {
		txn.offsets = map[consumerKey]*commit{}
	}
	txn.offsets[position] = c
}

// endIfFenced ends a transaction whose producer is told that it was fenced, because that producer can no longer abort.
func (a *Audit) endIfFenced(id *string, code int16) {
	if code == kerr.ProducerFenced.Code || code == kerr.InvalidProducerEpoch.Code {
		a.end("", id, false)
	}
}

// openTransactions returns a finding for each open transaction that began at or before begunBy.
func (a *Audit) openTransactions(begunBy time.Time) (findings []Finding) {
	for id, txn := range a.transactions {
		if !txn.opened.IsZero() && !txn.opened.After(begunBy) {
			findings = append(findings, Finding{
				Kind: LeftOpen, ClientID: txn.client,
				Problem: fmt.Sprintf("left a transaction of transactional ID %q open, which blocks read_committed consumers until it times out", id),
				Remedy:  "commit or abort before the producer stops, also after an error; a lower transaction.timeout.ms shortens the wait",
			})
		}
	}
	return findings
}
