package coord

import (
	"time"

	"seedlog/clock"
	"seedlog/clock/task"
	"seedlog/storage/record"
)

// phase is a stage in a shard's lifecycle.
type phase uint8

const (
	phaseLoading phase = iota
	phaseServing
	phaseEnded
)

// shortLoad is for how long after the start of a load the requests wait for it. Most loads take milliseconds, and a
// refused request costs its client a back-off, or even its group membership. Requests during a longer load are refused,
// so that they do not time out and block their connections.
const shortLoad = task.Timeout(2 * time.Second)

// mailbox is the part of a [shard] that other tasks use: they submit requests to it, and they stop it.
// See doc.go for the overview.
type mailbox struct {
	name      string // names the shard's task
	partition int32
	epoch     int32

	mu            task.Mutex
	task          *task.T // nil until the task starts
	phase         phase
	holdUntil     clock.Instant // the end of shortLoad
	failure       error         // the error that ended the shard
	stopped       bool
	requests      []*op
	notifications []command // commands that have no reply
	watching      bool      // a call of Log.Watch is pending, and will wake the task
	inflight      int       // requests that were taken and are not yet completed
	checkedCore   any       // the core of the last step that was checked; set only in simulation
}

// op is a request that a handler has submitted to a shard.
type op struct {
	t      *task.T
	build  func(ticket) command
	read   func()               // if not nil, the submitting task calls read() once the shard no longer needs the request's memory
	txn    *TxnWrite            // nil outside a transaction
	marker *record.EndTxnMarker // if not nil, the shard writes this marker instead of handling a command
	queued clock.Instant        // when the op entered the mailbox; set only in simulation
	// The mailbox's mu guards the fields below.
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
func (m *mailbox) do(o *op) (any, int16) {
	t := o.t
	read := o.read

	m.mu.Lock()
	if code := m.refusal(t.Now); code != 0 {
		m.mu.Unlock()
		return nil, code
	}
	m.requests = append(m.requests, o)
	runner := m.task
	m.mu.Unlock()

	if task.Checked(t.Runtime()) {
		o.queued = t.Now()
	}
	wake(runner)

	for {
		m.mu.Lock()
		state := o.state
		msg := o.msg
		code := o.code
		if state != opDone && t.Stopping() && state != opHandling {
			m.abandon(o)
			m.mu.Unlock()
			return nil, CodeNotCoordinator
		}

		until := clock.Never
		if state == opQueued && m.phase == phaseLoading {
			until = m.holdUntil
		}
		if until != clock.Never && t.Now() >= until {
			m.abandon(o)
			m.mu.Unlock()
			return nil, CodeLoadInProgress
		}
		m.mu.Unlock()

		if state == opDone {
			return msg, code
		}

		// Before opParked, the shard has yet to read the request. Its buffer could be reused for another request meanwhile.
		if state == opParked && read != nil {
			read()
			read = nil
		}

		if t.Stopping() {
			t.ParkHard()
		} else {
			t.Park(until)
		}
	}
}

// refusal returns the error code for a new request, or 0 if the request may be queued. mu must be held.
func (m *mailbox) refusal(now func() clock.Instant) int16 {
	switch {
	case m.stopped || m.phase == phaseEnded:
		return CodeNotCoordinator
	case m.phase == phaseLoading && now() >= m.holdUntil:
		// Until holdUntil, requests are queued instead, because a refusal costs a client more than a short wait; see shortLoad.
		return CodeLoadInProgress
	}
	return 0
}

// abandon removes an operation from the mailbox. If the shard has already read it (opParked), its reply is
// discarded later. mu must be held.
func (m *mailbox) abandon(o *op) {
	for i, q := range m.requests {
		if q == o {
			m.requests = append(m.requests[:i], m.requests[i+1:]...)
			break
		}
	}
	o.state = opDone
}

// notify submits a command that has no reply.
func (m *mailbox) notify(c command) {
	m.mu.Lock()
	// A loading shard gets the command too. Nobody repeats a notification, and the log that is being loaded does not reflect it.
	m.notifications = append(m.notifications, c)
	runner := m.task
	m.mu.Unlock()
	wake(runner)
}

// stop signals the shard to end, without waiting for it.
func (m *mailbox) stop() {
	m.mu.Lock()
	m.stopped = true
	runner := m.task
	m.mu.Unlock()
	wake(runner)
}

func (m *mailbox) serving() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.phase == phaseServing && !m.stopped
}

func wake(t *task.T) {
	if t != nil {
		t.Wake()
	}
}

// backlog is the number of requests in the mailbox.
func (m *mailbox) backlog() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.requests)
}

// take returns the pending notifications or, if there are none, the next request. It never returns both: if
// the shard ends while it handles a notification, all requests must still be in the mailbox for shard.end to
// fail them.
func (m *mailbox) take() (notifications []command, o *op) {
	m.mu.Lock()
	defer m.mu.Unlock()
	notifications, m.notifications = m.notifications, nil
	if notifications != nil {
		return notifications, nil
	}

	if len(m.requests) > 0 {
		o = m.requests[0]
		m.requests[0] = nil
		m.requests = m.requests[1:]
		o.state = opHandling
		m.inflight++
	}
	if len(m.requests) == 0 {
		m.requests = nil
	}
	return notifications, o
}

// complete stores an operation's result, and wakes its task if that is still waiting.
func (m *mailbox) complete(o *op, msg any, code int16) {
	m.mu.Lock()
	waits := o.state != opDone
	o.state = opDone
	o.msg = msg
	o.code = code
	m.inflight--
	m.mu.Unlock()
	if waits {
		o.t.Wake()
	}
}
