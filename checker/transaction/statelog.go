package transaction

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"seedlog/checker"
)

// State is the coordinator's state of a transactional id. An unknown id has the zero State.
type State struct {
	Name       string // the state's name in DescribeTransactions, such as "Ongoing"
	ProducerID int64
	Epoch      int16
}

// storedStates is what the partitions of the transaction log end with.
type storedStates struct {
	last map[string]State
	// previous has the state before each id's last record, unless compaction may have removed that state.
	previous  map[string]State
	compacted bool
}

// isGone reports whether the logs end without an id that was described as idle. Such an id may have expired since.
func (s *storedStates) isGone(id string, described State) bool {
	open := described.Name == "Ongoing" || strings.HasPrefix(described.Name, "Prepare")
	return !open && s.last[id] == State{}
}

func (j *judge) checkStateLogs(logs []Log) {
	stored := &storedStates{last: map[string]State{}, previous: map[string]State{}}
	for _, log := range logs {
		j.replayStates(log, stored)
	}

	j.Count(checker.TxnStates, len(j.States))
	for _, id := range slices.Sorted(maps.Keys(j.States)) {
		described := j.States[id]
		previous, known := stored.previous[id]
		expired := !j.IDsStay && stored.isGone(id, described)
		switch {
		case described == stored.last[id]:
		case expired && known && previous == described: // the log ends with that state and its tombstone
		case expired && !known && stored.compacted:
			j.Excuse(checker.TxnStates, checker.CompactedBatch)
		default:
			j.Failf(checker.TransactionStateDurable, id, "DescribeTransactions returned %v, but the transaction log ends with %v", described, stored.last[id])
		}
	}
}

// replayStates adds the last states in a log to stored.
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
			id, now, err := parseState(r.Key, r.Value)
			before, known := sinceGap[id]
			if err != nil {
				j.Failf(checker.TransactionStateDurable, log.Name, "offset %d: %v", r.Offset, err)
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
