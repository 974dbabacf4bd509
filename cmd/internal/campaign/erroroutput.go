package campaign

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
)

const (
	// errorOutputBytes limits what is kept of a worker's standard error. It has room for the stacks of 10,000 tasks.
	errorOutputBytes = 32 << 20
	// reportedOutputBytes limits how much of that goes into a report.
	reportedOutputBytes = 64 << 10
)

var (
	waitingTask = regexp.MustCompile(`^goroutine .*\[coroutine`)
	fatalLine   = regexp.MustCompile(`(?m)^(fatal error|panic|SIG[A-Z]+): .{0,160}`)
	number      = regexp.MustCompile(`0x[0-9a-f]+|\d+`)
)

// errorOutput keeps what a worker writes to its standard error during one seed. When a worker crashes or hangs, Go prints
// the reason and the stacks of its goroutines there.
type errorOutput struct {
	mu   sync.Mutex
	kept strings.Builder
}

func (e *errorOutput) Write(p []byte) (int, error) {
	e.mu.Lock()
	defer e.mu.Unlock()

	e.kept.Write(p[:min(len(p), errorOutputBytes-e.kept.Len())])
	return len(p), nil
}

func (e *errorOutput) reset() {
	e.mu.Lock()
	defer e.mu.Unlock()

	e.kept.Reset()
}

// reason returns the line in which Go says why the process ends, without numbers, or "".
func (e *errorOutput) reason() string {
	e.mu.Lock()
	defer e.mu.Unlock()

	return number.ReplaceAllString(fatalLine.FindString(e.kept.String()), "_")
}

// String returns the output for a report. The stacks of the waiting tasks come last, because there are hundreds of them,
// and Go may print the running task's stack anywhere among them.
func (e *errorOutput) String() string {
	e.mu.Lock()
	defer e.mu.Unlock()

	var others, waiting []string
	for block := range strings.SplitSeq(e.kept.String(), "\n\n") {
		if waitingTask.MatchString(block) {
			waiting = append(waiting, block)
		} else {
			others = append(others, block)
		}
	}

	text := strings.Join(append(others, waiting...), "\n\n")
	if len(text) > reportedOutputBytes {
		return fmt.Sprintf("%s\n(the rest is left out)", text[:reportedOutputBytes])
	}
	return text
}
