//go:build linux

package bench

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// processes holds the IDs of processes whose use of the machine is added up.
type processes []int

// usage holds totals since the processes started.
type usage struct {
	cpu time.Duration
	// wakeUps counts voluntary context switches, because each wait of a thread ends with a wake-up. preemptions counts the others.
	wakeUps, preemptions float64
}

func (ps processes) threads() (ids []int, err error) {
	for _, pid := range ps {
		entries, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
		if err != nil {
			return nil, err
		}
		for _, e := range entries {
			id, err := strconv.Atoi(e.Name())
			if err != nil {
				return nil, err
			}
			ids = append(ids, id)
		}
	}
	return ids, nil
}

func (ps processes) usage() (u usage, err error) {
	for _, pid := range ps {
		// This is the clock of clock_getcpuclockid(3). The times in /proc have steps of 10 ms, which is too coarse for a raw replica.
		var t unix.Timespec
		if err := unix.ClockGettime(int32(^pid<<3|2), &t); err != nil {
			return u, err
		}
		u.cpu += time.Duration(t.Nano())
	}
	threads, err := ps.threads()
	if err != nil {
		return u, err
	}
	for _, id := range threads {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", id))
		if err != nil {
			return u, err
		}
		err = errors.Join(addField(&u.wakeUps, status, "voluntary_ctxt_switches:"), addField(&u.preemptions, status, "nonvoluntary_ctxt_switches:"))
		if err != nil {
			return u, err
		}
	}
	return u, nil
}

// addField adds the number from the line of text that begins with name.
func addField(sum *float64, text []byte, name string) error {
	_, rest, _ := strings.Cut(string(text), "\n"+name)
	var value float64
	if _, err := fmt.Sscan(rest, &value); err != nil {
		return fmt.Errorf("reading %q: %w", name, err)
	}
	*sum += value
	return nil
}

// systemCalls counts all system calls of the processes while fn runs, with the kernel's tracepoint raw_syscalls:sys_enter.
// That makes each call slower, so fn must not be timed.
func (ps processes) systemCalls(fn func() error) (float64, error) {
	text, err := os.ReadFile("/sys/kernel/tracing/events/raw_syscalls/sys_enter/id")
	if err != nil {
		return 0, err
	}
	event := unix.PerfEventAttr{Type: unix.PERF_TYPE_TRACEPOINT, Bits: unix.PerfBitInherit} // new threads inherit the counter
	if _, err := fmt.Sscan(string(text), &event.Config); err != nil {
		return 0, err
	}
	threads, err := ps.threads()
	if err != nil {
		return 0, err
	}
	var counters []*os.File
	for _, id := range threads {
		fd, err := unix.PerfEventOpen(&event, id, -1, -1, unix.PERF_FLAG_FD_CLOEXEC)
		if err != nil {
			return 0, fmt.Errorf("perf_event_open: %w", err)
		}
		counter := os.NewFile(uintptr(fd), "counter of system calls")
		defer counter.Close()
		counters = append(counters, counter)
	}
	if err := fn(); err != nil {
		return 0, err
	}
	var sum uint64
	for _, counter := range counters {
		var n uint64
		if err := binary.Read(counter, binary.NativeEndian, &n); err != nil {
			return 0, err
		}
		sum += n
	}
	return float64(sum), nil
}

// allocations counts the heap allocations of the nodes with the given metrics while fn runs. A scrape allocates too, so the
// difference between two scrapes in a row is subtracted. Scrapes vary, so the result of a short run can be negative.
func allocations(metricsURLs []string, fn func() error) (float64, error) {
	// The first scrape after a change allocates more than later ones.
	if _, err := scrapeMallocs(metricsURLs); err != nil {
		return 0, err
	}
	first, err := scrapeMallocs(metricsURLs)
	if err != nil {
		return 0, err
	}
	before, err := scrapeMallocs(metricsURLs)
	if err != nil {
		return 0, err
	}
	if err := fn(); err != nil {
		return 0, err
	}
	after, err := scrapeMallocs(metricsURLs)
	return (after - before) - (before - first), err
}

func scrapeMallocs(metricsURLs []string) (sum float64, err error) {
	client := http.Client{Timeout: time.Minute}
	for _, url := range metricsURLs {
		resp, err := client.Get(url)
		if err != nil {
			return 0, err
		}
		text, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err := errors.Join(err, addField(&sum, text, "go_memstats_mallocs_total ")); err != nil {
			return 0, fmt.Errorf("%s: %w", url, err)
		}
	}
	return sum, nil
}
