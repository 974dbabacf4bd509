package audit

// A transaction is open from its first accepted write until its producer tries to end it, or a successor
// takes over its transactional ID. One that the coordinator aborts after its timeout was still left open.

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

type transaction struct {
	client string
	opened time.Time // zero if none is open
	ends   int       // attempts to end one
}

// mayOpen returns what to call if a write is accepted. A write that an abort has overtaken opens nothing.
func (a *Audit) mayOpen(client string, id *string) (accepted func()) {
	var txn *transaction
	if id != nil {
		txn = entry(a, a.transactions, *id, len(*id)+len(client))
	}
	if txn == nil {
		return func() {}
	}
	ends := txn.ends
	return func() {
		if txn.ends == ends && txn.opened.IsZero() && a.spend(max(0, len(client)-len(txn.client))) {
			txn.client, txn.opened = client, time.Now()
		}
	}
}

// end counts a transaction as ended, unless the response then says that the request must be repeated.
func (a *Audit) end(id *string) (responded func(code int16)) {
	if id == nil || a.transactions[*id] == nil {
		return func(int16) {}
	}
	txn := a.transactions[*id]
	opened, ends := txn.opened, txn.ends+1
	txn.opened, txn.ends = time.Time{}, ends
	return func(code int16) {
		if txn.ends == ends && txn.opened.IsZero() && kerr.IsRetriable(kerr.ErrorForCode(code)) {
			txn.opened = opened
		}
	}
}

// OpenTransactions returns a finding for each open transaction that began no later than a time.
func (a *Audit) OpenTransactions(begunBy time.Time) (findings []Finding) {
	a.mu.Lock()
	defer a.mu.Unlock()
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
