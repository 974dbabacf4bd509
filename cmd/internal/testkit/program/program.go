// Package program runs an application's command against a cluster under chaos. It can kill and restart the
// command at times that the seed chooses.
package program

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"time"

	"seedlog/cmd/internal/harness/child"
	"seedlog/cmd/internal/testkit/chaos"
	"seedlog/cmd/internal/testkit/testcluster"
)

// AddressVariable is the environment variable in which a program gets its bootstrap.servers.
const AddressVariable = "SEEDLOG_BOOTSTRAP_SERVERS"

const (
	trafficPoll = 20 * time.Millisecond
	// terminateTimeout is how long a program gets between SIGTERM and SIGKILL.
	terminateTimeout = 5 * time.Second
	// restartDelay lets the nodes read the last requests of a killed program before the next one starts.
	restartDelay = 500 * time.Millisecond
)

var (
	errKilled   = errors.New("the program was killed on purpose")
	errTimedOut = errors.New("the program did not end within the time limit")
)

// Config describes a run of a program. The program writes to this process's standard output and error.
type Config struct {
	Command []string
	Brokers []string
	Chaos   chaos.Config
	// Kills is how often the program is killed and started again.
	Kills int
	// Timeout limits the whole run, with its restarts.
	Timeout time.Duration
}

// Result is the outcome of a run.
type Result struct {
	// Failure says why the program failed, and is nil if it succeeded.
	Failure error
	// Faults counts all faults, including the kills of the program.
	Faults, Kills int
}

type run struct {
	Config
	cluster *testcluster.Cluster
	rand    *rand.Rand
	faults  *chaos.Runner // nil until the program's first request
	kills   int
}

// Run runs the program until it exits, its time is up or ctx ends. The faults begin with the program's first
// request, so that a slow start does not use them up. No process of the program's process group outlives the
// call. The error is a failure of the cluster.
func Run(ctx context.Context, cluster *testcluster.Cluster, cfg Config) (result Result, err error) {
	// The kernel kills the program when the OS thread that started it ends, so keep that thread.
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	ctx, cancel := context.WithTimeoutCause(ctx, cfg.Timeout, fmt.Errorf("%w of %v (--timeout)", errTimedOut, cfg.Timeout))
	defer cancel()
	r := &run{Config: cfg, cluster: cluster, rand: rand.New(rand.NewPCG(uint64(cfg.Chaos.Seed), 1))}
	requestsBefore := cluster.Audit().Traffic().Requests
	for result.Failure = r.runOnce(ctx); result.Failure == errKilled; result.Failure = r.runOnce(ctx) {
		r.kills++
		time.Sleep(restartDelay)
		cluster.Audit().NoteCrash()
	}
	if errors.Is(result.Failure, errTimedOut) {
		cluster.Audit().NoteCrash()
	}
	cluster.Audit().NoteExit()
	if cluster.Audit().Traffic().Requests == requestsBefore {
		result.Failure = errors.Join(result.Failure, fmt.Errorf("the program never connected to the address in $%s", AddressVariable))
	}
	if r.faults != nil {
		err = r.faults.Stop()
		result.Faults, result.Kills = r.faults.Faults(), r.kills
	}
	return result, err
}

// runOnce starts the program and waits for its end.
func (r *run) runOnce(ctx context.Context) error {
	before := r.cluster.Audit().Traffic()
	p, err := child.Start(r.command(), child.Options{})
	if err != nil {
		return fmt.Errorf("the program cannot start: %w", err)
	}
	defer killGroup(p)
	polls := time.NewTicker(trafficPoll)
	defer polls.Stop()
	var kill <-chan time.Time
	for {
		select {
		case <-p.Exited():
			if err := p.Wait(); err != nil {
				return fmt.Errorf("the program failed: %w", err)
			}
			return nil
		case <-ctx.Done():
			_ = syscall.Kill(-p.PID(), syscall.SIGTERM) // the program may have exited
			p.WaitOrKill(terminateTimeout)
			return context.Cause(ctx)
		case <-kill:
			r.faults.Announce("kill the program, and start it again")
			return errKilled
		case <-polls.C:
		}
		traffic := r.cluster.Audit().Traffic()
		if r.faults == nil && traffic != before {
			r.faults = chaos.Start(r.cluster, r.Chaos, os.Stderr)
		}
		// A restarted consumer may wait a session timeout for its partitions. A kill during that wait would test
		// nothing, so the time counts from the first records.
		if kill == nil && r.kills < r.Kills && traffic.Transfers > before.Transfers {
			kill = time.After(r.Chaos.Interval + time.Duration(r.rand.Int64N(int64(3*r.Chaos.Interval))))
		}
	}
}

func (r *run) command() *exec.Cmd {
	cmd := exec.Command(r.Command[0], r.Command[1:]...)
	cmd.Env = append(os.Environ(), AddressVariable+"="+strings.Join(r.Brokers, ","),
		fmt.Sprint("SEEDLOG_SEED=", r.Chaos.Seed), fmt.Sprint("SEEDLOG_RESTARTS=", r.kills))
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = os.Stdout, os.Stderr, child.Attributes(syscall.SIGKILL)
	return cmd
}

// killGroup kills a process and the rest of its process group.
func killGroup(p *child.Process) {
	_ = syscall.Kill(-p.PID(), syscall.SIGKILL) // the group may be empty
	p.Kill()
}
