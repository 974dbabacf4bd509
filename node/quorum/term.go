package quorum

import (
	"fmt"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/node/meta"
	"seedlog/storage/record"
)

// Term is one period of this node's leadership. It begins once all records of earlier epochs are replayed.
type Term struct {
	Epoch int32
	// Image holds all records below NextOffset, the offset of the term's first Append.
	Image      *meta.Image
	NextOffset int64
}

// appendOp is a batch that the leader has yet to write to its log.
type appendOp struct {
	epoch int32
	base  int64
	batch []byte
}

// termState connects the active controller to the Raft loop. The controller queues batches and waits for their
// commit. The loop begins and ends terms, takes the batches and reports commits.
//
// The pending batches belong to the current term, and have consecutive offsets up to termState.next. No batch
// is pending outside a term.
type termState struct {
	work    *task.Signal // wakes the loop
	changed *task.Signal // raised when current, committedTo, err or the voter set changes

	mu          *task.Mutex // shared with inbox, view and publisher; guards the fields below
	current     *Term       // nil outside a term
	pending     []appendOp
	next        int64 // the base offset that the next batch must have
	committedTo int64 // the end of the committed and replayed records
	err         error // the error with which the loop exited
}

// awaitTerm waits until this node has a term whose epoch is greater than `past`. It implements Host.AwaitTerm.
func (s *termState) awaitTerm(t *task.T, past int32) (Term, error) {
	for {
		seen := s.changed.Generation()
		s.mu.Lock()
		term := s.current
		err := s.err
		s.mu.Unlock()
		if err != nil {
			return Term{}, err
		}
		if term != nil && term.Epoch > past {
			return *term, nil
		}
		if s.changed.Wait(t, seen, clock.Never) == task.Stopping {
			return Term{}, ErrStopping
		}
	}
}

// enqueue encodes the records as one batch that starts at offset base, queues the batch for the Raft loop to
// write, and returns its last offset. It implements Host.Append.
func (s *termState) enqueue(unixMilli int64, epoch int32, base int64, records []meta.Record) (last int64, err error) {
	opts := record.NewOptions(base)
	opts.LeaderEpoch = epoch
	b := record.NewBuilder(opts, nil)
	for _, r := range records {
		b.Append(record.Record{Timestamp: unixMilli, Value: meta.AppendRecord(nil, r)})
	}
	batch, err := b.Build(nil)
	if err != nil {
		return 0, err
	}
	last = base + int64(len(records)) - 1
	s.mu.Lock()
	switch {
	case s.err != nil:
		err = s.err
	case s.current == nil || s.current.Epoch != epoch:
		err = fmt.Errorf("%w: append at %d in epoch %d", ErrNotLeader, base, epoch)
	case s.next != base:
		err = fmt.Errorf("%w: append at offset %d, but the next offset is %d", ErrMoved, base, s.next)
	default:
		s.pending = append(s.pending, appendOp{epoch, base, batch})
		s.next = last + 1
	}
	s.mu.Unlock()
	if err != nil {
		return 0, err
	}
	s.work.Raise()
	return last, nil
}

// nextOffset returns the base offset that the next batch must have, or ErrNotLeader unless the current term
// has the given epoch. It implements Host.NextOffset.
func (s *termState) nextOffset(epoch int32) (int64, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.current == nil || s.current.Epoch != epoch {
		return 0, ErrNotLeader
	}
	return s.next, nil
}

// waitCommitted waits until offset is committed while this node leads in the given epoch. It implements
// Host.WaitCommitted.
func (s *termState) waitCommitted(t *task.T, epoch int32, offset int64, until clock.Instant) error {
	for {
		seen := s.changed.Generation()
		s.mu.Lock()
		leads := s.current != nil && s.current.Epoch == epoch
		done := s.committedTo > offset
		err := s.err
		s.mu.Unlock()
		switch {
		case err != nil:
			return err
		case !leads:
			return ErrNotLeader
		case done:
			return nil
		}
		switch s.changed.Wait(t, seen, until) {
		case task.TimedOut:
			return ErrTimeout
		case task.Stopping:
			return ErrStopping
		}
	}
}

func (s *termState) highWatermark() int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.committedTo
}

func (s *termState) failure() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.err
}

// beginLocked begins a term at the end of the log, unless one has already begun.
func (s *termState) beginLocked(epoch int32, image *meta.Image, log Log) {
	if s.current == nil {
		s.next = log.LogEndOffset()
		s.current = &Term{Epoch: epoch, Image: image, NextOffset: s.next}
	}
}

func (s *termState) commitLocked(end int64) { s.committedTo = end }

// takePending removes and returns the queued appends.
func (s *termState) takePending() []appendOp {
	s.mu.Lock()
	defer s.mu.Unlock()
	ops := s.pending
	s.pending = nil
	return ops
}

// reserve allocates offsets for n control records, and returns the first as base. It also removes and returns
// the pending batches, which the caller must write first. The controller's next Append fails with ErrMoved,
// because the offset that the controller expects is now taken.
func (s *termState) reserve(n int, log Log) (pending []appendOp, base int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	pending, s.pending = s.pending, nil
	base = log.LogEndOffset()
	if s.current != nil {
		base = s.next
		s.next += int64(n)
	}
	return pending, base
}

// end ends the term. It drops the pending batches, and tasks that wait for a commit get ErrNotLeader.
func (s *termState) end() {
	s.mu.Lock()
	s.current = nil
	s.pending = nil
	s.mu.Unlock()
	s.changed.Raise()
}

// closeLocked is called when the Raft loop exits. It ends the current term, if any, and stores the loop's
// error, which may be nil.
func (s *termState) closeLocked(err error) {
	s.current = nil
	s.pending = nil
	s.err = err
}
