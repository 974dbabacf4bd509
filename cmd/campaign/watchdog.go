package main

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// watchdog is the limit after which a simulation counts as hung: it has either used this much CPU time for one
// seed, or used no CPU time for this long. A plain limit on wall time would report false hangs on a busy
// machine.
const watchdog = 120 * time.Second

// watch monitors a worker process, and makes it dump its stacks and exit if it hangs. The returned function
// ends the monitoring, and reports whether the process hung.
func watch(p *os.Process) (stop func() (hung bool)) {
	done := make(chan struct{})
	hung := make(chan bool, 1)
	go func() {
		defer close(hung)
		start := processCPU(p.Pid)
		last := start
		progressed := time.Now()
		for last-start < watchdog && time.Since(progressed) < watchdog {
			select {
			case <-done:
				return
			case <-time.After(time.Second):
			}
			if now := processCPU(p.Pid); now > last {
				last = now
				progressed = time.Now()
			}
		}
		hung <- p.Signal(syscall.SIGQUIT) == nil
	}()
	return func() bool {
		close(done)
		return <-hung
	}
}

// processCPU returns the user time of a process, or 0 where there is no /proc.
func processCPU(pid int) time.Duration {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	const utime, tick = 11, 10 * time.Millisecond // utime's index among the fields after the name; see proc_pid_stat(5)
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
	if len(fields) <= utime {
		return 0
	}
	ticks, _ := strconv.Atoi(fields[utime])
	return time.Duration(ticks) * tick
}
