package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// failure is one message of a failed test. If a package fails as a whole, test is the package's name.
type failure struct{ test, message string }

// event is a line of `go test -json`.
type event struct{ Action, Package, Test, Output string }

type testID struct{ pkg, name string }

// results collects the events of several packages.
type results struct {
	ran      map[string]int // the number of tests of each package that have passed or failed
	failures []failure

	running        map[testID][]string // the output of each test and package that has not ended
	hasFailedChild map[testID]bool
}

func readResults(events io.Reader) (*results, error) {
	r := &results{ran: map[string]int{}, running: map[testID][]string{}, hasFailedChild: map[testID]bool{}}
	for decoder := json.NewDecoder(events); decoder.More(); {
		var e event
		if err := decoder.Decode(&e); err != nil {
			return nil, fmt.Errorf("reading the results: %w", err)
		}
		r.add(e)
	}

	// A panic or a timeout ends the process, and the other tests with it.
	byName := func(a, b testID) int { return strings.Compare(a.name, b.name) }
	for _, id := range slices.SortedFunc(maps.Keys(r.running), byName) {
		r.failures = append(r.failures, failure{cmp.Or(id.name, id.pkg), "it did not end:\n" + strings.Join(r.running[id], "")})
	}
	return r, nil
}

func (r *results) add(e event) {
	id := testID{e.Package, e.Test}
	switch e.Action {
	case "output", "build-output":
		r.running[id] = append(r.running[id], e.Output)
	case "run":
		r.running[id] = nil
	case "build-fail":
		r.failures = append(r.failures, failure{"build", strings.Join(r.running[id], "")})
		delete(r.running, id)
	case "fail":
		r.fail(id)
		fallthrough
	case "pass":
		if id.name != "" {
			r.ran[id.pkg]++
		}
		fallthrough
	case "skip":
		delete(r.running, id)
	}
}

func (r *results) fail(id testID) {
	output := strings.Join(r.running[id], "")
	messages := testMessage.FindAllString(output, -1)

	// A panic keeps later tests from starting, so it needs its own explanation.
	if _, stack, panicked := strings.Cut(output, "\npanic: "); panicked {
		messages = append(messages, "panic: "+stack)
	}
	if len(messages) == 0 && !r.hasFailedChild[id] {
		messages = []string{output}
	}
	for _, message := range messages {
		r.failures = append(r.failures, failure{cmp.Or(id.name, id.pkg), strings.TrimSpace(message)})
	}

	// A subtest's name may have slashes of its own, so any prefix can be its parent. The package has the empty name.
	r.hasFailedChild[testID{id.pkg, ""}] = true
	for i, c := range id.name {
		if c == '/' {
			r.hasFailedChild[testID{id.pkg, id.name[:i]}] = true
		}
	}
}

// testMessage matches what t.Error prints: a place, and a text whose further lines are indented more deeply.
var testMessage = regexp.MustCompile(`(?m)^ {4}\w+\.go:\d+: .*(?:\n {8}.*)*`)
