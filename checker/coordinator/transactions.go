package coordinator

import (
	"errors"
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
// I22). A nil argument means that the id has no stored state.
func CheckTransactionStep(before, after *Transaction) error {
	if err := checkStep(before, after); err != nil {
		return fmt.Errorf("it goes from %v to %v: %w", before, after, err)
	}
	return nil
}

func checkStep(before, after *Transaction) error {
	switch {
	case !follows(before, after):
		return errors.New("this state transition is not allowed")
	case before == nil || after == nil:
		return nil
	case (after.Ongoing() || after.Prepared()) && after.ProducerID != before.ProducerID:
		return errors.New("the producer id changes in an open transaction")
	case after.ProducerID != before.ProducerID:
		if after.ProducerEpoch != 0 {
			return errors.New("a new producer id must start at epoch 0")
		}
		return nil
	case !before.Ongoing() && !before.Prepared() && !after.Ongoing() && len(after.Partitions) > 0:
		return errors.New("it lists partitions although no transaction is open")
	}
	if before.Ongoing() {
		lost := slices.ContainsFunc(before.Partitions, func(p Partition) bool { return !slices.Contains(after.Partitions, p) })
		if lost || after.StartTimestamp != before.StartTimestamp || after.TimeoutMillis != before.TimeoutMillis {
			return errors.New("an open transaction loses a partition, its start time or its timeout")
		}
	}
	return checkEpochStep(before, after)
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

func checkEpochStep(before, after *Transaction) error {
	least := 0
	most := 1
	switch {
	case after.Ongoing(), after.Completed():
		most = 0
	case after.Prepared() && after.ClientTransactionVersion >= 2: // in version 2, ending a transaction bumps the epoch (KIP-890)
		least = 1
	case after.Commits():
		most = 0
	}
	if step := int(after.ProducerEpoch) - int(before.ProducerEpoch); step < least || step > most {
		return fmt.Errorf("the epoch must grow by %d to %d", least, most)
	}
	return nil
}
