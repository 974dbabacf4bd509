package producer

import "slices"

// The overview of retries is in doc.go.

// undoMax is the most batches that a state can undo. It is above what producers usually have in flight to one
// partition.
const undoMax = 1024

// undoLog remembers what the batches above the high watermark have changed. Most leader changes truncate a few such
// batches, and to load the whole state again would stop replication for seconds in a partition with many producers.
// It is off until the state learns its first high watermark.
type undoLog struct {
	on    bool
	from  int64      // the steps cover every batch at or above this offset
	steps []undoStep // ascending by offset
}

type undoStep struct {
	offset int64 // the first offset of the batch
	known  bool  // whether the producer had an entry
	before Entry
}

// note must be called before a batch changes its producer's entry, which may be nil.
func (u *undoLog) note(offset, id int64, e *Entry) {
	if !u.on {
		return
	}
	if len(u.steps) == undoMax {
		u.dropBelow(u.steps[undoMax/2].offset)
	}
	if e == nil {
		u.steps = append(u.steps, undoStep{offset: offset, before: Entry{ProducerID: id}})
	} else {
		u.steps = append(u.steps, undoStep{offset, true, *e})
	}
}

// dropBelow gives up the batches that begin below offset.
func (u *undoLog) dropBelow(offset int64) {
	u.from = max(u.from, offset)
	n := 0
	for n < len(u.steps) && u.steps[n].offset < offset {
		n++
	}
	u.steps = u.steps[:copy(u.steps, u.steps[n:])]
	if len(u.steps) == 0 && cap(u.steps) > 16 {
		u.steps = nil // an idle partition does not keep the memory of a burst
	}
}

// sealUndo must be called after any change of the entries that no batch has caused.
func (s *State) sealUndo() {
	s.undo.from = s.end
	s.undo.steps = nil
}

// CanUndo reports whether [State.Undo] would succeed.
func (s *State) CanUndo(end int64) bool { return s.undo.on && s.undo.from <= end && end <= s.end }

// Undo takes back the batches at and above end, which must be the end of a batch. It also does the work of
// [State.NoteTruncated]. Its cost follows the number of these batches.
//
// Undo returns false and changes nothing if the state does not remember them all. That is always so for a batch
// below the high watermark. The caller must then load the state from a snapshot and the log.
func (s *State) Undo(end int64) bool {
	u := &s.undo
	if !s.CanUndo(end) {
		return false
	}

	// Copy the entries before they are reverted. noteLost needs the batches of the producers that disappear.
	keep := len(u.steps)
	var touched []*Entry
	for ; keep > 0 && u.steps[keep-1].offset >= end; keep-- {
		touched = append(touched, new(*s.entries.get(u.steps[keep-1].before.ProducerID)))
	}

	// Revert the newest batch first, so that each producer ends with its entry from before its oldest removed batch.
	for _, step := range slices.Backward(u.steps[keep:]) {
		s.revert(step)
	}

	refusals := s.refusals
	u.steps = u.steps[:keep]
	s.end = end
	s.refusals = nil
	s.verifying = nil
	s.markers = nil
	s.noteLost(refusals, slices.Values(touched))
	return true
}

// revert takes back the newest batch.
func (s *State) revert(step undoStep) {
	id := step.before.ProducerID
	s.ongoing = removeTxn(s.ongoing, s.entries.get(id).TxnFirstOffset)
	if !step.known {
		s.entries.remove(id)
		return
	}

	// If the entry kept the truncated batch, a retry of that batch would be acknowledged although the log no longer has
	// it.
	s.entries.put(&step.before)
	if first := step.before.TxnFirstOffset; first != None {
		s.unreplicated = removeTxn(s.unreplicated, first)
		s.ongoing = insertTxn(s.ongoing, Txn{ProducerID: id, FirstOffset: first, LastOffset: None})
	}
}
