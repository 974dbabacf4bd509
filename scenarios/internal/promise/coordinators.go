package promise

import (
	"errors"
	"fmt"
	"slices"

	"seedlog/checker"
	"seedlog/node/coord"
	"seedlog/scenarios/internal/ledger"
)

// requireStored checks a coordinator's response. At some moment since the request, the sender's log must have
// ended in a state that passes test, and that state must be committed.
func (m *message) requireStored(check checker.Check, invariant, id string, log *ledger.Log, test func(ledger.Tip) error) {
	if log == nil {
		m.require(check, invariant, id, errors.New("the coordinator's topic does not exist"))
		return
	}
	var uncommitted error
	err := anyOf(log.Tips(m.sender.ID, m.Asked), fmt.Errorf("the node has never led %v", log), func(tip ledger.Tip) error {
		if err := test(tip); err != nil {
			return fmt.Errorf("%v ends at %d, where %w", log, tip.End, err)
		}
		if tip.Batch == nil {
			return nil
		}
		uncommitted = m.acknowledged(check, basisOf(tip.Batch, id))
		return uncommitted
	})
	if err != nil && uncommitted != nil {
		err = fmt.Errorf("%v: %w", log, uncommitted)
	} else {
		err = m.unlessCut(check, log, id, err)
	}
	m.require(check, invariant, id, err)
}

// basisOf returns the batch that must be committed before a coordinator whose log ends at tip may respond
// about id. That is tip, or the batch before it if tip concerns only other transactional ids. An admin client
// may have appended such a batch directly, without the coordinator reading it.
func basisOf(tip *ledger.Batch, id string) *ledger.Batch {
	if tip.Log.Topic == coord.TxnTopic && tip.Prev != nil && !slices.Contains(tip.Stored.Touched, id) {
		return tip.Prev
	}
	return tip
}

// appendedSince reports whether the sender has appended the tip's batch since the request.
func (m *message) appendedSince(tip ledger.Tip) bool {
	return tip.Batch != nil && tip.Batch.Writer == m.sender.ID && tip.Batch.Event >= m.Asked
}
