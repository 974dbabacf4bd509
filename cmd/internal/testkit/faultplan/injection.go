package faultplan

import (
	"fmt"
	"time"

	"seedlog/cmd/internal/testkit/moment"
)

const (
	// autoCommitPeriod exceeds the clients' default auto.commit.interval.ms.
	autoCommitPeriod = 5500 * time.Millisecond
	// stepTimeout is how long a fault waits for the step at which it is aimed.
	stepTimeout = 10 * time.Second
	// commitTimeout is how long a commit may take once it is due.
	commitTimeout = 2 * time.Second
	// sendTimeout is how long a restart waits for a send. A program that takes longer has the records in a buffer.
	sendTimeout = time.Second
	// shutdownStall is how long sends stall after SIGTERM. It is below the timeouts that programs usually give a flush.
	shutdownStall = 3 * time.Second
	// errorPeriod is how long a program gets to handle a refusal before more records come.
	errorPeriod = 500 * time.Millisecond
	// workDelay, or a multiple, is how long a program works on its records before a fault that no request can time.
	workDelay = 5 * time.Millisecond
)

// tactic is a way to time a fault.
type tactic int

const (
	// observe injects nothing.
	observe tactic = iota
	// killBeforeCommit makes the program do finished work again.
	killBeforeCommit
	// killAfterCommit loses the records that are committed and not yet processed. It delays the processing, so that an
	// automatic commit can overtake it.
	killAfterCommit
	// killAtOutput separates an output from what the program does before or after it.
	killAtOutput
	// restart sends SIGTERM while records are being processed.
	restart
	// refuse makes a send fail for good, and with it a transaction.
	refuse
	// pause freezes an instance until another has processed its records.
	pause
	// burst injects nothing itself. It hands out many records at once, so that concurrent handlers overtake each other.
	burst
)

func (t tactic) kinds() []Kind {
	switch t {
	case restart:
		return []Kind{Restart}
	case refuse:
		return []Kind{FailedSend, Abort}
	case pause:
		return []Kind{Pause}
	}
	return []Kind{Kill}
}

func (t tactic) needsConsumer() bool {
	return t == killBeforeCommit || t == killAfterCommit || t == pause
}

// size returns the number of records in a target, given the usual one.
func (t tactic) size(usual int64) int64 {
	switch t {
	case observe:
		return 2
	case killAfterCommit:
		return 2 * usual // enough to keep a worker busy
	case burst:
		return 3 * usual
	}
	return usual
}

// trigger is a step of the application, or a tick if it has no Step.
type trigger struct {
	moment.Event
	now               time.Time
	output, refusable bool
}

// is reports whether the trigger is the given step in an output topic.
func (c trigger) is(step moment.Step) bool { return c.Step == step && c.output }

// injection is one fault on its way.
type injection struct {
	tactic tactic
	// turn chooses the partition.
	variant, turn uint
	size          int64
	// sink is set if the application writes its results where brokers do not see them.
	sink bool
	// send is the send to refuse, and tries counts the earlier injections that have not met it.
	send  send
	tries int
	// sent counts the records of the sends that were let through.
	sent int64

	// The target is the offsets [from, to) of the lane. Without a lane, it is any record.
	lane     *lane
	from, to int64

	// The victim was sent the target at began, and had read it at received.
	victim          moment.Owner
	began, received time.Time
	// acted is the time of the tactic's decisive order.
	acted                          time.Time
	delayed, resumed, killed, over bool
	// stored is set once the victim has stored an output, and early if it was killed before any output or commit.
	stored, early bool
}

func (s *injection) inTarget(c trigger, step moment.Step) bool {
	return c.Step == step && (s.lane == nil || (c.Where() == s.lane.Partition && c.To > s.from))
}

func (s *injection) react(c trigger) Order {
	if s.victim == moment.Outsider && s.inTarget(c, moment.Fetched) {
		s.victim = c.Owner
		s.began = c.now
	}
	other := c.Step != "" && c.Owner != s.victim
	if s.victim == moment.Outsider || s.killed || (other && s.tactic != pause) {
		return Order{}
	}
	if s.received.IsZero() && s.inTarget(c, moment.Positioned) {
		s.received = c.now
	}
	s.stored = s.stored || c.is(moment.Stored)
	order := s.decide(c)
	order.Victim = s.victim
	s.killed = order.Action == SendKill
	if order.Fault != "" && s.lane != nil {
		order.Text += fmt.Sprintf(" (offsets %d to %d of %v)", s.from, s.to-1, s.lane.Partition)
	}
	return order
}

func (s *injection) decide(c trigger) Order {
	switch s.tactic {
	case killBeforeCommit:
		return s.killBeforeCommit(c)
	case killAfterCommit:
		return s.killAfterCommit(c)
	case killAtOutput:
		return s.killAtOutput(c)
	case restart:
		return s.restart(c)
	case refuse:
		return s.refuse(c)
	case pause:
		return s.pause(c)
	}
	s.over = true
	return Order{}
}

// after reports whether the trigger is a tick that comes at least d after a time that is set.
func (c trigger) after(t time.Time, d time.Duration) bool {
	return c.Step == "" && !t.IsZero() && c.now.Sub(t) >= d
}

// sinkIsBusy reports whether a sink is likely to be in the middle of its target.
func (s *injection) sinkIsBusy(c trigger) bool {
	return s.sink && (c.after(s.received, workDelay<<(s.variant%3)) || c.after(s.began, quietPeriod))
}

const beforeCommit, asCommitted = " before its commit takes effect", " as its commit takes effect"

// killWithoutCommit ends the wait for a commit. If the output is stored, the kill still separates it from its commit.
func (s *injection) killWithoutCommit() Order {
	s.early = !s.stored
	return kill("")
}

func kill(when string) Order {
	return Order{Action: SendKill, Hold: true, Fault: Kill, Text: "kill the program" + when + ", and start it again"}
}

func (s *injection) killBeforeCommit(c trigger) Order {
	switch {
	case s.inTarget(c, moment.Committing):
		return kill(beforeCommit)
	case c.after(s.began, autoCommitPeriod):
		return s.killWithoutCommit()
	}
	return Order{}
}

func (s *injection) killAfterCommit(c trigger) Order {
	switch {
	case s.inTarget(c, moment.Committed):
		return kill(asCommitted)
	case c.after(s.acted, commitTimeout):
		return s.killWithoutCommit()
	case c.is(moment.Sending) && !c.Transactional && !s.resumed:
		return s.delay(Order{Hold: true}, "stall the program's sends until it commits, for at most %v")
	case !s.acted.IsZero():
	case s.inTarget(c, moment.Committing):
		s.acted = c.now
		return Order{Action: Freeze} // a program that does not wait for the response would go on with its work
	case !s.delayed && s.sinkIsBusy(c):
		return s.delay(Order{Action: Freeze}, "freeze the program for %v, so that an automatic commit falls due")
	case !s.resumed && c.after(s.began, autoCommitPeriod):
		s.resumed = true
		return Order{Action: Resume}
	case c.after(s.began, autoCommitPeriod+commitTimeout):
		return s.killWithoutCommit()
	}
	return Order{}
}

// delay adds the text to the first order that delays the program.
func (s *injection) delay(o Order, format string) Order {
	if !s.delayed {
		s.delayed = true
		o.Text = fmt.Sprintf(format, autoCommitPeriod)
	}
	return o
}

func (s *injection) killAtOutput(c trigger) Order {
	switch {
	case c.is(moment.Sending) && s.variant%2 == 1:
		return kill(" before its output is stored")
	case c.is(moment.Stored):
		return kill(" as its output is stored")
	case s.sinkIsBusy(c), c.after(s.began, autoCommitPeriod):
		return kill(" after a fetch")
	}
	return Order{}
}

func (s *injection) restart(c trigger) Order {
	stall := c.is(moment.Sending) && !s.resumed
	switch due := stall || s.sinkIsBusy(c) || c.after(s.began, sendTimeout); {
	case s.acted.IsZero() && due:
		s.acted = c.now
		text := fmt.Sprintf("stop the program with SIGTERM, stall its sends for %v, and start it again", shutdownStall)
		return Order{Action: SendTerminate, Hold: stall, Fault: Restart, Text: text}
	case !s.resumed && c.after(s.acted, shutdownStall):
		s.resumed = true
		return Order{Action: Resume}
	}
	return Order{Hold: stall}
}

func (s *injection) refuse(c trigger) Order {
	if s.acted.IsZero() && c.refusable {
		s.sent += c.Records
		if s.send != middleSend || s.sent > (s.to-s.from)/2 {
			s.acted = c.now
			return refusal(c.Event)
		}
	}

	// A filter may commit the target with fewer sends than the injection waits for.
	passed := s.send != firstSend && s.acted.IsZero() && s.inTarget(c, moment.Committed) && c.To >= s.to
	s.over = passed || c.after(s.acted, errorPeriod) || c.after(s.began, stepTimeout)
	return Order{}
}

func refusalOf(send moment.Event) Kind {
	if send.Transactional {
		return Abort
	}
	return FailedSend
}

func refusal(send moment.Event) Order {
	how := " with TOPIC_AUTHORIZATION_FAILED"
	if send.Transactional {
		how = ", so that its transaction must abort"
	}
	text := fmt.Sprintf("refuse a send of client %q to topic %q%s", send.ClientID, send.Topic, how)
	return Order{Action: Refuse, Victim: send.Owner, Fault: refusalOf(send), Text: text}
}

func (s *injection) pause(c trigger) Order {
	if !s.acted.IsZero() {
		s.over = (c.Owner != s.victim && s.inTarget(c, moment.Committed)) || c.after(s.acted, stepTimeout+autoCommitPeriod)
		if s.over {
			return Order{Action: Resume, Text: "let the paused program go on"}
		}
		return Order{}
	}
	atFetch := s.variant%2 == 1
	atSend := c.is(moment.Sending) && c.Owner == s.victim
	if atFetch || atSend || s.sinkIsBusy(c) || c.after(s.began, sendTimeout) {
		s.acted = c.now
		return Order{Action: Evict, Fault: Pause, Text: "pause the program until its group has moved on"}
	}
	return Order{}
}
