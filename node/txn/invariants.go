package txn

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"seedlog/clock"
)

// checkedIDsMax bounds the work of CheckInvariants, which runs after every step.
const checkedIDsMax = 32

// CheckInvariants returns an error if the shard's state contradicts itself or its caller's. It is meant for
// simulation, between two commands, and skips a shard with many transactional ids.
//
// armed reports whether the caller runs the [Timer] with the given ID. unanswered is the number of requests
// that have no reply yet, or -1 if the caller does not count them.
func (s *Shard) CheckInvariants(armed func(id string) bool, unanswered int) error {
	if len(s.ids) > checkedIDsMax {
		return nil
	}
	idBytes := int64(0)
	committing := 0
	waiting := requestsIn(s.pause.waiters)
	for _, id := range slices.Sorted(maps.Keys(s.ids)) {
		e := s.ids[id]
		if err := s.checkEntry(e, armed); err != nil {
			return fmt.Errorf("transactional id %q of producer %+v in state %s: %w", id, e.producer, e.state, err)
		}
		idBytes += int64(len(id))
		waiting += requestsIn(e.waiters)
		if e.state == prepareCommit {
			committing++
		}
	}
	switch paused := s.pause.token != 0; {
	case s.staged != nil || len(s.ready) > 0:
		return fmt.Errorf("a step is unfinished, with %d commands ready to run", len(s.ready))
	case idBytes != s.idBytes:
		return fmt.Errorf("the transactional ids have %d bytes, and %d are counted", idBytes, s.idBytes)
	case committing != len(s.committing):
		return fmt.Errorf("%d transactions are committing, and %d are listed", committing, len(s.committing))
	case paused && !armed(pauseTimer):
		return fmt.Errorf("pause %d has no timer", s.pause.token)
	case !paused && len(s.pause.waiters) > 0:
		return fmt.Errorf("%d commands wait for a pause that has ended", len(s.pause.waiters))
	case unanswered >= 0 && waiting != unanswered:
		return fmt.Errorf("%d requests have no reply, and %d are waiting", unanswered, waiting)
	}
	return nil
}

// requestsIn counts the waiters that will get a reply.
func requestsIn(waiters []waiter) (n int) {
	for _, w := range waiters {
		if _, internal := w.command.(MarkersWritten); !internal {
			n++
		}
	}
	return n
}

func (s *Shard) checkEntry(e *entry, armed func(id string) bool) error {
	open := e.state == ongoing || e.prepared()
	timed := e.deadline != clock.Never
	blocks := e.prepared() || len(s.takeover.decisions[e.id]) > 0
	switch {
	case (s.committing[e.id] == e) != (e.state == prepareCommit):
		return errors.New("the list of committing transactions disagrees")
	case !open && len(e.partitions) > 0:
		return fmt.Errorf("it has %d partitions", len(e.partitions))
	case !slices.IsSortedFunc(e.partitions, comparePartitions):
		return fmt.Errorf("its partitions %v are not sorted", e.partitions)
	case e.state == ongoing && e.producer.Epoch > lastClientEpoch:
		return errors.New("no epoch is left to fence the producer")
	case !e.prepared() && !timed:
		return errors.New("it never times out or expires")
	case (timed || len(e.waiters) > 0) && !armed(e.id):
		return fmt.Errorf("it has the deadline %d and %d waiting commands, but no timer", e.deadline, len(e.waiters))
	case !blocks && len(e.waiters) > 0:
		return fmt.Errorf("%d commands wait, but no markers are being written", len(e.waiters))
	}
	return nil
}
