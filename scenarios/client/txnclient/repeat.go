package txnclient

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/checker"
	"seedlog/checker/transaction"
	"seedlog/clock/task"
	"seedlog/scenarios/client"
	"seedlog/scenarios/client/wire"
)

// A Flink job that starts from a checkpoint commits the checkpoint's transactions in version 1 of the protocol, without
// knowing how they have ended in version 2. A Producer imitates that, and both kinds of response are checked:
//
//   - A success counts as an acknowledged commit, so the history's check fails if the records are not committed.
//   - A refusal is wrong if the commit was still the coordinator's last decision; see [Producer.WrongRefusals].

// repeats is what a Producer remembers in order to repeat commits.
type repeats struct {
	// recent holds the last few transactions with an acknowledged write, whatever their outcome.
	recent []*transaction.Txn
	// provable is the transaction whose commit gave the producer its epoch. It is nil once the producer uses that epoch.
	provable *transaction.Txn
	refusals []Refusal
}

// Refusal is a final error for the repetition of an acknowledged commit.
type Refusal struct {
	Txn  *transaction.Txn
	Code int16
	next *transaction.Txn // it began after the refusal, in the epoch that the commit of Txn returned
}

// opened notes the first acknowledged write of x. refusal came right before x, and may be nil.
func (r *repeats) opened(x *transaction.Txn, refusal *Refusal) {
	const older = 2
	r.recent = append(r.recent[max(0, len(r.recent)-older):], x)
	if refusal != nil {
		refusal.next = x
		r.refusals = append(r.refusals, *refusal)
	}
}

// repeatCommit sometimes commits a recent transaction in version 1. It returns nil unless the coordinator has refused
// p.repeats.provable.
func (p *Producer) repeatCommit(t *task.T) *Refusal {
	if !p.V2 || len(p.repeats.recent) == 0 || !p.OneIn(p.RepeatOdds) {
		return nil
	}
	x := p.Pick(p.repeats.recent...)
	if x.ProducerID == p.self.ID && x.Epoch >= p.self.Epoch {
		return nil // the request could commit a transaction that is still being written
	}

	then := wire.Producer{TxnID: p.TxnID, ID: x.ProducerID, Epoch: x.Epoch}
	_, code := p.call(t, client.TxnCoordinator(p.TxnID), then.End(p.Version(0, 4), true))
	switch kerr.ErrorForCode(code) {
	case nil:
		p.Probe("txn-commit-repeated")
		x.Outcome = transaction.Committed
	case kerr.ProducerFenced, kerr.InvalidProducerEpoch, kerr.InvalidProducerIDMapping, kerr.InvalidTxnState:
		p.Probe("txn-repeated-commit-refused")
		if x == p.repeats.provable {
			return &Refusal{Txn: x, Code: code}
		}
	}
	return nil
}

// WrongRefusals returns the repeated commits that the coordinator refused although its state proved them. In each case
// the producer could then write in the epoch that the commit had returned, so the ID had neither expired nor been taken
// by another producer. Call it at the end of the run, when the permitted losses are known.
func (p *Producer) WrongRefusals(tally *checker.Tally) []Refusal {
	return slices.DeleteFunc(slices.Clone(p.repeats.refusals), func(r Refusal) bool {
		tally.Count(checker.TransactionResponses, 1)
		lost := p.History.Excused(r.Txn.Writes[0].Value) || p.History.Excused(r.next.Writes[0].Value)
		return lost && tally.Excuse(checker.TransactionResponses, checker.LossWindow)
	})
}
