package campaign

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"seedlog/scenarios"
)

// worker is one worker process.
type worker struct {
	binary string
	args   []string
	env    []string
	limits runLimits

	cmd  *exec.Cmd
	used time.Duration // processor time of the seeds that the process has finished
	in   io.WriteCloser
	out  *bufio.Reader
	err  *errorOutput
}

func workerOf(binary string) *worker {
	return &worker{binary: binary, env: []string{"GOMAXPROCS=1"}}
}

func (w *worker) start() error {
	w.cmd = exec.Command(w.binary, append([]string{"worker"}, w.args...)...)
	w.cmd.Env = append(os.Environ(), w.env...)
	w.err = new(errorOutput)
	w.used = 0
	w.cmd.Stderr = w.err
	var err error
	if w.in, err = w.cmd.StdinPipe(); err != nil {
		return err
	}
	stdout, err := w.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	w.out = bufio.NewReaderSize(stdout, 1<<20)
	return w.cmd.Start()
}

// run runs one seed in the worker, and starts the process if there is none. If the process dies or hangs, that
// is reported in the outcome, not as an error.
func (w *worker) run(seed uint64, traceFile string) (*outcome, error) {
	return w.exchange(seed, fmt.Sprintf("%d %s", seed, traceFile))
}

// send is like [worker.run], but takes a full request instead of a seed.
func (w *worker) send(r request) (*outcome, error) {
	line, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	o, err := w.exchange(r.Run.Seed, string(line))
	if err == nil && w.cmd == nil && r.Report && r.Run.Reduction == nil { // the process died before it could print the replay command
		o.Report += "\n  replay: " + replayCommandLine(r.Run)
	}
	return o, err
}

func (w *worker) exchange(seed uint64, input string) (*outcome, error) {
	if w.cmd == nil {
		if err := w.start(); err != nil {
			return nil, err
		}
	}
	w.err.reset()
	stop := watch(w.cmd.Process, w.limits)
	fmt.Fprintln(w.in, input)
	line, err := w.out.ReadBytes('\n')
	hung := stop()
	if err != nil {
		_ = w.cmd.Wait()
		state := w.cmd.ProcessState
		what := "crash"
		signature := "crash: " + cmp.Or(w.err.reason(), state.String())
		if hung {
			what = "hang"
			signature = what
		}
		o := &outcome{Seed: seed, Found: what, Signature: signature, Kind: what, CPU: max(0, state.UserTime()+state.SystemTime()-w.used),
			Line:   fmt.Sprintf("sim: seed=%d verdict=%s", seed, what),
			Report: fmt.Sprintf("sim: seed=%d verdict=%s\nthe worker ended with %v\n%s", seed, what, state, w.err.String())}
		w.cmd = nil
		return o, nil
	}
	o := new(outcome)
	if err := json.Unmarshal(line, o); err != nil {
		return nil, fmt.Errorf("invalid output %q from a worker: %w", strings.TrimSpace(string(line)), err)
	}
	w.used += o.CPU
	return o, nil
}

func (w *worker) close() {
	if w.cmd != nil {
		w.in.Close()
		_ = w.cmd.Wait()
		w.cmd = nil
	}
}

// drive runs the requests from next() on n workers, until next() returns false, and passes each outcome to
// handle(). Calls of the two callbacks never overlap.
func drive(n int, start func() *worker, next func() (request, bool), handle func(scenarios.Replay, *outcome) error) error {
	if n < 1 {
		return fmt.Errorf("-workers is %d; it must be at least 1", n)
	}
	var mu sync.Mutex
	var failed error
	var wg sync.WaitGroup
	for range n {
		wg.Go(func() {
			w := start()
			defer w.close()
			mu.Lock()
			defer mu.Unlock()
			for failed == nil {
				req, ok := next()
				if !ok {
					return
				}
				mu.Unlock()
				o, err := w.send(req)
				mu.Lock()
				if err == nil {
					err = handle(req.Run, o)
				}
				failed = errors.Join(failed, err)
			}
		})
	}
	wg.Wait()
	return failed
}

// seedRange sends the seeds from lo to hi. SIGINT or SIGTERM closes the channel early, so that an interrupted
// campaign still prints its results.
func seedRange(lo, hi uint64) <-chan uint64 {
	c := make(chan uint64)
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	go func() {
		defer close(c)
		defer signal.Stop(signals)
		for s := lo; ; s++ {
			select {
			case c <- s:
			case <-signals:
				return
			}
			if s == hi {
				return
			}
		}
	}()
	return c
}
