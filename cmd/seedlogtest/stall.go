package seedlogtest

// The clock of testing/synctest advances only when every goroutine is durably blocked, and waiting for a
// sync.Mutex does not count as that. A client that holds a mutex while it waits for a broker can therefore
// hang the test. This file detects such a hang and reports it.

import (
	"fmt"
	"os"
	"regexp"
	"runtime"
	"strings"
	"sync/atomic"
	"time"
)

const (
	stallCheckInterval = 3 * time.Second
	stackDumpMaxBytes  = 64 << 20
)

// virtualClusters counts the clusters that run in virtual time.
var virtualClusters atomic.Int32

// The timer that checks for hangs starts in init, because one created inside a synctest bubble would run on
// the virtual clock and hang too. Being a timer, it leaves no goroutine running between checks.
func init() { checkForStallLater(stall{}, 0) }

// stall identifies a goroutine that waits for a mutex while all others in its synctest bubble are blocked.
type stall struct{ goroutine, function string }

func checkForStallLater(previous stall, times int) {
	time.AfterFunc(stallCheckInterval, func() {
		var current stall
		if virtualClusters.Load() > 0 {
			current = findStall(allStacks())
		}
		times++
		if current != previous {
			times = 1
		}
		if current != (stall{}) && times == 2 {
			current.report()
		}
		checkForStallLater(current, times)
	})
}

// report panics if the mutex belongs to a client library that is known to hang. For any other mutex it only
// warns, because a goroutine outside the synctest bubble might still release it.
func (s stall) report() {
	problem := fmt.Sprintf("seedlogtest: virtual time cannot advance, because %s waits for a sync.Mutex", s.function)
	switch {
	case strings.Contains(s.function, "/franz-go/"):
		panic(problem + ". With franz-go, run go test -tags synctests.")
	case strings.Contains(s.function, "/sarama."):
		panic(problem + ". Sarama does not work in testing/synctest; use InMemory without it.")
	}
	fmt.Fprintln(os.Stderr, problem)
}

func allStacks() string {
	for size := 1 << 20; ; size *= 4 {
		buf := make([]byte, size)
		if n := runtime.Stack(buf, true); n < size || size >= stackDumpMaxBytes {
			return string(buf[:n])
		}
	}
}

var (
	goroutineHeader = regexp.MustCompile(`^goroutine (\d+) \[([^,\]]+).*synctest bubble (\d+)`)
	// libraryFrame matches a goroutine's stack trace, and captures the innermost function outside package sync.
	// That function is the one that tried to lock the mutex.
	libraryFrame = regexp.MustCompile(`(?m)^(?:(?:internal/)?sync\..*\n\t.*\n)+(.*)\(`)
)

// findStall returns a stall in a dump of all stacks, or the zero value. Its choice among several is
// deterministic.
func findStall(dump string) (first stall) {
	busy := map[string]bool{}
	stalls := map[stall]string{}
	for stack := range strings.SplitSeq(dump, "\n\n") {
		header := goroutineHeader.FindStringSubmatch(stack)
		if header == nil {
			continue
		}
		id := header[1]
		state := header[2]
		bubble := header[3]
		if frame := libraryFrame.FindStringSubmatch(stack); strings.Contains(state, "Mutex.") && frame != nil {
			stalls[stall{id, frame[1]}] = bubble
		} else if !strings.Contains(state, "(durable)") {
			busy[bubble] = true
		}
	}
	for s, bubble := range stalls {
		if !busy[bubble] && (first == stall{} || s.goroutine < first.goroutine) {
			first = s
		}
	}
	return first
}
