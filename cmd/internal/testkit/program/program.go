// Package program runs an application's command against a cluster under chaos. It can kill and restart the
// command at its commits and outputs. A command that never exits is tested as a service, with an input command.
package program

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"seedlog/cmd/internal/testkit/audit"
	"seedlog/cmd/internal/testkit/chaos"
	"seedlog/cmd/internal/testkit/testcluster"
)

// AddressVariable is the environment variable in which a program gets its bootstrap.servers.
const AddressVariable = "SEEDLOG_BOOTSTRAP_SERVERS"

const (
	trafficPoll = 20 * time.Millisecond
	// restartDelay lets the nodes read the last requests of a killed program before the next one starts.
	restartDelay = 500 * time.Millisecond
)

var (
	errNeverConnected = fmt.Errorf("the program never connected to the address in $%s", AddressVariable)
	errKilled         = errors.New("the program was killed on purpose")
	errFailed         = errors.New("the program failed")
	errTimedOut       = errors.New("the program did not end within the time limit")
)

// Config describes a run of a program. The program writes to this process's standard output and error.
type Config struct {
	Command      []string
	Brokers      []string
	Chaos        chaos.Config
	Expectations []audit.Expectation
	// RegistryURL is the address of the cluster's schema registry, or "".
	RegistryURL string
	// Log receives a line for each fault.
	Log io.Writer
	// Kills is how often the program is killed and started again.
	Kills int
	// Restart starts a program again that fails after it has connected.
	Restart bool
	// Timeout limits the whole run, with its restarts.
	Timeout time.Duration
	// Input is a shell command that feeds the program. If it is set, the program is a service, which must not exit.
	Input string
	// Wait is how long a service may make no progress after the faults have ended.
	Wait time.Duration
}

// Result is the outcome of a run.
type Result struct {
	// Failure says why the program failed, and is nil if it succeeded.
	Failure error
	// Faults counts all faults, including the kills of the program.
	Faults, Kills int
	// Ended is when the program had done its work. A service may begin more until it is stopped.
	Ended time.Time
	// Unchecked has lines for the report's list of what was not checked.
	Unchecked []string
}

// supervisor starts, kills and restarts the program.
type supervisor struct {
	Config
	cluster *testcluster.Cluster
	faults  *chaos.Runner
	plan    *killPlan
	before  audit.Traffic // of the run

	kills, restarts int
	// spared ends the kills.
	spared atomic.Bool
	// fetchesBefore is the count of all fetch requests when the program last started, and the maximum while it is down.
	fetchesBefore atomic.Int64
}

// Run runs the program until it exits or has served its input, until its time is up, or until ctx ends. The faults
// begin with the program's first request or with its input, so that a slow start does not use them up. No process of
// the commands' process groups outlives the call. The error is a failure of the cluster.
func Run(ctx context.Context, cluster *testcluster.Cluster, cfg Config) (result Result, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, cfg.Timeout, fmt.Errorf("%w of %v (--timeout)", errTimedOut, cfg.Timeout))
	defer cancel()
	cluster.Audit().Expect(cfg.Expectations)
	s := &supervisor{Config: cfg, cluster: cluster, plan: newKillPlan(cfg), before: cluster.Audit().Traffic()}
	if cfg.Input == "" {
		s.startFaults(s.connected)
		result.Failure, result.Ended = s.supervise(ctx), time.Now()
	} else {
		result = (&service{supervisor: s}).run(ctx)
	}
	if errors.Is(result.Failure, errTimedOut) {
		cluster.Audit().NoteCrash()
	}
	cluster.Audit().NoteExit()
	if !s.connected() {
		result.Failure = errors.Join(result.Failure, errNeverConnected)
	}
	if crashes := s.restarts - s.kills; crashes > 0 {
		result.Unchecked = append(result.Unchecked, fmt.Sprintf("why the program failed by itself; its restarts after a failure: %d", crashes))
	}
	err = s.faults.Stop()
	result.Faults, result.Kills = s.faults.Faults(), s.kills
	return result, err
}

func (s *supervisor) connected() bool { return s.cluster.Audit().Traffic() != s.before }

func (s *supervisor) startFaults(when func() bool) {
	cfg := s.Chaos
	cfg.When = when
	s.faults = chaos.Start(s.cluster, cfg, s.Log)
}

func (s *supervisor) variables() []string {
	variables := []string{AddressVariable + "=" + strings.Join(s.Brokers, ","), fmt.Sprint("SEEDLOG_SEED=", s.Chaos.Seed)}
	if s.RegistryURL != "" {
		variables = append(variables, "SEEDLOG_SCHEMA_REGISTRY_URL="+s.RegistryURL)
	}
	return variables
}

// supervise runs the program until it ends for good.
func (s *supervisor) supervise(ctx context.Context) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for ; ; s.restarts++ {
		switch err := s.runOnce(ctx); {
		case err == errKilled:
			s.kills++
		case s.Restart && errors.Is(err, errFailed) && s.connected():
			s.faults.Printf("%v; start it again", err)
		default:
			return err
		}
		s.fetchesBefore.Store(math.MaxInt64)
		time.Sleep(restartDelay)
		s.cluster.Audit().NoteCrash()
		s.cluster.ExpireSessions(ctx)
	}
}

// runOnce starts the program and waits for its end.
func (s *supervisor) runOnce(ctx context.Context) error {
	s.fetchesBefore.Store(s.cluster.Audit().Traffic().Fetches)
	p, err := startGroup(s.Command, append(s.variables(), fmt.Sprint("SEEDLOG_RESTARTS=", s.restarts)))
	if err != nil {
		return fmt.Errorf("the program cannot start: %w", err)
	}
	defer p.kill()
	k := &killer{victim: p, spared: &s.spared}
	if s.kills < s.Kills {
		k.trigger = s.plan.next()
	}
	s.cluster.Audit().OnStep(k.step)
	defer s.cluster.Audit().OnStep(nil)
	polls := time.NewTicker(trafficPoll)
	defer polls.Stop()
	for {
		select {
		case <-polls.C:
			k.tick()
		case <-ctx.Done():
			k.disarm()
			if !p.terminate() {
				s.faults.Printf("the program has not ended %v after SIGTERM; kill it", terminateTimeout)
			}
			return context.Cause(ctx)
		case <-p.Exited():
			if reason := k.disarm(); reason != "" && p.ExitCode() < 0 {
				s.faults.Announce("%s, and start it again", reason)
				return errKilled
			}
			if err := p.Wait(); err != nil {
				return fmt.Errorf("%w: %w", errFailed, err)
			}
			return nil
		}
	}
}

// killer kills one start of the program when its trigger says so. A kill at a step comes before the response,
// so the program cannot take its next step.
type killer struct {
	victim processGroup
	spared *atomic.Bool

	mu      sync.Mutex
	trigger *trigger // nil if no kill is to come
	reason  string
}

func (k *killer) step(s audit.Step) {
	k.consult(func(t *trigger) string { return t.step(s, time.Now()) })
}

func (k *killer) tick() {
	k.consult(func(t *trigger) string { return t.tick(time.Now()) })
}

func (k *killer) consult(ask func(*trigger) string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.trigger == nil || k.spared.Load() {
		return
	}
	k.reason = ask(k.trigger)
	if k.reason != "" {
		k.trigger = nil
		k.victim.signal(syscall.SIGKILL)
	}
}

// disarm prevents a later kill. It returns the description of an earlier one, or "".
func (k *killer) disarm() (reason string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.trigger = nil
	return k.reason
}
