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

// storedStates is what the partitions of the transaction log end with.
type storedStates struct {
	last map[string]State
	// previous has the state before each id's last record, unless compaction may have removed that state.
	previous  map[string]State
	compacted bool
}

// mayShowExpiry reports whether the logs fit an id that was idle in the given state, and has then expired.
func (s *storedStates) mayShowExpiry(id string, described State) bool {
	if s.last[id] != (State{}) || !follows(described.Name, "") {
		return false
	}
	if previous, known := s.previous[id]; known {
		return previous == described
	}
	return s.compacted
}

func (j *judge) checkStateLogs(logs []Log) {
	stored := &storedStates{last: map[string]State{}, previous: map[string]State{}}
	for _, log := range logs {
		j.replayStates(log, stored)
	}

	j.Count(checker.TxnStates, len(j.States))
	for _, id := range slices.Sorted(maps.Keys(j.States)) {
		switch described := j.States[id]; {
		case described == stored.last[id]:
		case !j.IDsStay && stored.mayShowExpiry(id, described):
			j.Excuse(checker.TxnStates, checker.ExpiredTransactionalID)
		default:
			j.Failf(checker.TransactionStateDurable, id, "DescribeTransactions returned %v, but the transaction log ends with %v", described, stored.last[id])
		}
	}
}

// replayStates checks the transitions that compaction has left visible.
func (j *judge) replayStates(log Log, stored *storedStates) {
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
				stored.compacted = true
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
			stored.last[id] = now
			if !known {
				delete(stored.previous, id)
			} else if before != now {
				stored.previous[id] = before
			}
		}
		stored.compacted = stored.compacted || next <= b.Last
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
