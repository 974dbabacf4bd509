package campaign

import (
	"bytes"
	"cmp"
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

// runLimits end a run sooner than the watchdog does. A field that is zero sets no limit.
type runLimits struct {
	cpu         time.Duration
	memoryBytes int64
}

// drawnLimits apply to drawn mutants, which can make a loop endless. Such a loop may also allocate all of the machine's memory.
var drawnLimits = runLimits{cpu: 20 * time.Second, memoryBytes: 4 << 30}

// watch monitors a worker process, and makes it dump its stacks and exit if it hangs. The returned function
// ends the monitoring, and reports whether the process hung.
func watch(p *os.Process, limits runLimits) (stop func() (hung bool)) {
	done := make(chan struct{})
	hung := make(chan bool, 1)
	go func() {
		defer close(hung)
		start, _ := processUsage(p.Pid)
		last := start
		progressed := time.Now()
		for last-start < cmp.Or(limits.cpu, watchdog) && time.Since(progressed) < watchdog {
			select {
			case <-done:
				return
			case <-time.After(time.Second):
			}
			now, resident := processUsage(p.Pid)
			if limits.memoryBytes > 0 && resident > limits.memoryBytes {
				break
			}
			if now > last {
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

// processUsage returns the user time and the resident memory of a process, or zeros where there is no /proc.
func processUsage(pid int) (cpu time.Duration, residentBytes int64) {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	const utime, rss, tick = 11, 21, 10 * time.Millisecond // indexes among the fields after the name; see proc_pid_stat(5)
	fields := strings.Fields(string(b[bytes.LastIndexByte(b, ')')+1:]))
	if len(fields) <= rss {
		return 0, 0
	}
	ticks, _ := strconv.Atoi(fields[utime])
	pages, _ := strconv.Atoi(fields[rss])
	return time.Duration(ticks) * tick, int64(pages) * int64(os.Getpagesize())
}
