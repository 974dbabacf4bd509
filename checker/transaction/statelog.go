package transaction

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
)

// State is the coordinator's state of a transactional id. An unknown id has the zero State.
type State struct {
	Name       string // the state's name in DescribeTransactions, such as "Ongoing"
	ProducerID int64
	Epoch      int16
}

// follows reports whether Kafka's transaction coordinator allows the state transition before -> next.
func follows(before, next string) bool {
	switch before {
	case "":
		return next == "Empty"
	case "Ongoing":
		return next == "Ongoing" || next == "PrepareCommit" || next == "PrepareAbort"
	case "PrepareCommit":
		return next == "CompleteCommit"
	case "PrepareAbort":
		return next == "CompleteAbort"
	}
	return next == "" || next == "Empty" || next == "Ongoing" || next == "PrepareAbort" || next == before
}

func (j *judge) checkStateLogs(logs []Log) {
	final := map[string]State{}
	for _, log := range logs {
		j.replayStates(log, final)
	}
	for _, id := range slices.Sorted(maps.Keys(j.States)) {
		switch stored := final[id]; stored {
		case j.States[id]:
		case State{}:
			j.Count(checker.TxnStates, 1)
			j.Excuse(checker.TxnStates, checker.ExpiredTransactionalID)
		default:
			j.Failf(checker.TransactionStateDurable, id, "DescribeTransactions returned %v, but the transaction log ends with %v", j.States[id], stored)
		}
	}
}

// replayStates checks the transitions that compaction has left visible.
func (j *judge) replayStates(log Log, final map[string]State) {
	sinceGap := map[string]State{}
	next := int64(0)
	for _, b := range log.Batches {
		records, err := b.Records()
		if err != nil {
			j.Failf(checker.TransactionStateDurable, log.Name, "offset %d: %v", b.Base, err)
		}
		for _, r := range records {
			if r.Offset != next {
				clear(sinceGap)
			}
			next = r.Offset + 1
			j.Count(checker.TxnStates, 1)
			id, now, err := parseState(r.Key, r.Value)
			before, known := sinceGap[id]
			switch step := int(now.Epoch) - int(before.Epoch); {
			case err != nil:
				j.Failf(checker.TransactionStateDurable, log.Name, "offset %d: %v", r.Offset, err)
			case id == "" && r.Value == nil: // a no-op record, which the coordinator writes to confirm its leadership
			case known && !follows(before.Name, now.Name):
				j.Failf(checker.TransactionStateDurable, log.Name, "offset %d: %s goes from %v to %v", r.Offset, id, before, now)
			case before.Name != "" && now.Name != "" && now.ProducerID == before.ProducerID && step != 0 && step != 1:
				j.Failf(checker.EpochsMonotonic, log.Name, "offset %d: the producer epoch of %s goes from %d to %d", r.Offset, id, before.Epoch, now.Epoch)
			}
			sinceGap[id] = now
			final[id] = now
		}
	}
}

func parseState(key, value []byte) (id string, s State, err error) {
	var k kmsg.TxnMetadataKey
	if err := k.ReadFrom(key); err != nil || value == nil {
		return k.TransactionalID, s, err
	}
	var v kmsg.TxnMetadataValue
	err = v.ReadFrom(value)
	return k.TransactionalID, State{v.State.String(), v.ProducerID, v.ProducerEpoch}, err
}
