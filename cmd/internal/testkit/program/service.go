package program

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync/atomic"
	"time"

	"seedlog/cmd/internal/backoff"
	"seedlog/cmd/internal/testkit/audit"
)

const (
	// startPatience is how long the input waits for the consumers of a service. Without an expectation, the service may
	// have none, and the input waits for only producerPatience.
	startPatience, producerPatience = time.Minute, 5 * time.Second
	// faultsPatience is how long the faults go on after the input while the service makes no progress.
	faultsPatience = 10 * time.Second
	// repeatPatience is how long a restarted service gets to repeat its output. A service that commits no offsets has
	// no backlog to wait for, because its earlier start has written all keys.
	repeatPatience = 2 * time.Second
)

var errServed = errors.New("the service has had its input")

// service tests a program that never exits. It feeds the input, lets the program catch up, and then stops it.
type service struct {
	*supervisor
	feeding atomic.Bool
	result  Result
}

func (s *service) run(ctx context.Context) Result {
	s.startFaults(s.feeding.Load)
	// Most consumers do not create a topic, and some look for it only every few minutes.
	for _, topic := range firstInputs(s.Expectations) {
		if err := s.cluster.EnsureTopic(ctx, topic); err != nil {
			s.faults.Printf("cannot create the input topic %q: %v", topic, err)
		}
	}
	ctx, end := context.WithCancelCause(ctx)
	fed := make(chan struct{})
	go func() {
		defer close(fed)
		end(s.drive(ctx))
	}()
	err := s.supervise(ctx)
	end(nil)
	<-fed
	switch {
	case err == errServed:
		return s.result
	case err == nil:
		err = errors.New("the program exited, but with --input it must run until it is stopped")
	}
	return Result{Failure: err, Ended: time.Now()}
}

// drive returns the reason for stopping the program, which is errServed if the test has run to its end.
func (s *service) drive(ctx context.Context) error {
	connected := s.awaitConsumers(ctx)
	if err := s.feed(ctx); err != nil {
		return err
	}
	AwaitBacklog(ctx, faultsPatience, func() audit.Backlog {
		defer s.faults.Suspend()()
		return s.cluster.Audit().Backlog()
	})
	s.spared.Store(true)
	if err := cmp.Or(s.faults.Stop(), ctx.Err()); err != nil {
		return err
	}
	s.catchUp(ctx)
	if ctx.Err() != nil {
		return ctx.Err()
	}
	// The input's requests look like the program's, and a program may connect only when the input calls it.
	if !connected && s.cluster.Audit().OnlyTool() && s.cluster.Audit().Traffic().Fetches == 0 {
		s.result.Failure = errNeverConnected
	} else if !connected {
		s.result.Unchecked = append(s.result.Unchecked, "whether the program has connected; it had not done so before the input")
	}
	s.result.Ended = time.Now()
	s.cluster.AwaitClients(s.result.Ended)
	return errServed
}

// awaitConsumers holds the input back, because a consumer that starts at the end of a partition would skip it. It reports
// whether the program has connected.
func (s *service) awaitConsumers(ctx context.Context) (connected bool) {
	inputs, patience := firstInputs(s.Expectations), startPatience
	if len(inputs) == 0 {
		patience = producerPatience
	}
	if !await(ctx, patience, func() bool { return s.cluster.Audit().FetchesAll(inputs) }) && len(inputs) > 0 && ctx.Err() == nil {
		s.faults.Printf("after %v, the program does not fetch all partitions of %q; start the input", patience, inputs)
	}
	return s.connected()
}

// await reports whether a condition has come to hold in time.
func await(ctx context.Context, patience time.Duration, holds func() bool) bool {
	for until := time.Now().Add(patience); !holds(); {
		if time.Now().After(until) || !backoff.Sleep(ctx, trafficPoll) {
			return false
		}
	}
	return true
}

// feed runs the input command to its end.
func (s *service) feed(ctx context.Context) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	p, err := startGroup([]string{"sh", "-c", s.Input}, s.variables())
	if err != nil {
		return fmt.Errorf("the input command cannot start: %w", err)
	}
	defer p.kill()
	s.feeding.Store(true)
	select {
	case <-ctx.Done():
		p.terminate()
		return ctx.Err()
	case <-p.Exited():
	}
	if err := p.Wait(); err != nil {
		return fmt.Errorf("the input command failed: %w", err)
	}
	s.faults.Printf("the input has ended")
	return nil
}

// catchUp waits for the program on the healed cluster. The program must also have resumed and committed its input,
// because it could otherwise be about to repeat some output.
func (s *service) catchUp(ctx context.Context) {
	backoff.Sleep(ctx, restartDelay) // a kill may be under way
	if backlog := s.cluster.Audit().Backlog(); backlog != (audit.Backlog{}) {
		s.faults.Printf("%v; wait until the program makes no progress for %v (--wait)", backlog, s.Wait)
	}
	resumed := func() bool {
		fetches := s.cluster.Audit().Traffic().Fetches
		return fetches == 0 || fetches > s.fetchesBefore.Load()
	}
	if !await(ctx, s.Wait, resumed) {
		s.result.Failure = fmt.Errorf("the program has not fetched for %v since its restart (--wait)", s.Wait)
		return
	}
	if s.fetchesBefore.Load() > 0 && slices.ContainsFunc(s.Expectations, func(e audit.Expectation) bool { return e.ExactlyOnce }) {
		backoff.Sleep(ctx, repeatPatience)
	}
	switch backlog := AwaitBacklog(ctx, s.Wait, s.cluster.Audit().Backlog); {
	case backlog.MissingKeys > 0 || backlog.Uncommitted == 0: // the report names the missing keys
	case len(s.Expectations) == 0:
		s.result.Failure = fmt.Errorf("the program has not caught up: %v", backlog)
	default:
		s.result.Unchecked = append(s.result.Unchecked, fmt.Sprintf("whether the program has finished: %v", backlog))
	}
}

// AwaitBacklog measures the backlog until it is empty, until it has not shrunk for the given time, or until ctx
// ends. It returns the last measurement. Measuring reads logs, so it takes at most a fifth of the time.
func AwaitBacklog(ctx context.Context, patience time.Duration, measure func() audit.Backlog) audit.Backlog {
	var least int64
	for until := (time.Time{}); ; {
		began := time.Now()
		backlog := measure()
		size := backlog.MissingKeys + backlog.Uncommitted
		if until.IsZero() || size < least {
			least, until = size, time.Now().Add(patience)
		}
		pause := min(max(10*trafficPoll, 4*time.Since(began)), time.Until(until))
		if size == 0 || !began.Before(until) || !backoff.Sleep(ctx, pause) {
			return backlog
		}
	}
}
