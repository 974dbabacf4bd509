package coordinator

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker/logfile"
)

// Transactions is the state of one partition of __transaction_state. The nil map is the empty state.
type Transactions map[string]*Transaction

// Transaction is the stored state of a transactional id.
type Transaction struct {
	kmsg.TxnMetadataValue
	Partitions []Partition
}

func (t *Transaction) String() string {
	if t == nil {
		return "no record"
	}
	return fmt.Sprintf("%v of producer %d in epoch %d with %v", t.State, t.ProducerID, t.ProducerEpoch, t.Partitions)
}

// Is reports whether t is non-nil and in one of the given states.
func (t *Transaction) Is(states ...kmsg.TransactionState) bool {
	return t != nil && slices.Contains(states, t.State)
}

// Ongoing reports whether the transaction is open and undecided.
func (t *Transaction) Ongoing() bool { return t.Is(kmsg.TransactionStateOngoing) }

// Prepared reports whether the transaction is decided and waits for its markers.
func (t *Transaction) Prepared() bool {
	return t.Is(kmsg.TransactionStatePrepareCommit, kmsg.TransactionStatePrepareAbort)
}

// Completed reports whether all markers are written.
func (t *Transaction) Completed() bool {
	return t.Is(kmsg.TransactionStateCompleteCommit, kmsg.TransactionStateCompleteAbort)
}

// Commits reports whether the decision is to commit.
func (t *Transaction) Commits() bool {
	return t.Is(kmsg.TransactionStatePrepareCommit, kmsg.TransactionStateCompleteCommit)
}

// Apply returns the state after a batch, and the ids that it touched.
func (s Transactions) Apply(b *logfile.Batch) (next Transactions, touched []string, err error) {
	records, err := b.Records()
	if err != nil {
		return s, nil, err
	}
	next = cloneMap(s)
	for _, r := range records {
		var key kmsg.TxnMetadataKey
		if err := key.ReadFrom(r.Key); err != nil {
			return s, nil, fmt.Errorf("the key of record %d: %w", r.Offset, err)
		}
		if key.TransactionalID == "" && r.Value == nil {
			continue // a no-op record, which the coordinator writes to confirm its leadership
		}
		touched = append(touched, key.TransactionalID)
		delete(next, key.TransactionalID)
		if r.Value == nil {
			continue
		}
		t := new(Transaction)
		if err := t.ReadFrom(r.Value); err != nil {
			return s, nil, fmt.Errorf("the value of record %d: %w", r.Offset, err)
		}
		for _, topic := range t.Topics {
			for _, index := range topic.Partitions {
				t.Partitions = append(t.Partitions, Partition{topic.Topic, index})
			}
		}
		next[key.TransactionalID] = t
	}
	return next, touched, nil
}

// CheckTransactionStep checks the change that one record made to the state of a transactional id (invariant
// I22): the state may follow the one before, and the epoch does not decrease. A nil argument means that the id has no stored state.
func CheckTransactionStep(before, after *Transaction) error {
	sameProducer := before != nil && after != nil && before.ProducerID == after.ProducerID
	if !follows(before, after) || (sameProducer && after.ProducerEpoch < before.ProducerEpoch) {
		return fmt.Errorf("it goes from %v to %v", before, after)
	}
	return nil
}

// follows reports whether Kafka's transaction coordinator allows the state transition before -> after.
func follows(before, after *Transaction) bool {
	switch {
	case before == nil:
		return after.Is(kmsg.TransactionStateEmpty)
	case before.Ongoing():
		return after.Ongoing() || after.Prepared()
	case before.Prepared():
		return after.Completed() && after.Commits() == before.Commits()
	}
	return after == nil || after.Is(kmsg.TransactionStateEmpty, kmsg.TransactionStateOngoing, kmsg.TransactionStatePrepareAbort, before.State)
}
