package coord

import (
	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/storage/record"
)

// op is a request that a handler has submitted to a shard.
type op[C any] struct {
	t      *task.T
	build  func(ticket) C
	read   func()               // if not nil, the submitting task calls read() once the shard no longer needs the request's memory
	txn    *TxnWrite            // nil outside a transaction
	marker *record.EndTxnMarker // if not nil, the shard writes this marker instead of handling a command
	queued clock.Instant        // when the op entered the mailbox; set only in simulation
	// The shard's mu guards the fields below.
	state opState
	msg   any
	code  int16
}

type opState uint8

const (
	opQueued   opState = iota
	opHandling         // the shard's task is reading the request
	opParked           // the request has been read and awaits its reply
	opDone
)

// do submits an operation and waits for its reply. If the caller's task is stopping, do gives up on the reply,
// but still waits while the shard is reading the request's memory.
func (s *shard[C, K]) do(o *op[C]) (any, int16) {
	t, read := o.t, o.read
	s.mu.Lock()
	if code := s.refusal(); code != 0 {
		s.mu.Unlock()
		return nil, code
	}
	s.mailbox = append(s.mailbox, o)
	runner := s.task
	s.mu.Unlock()
	if task.Checked(s.c.rt) {
		o.queued = t.Now()
	}
	wake(runner)
	for {
		s.mu.Lock()
		state, msg, code := o.state, o.msg, o.code
		if state != opDone && t.Stopping() && state != opHandling {
			s.abandon(o)
			s.mu.Unlock()
			return nil, CodeNotCoordinator
		}
		s.mu.Unlock()
		if state == opDone {
			return msg, code
		}
		if state == opParked && read != nil {
			read()
			read = nil
		}
		if t.Stopping() {
			t.ParkHard()
		} else {
			t.Park(clock.Never)
		}
	}
}

// refusal returns the error code for a new request, or 0 if the shard is serving. mu must be held.
func (s *shard[C, K]) refusal() int16 {
	switch {
	case s.stopped || s.phase == phaseEnded:
		return CodeNotCoordinator
	case s.phase == phaseLoading:
		return CodeLoadInProgress
	}
	return 0
}

// abandon removes an operation from the mailbox. If the shard has already read it (opParked), its reply is
// discarded later. mu must be held.
func (s *shard[C, K]) abandon(o *op[C]) {
	for i, q := range s.mailbox {
		if q == o {
			s.mailbox = append(s.mailbox[:i], s.mailbox[i+1:]...)
			break
		}
	}
	o.state = opDone
}

// notify submits a command that has no reply.
func (s *shard[C, K]) notify(c C) {
	s.mu.Lock()
	s.notifications = append(s.notifications, c)
	runner := s.task
	s.mu.Unlock()
	wake(runner)
}

// stop signals the shard to end, without waiting for it.
func (s *shard[C, K]) stop() {
	s.mu.Lock()
	s.stopped = true
	runner := s.task
	s.mu.Unlock()
	wake(runner)
}

func (s *shard[C, K]) serving() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.phase == phaseServing && !s.stopped
}

func wake(t *task.T) {
	if t != nil {
		t.Wake()
	}
}

// backlog is the number of requests in the mailbox.
func (s *shard[C, K]) backlog() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.mailbox)
}

// take returns the pending notifications or, if there are none, the next request. It never returns both: if
// the shard ends while it handles a notification, all requests must still be in the mailbox for shard.end to
// fail them.
func (s *shard[C, K]) take() (notifications []C, o *op[C]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if notifications, s.notifications = s.notifications, nil; notifications != nil {
		return notifications, nil
	}
	if len(s.mailbox) > 0 {
		o = s.mailbox[0]
		s.mailbox[0] = nil
		s.mailbox = s.mailbox[1:]
		o.state = opHandling
		s.inflight++
	}
	if len(s.mailbox) == 0 {
		s.mailbox = nil
	}
	return notifications, o
}

// complete stores an operation's result, and wakes its task if that is still waiting.
func (s *shard[C, K]) complete(o *op[C], msg any, code int16) {
	s.mu.Lock()
	waits := o.state != opDone
	o.state, o.msg, o.code = opDone, msg, code
	s.inflight--
	s.mu.Unlock()
	if waits {
		o.t.Wake()
	}
}
