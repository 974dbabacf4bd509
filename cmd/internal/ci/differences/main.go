// Command differences judges a run of an earlier release's tests against newer code, for .ci/last-release. It reads the output of
// `go test -json`, and fails unless a list of corrected results explains each message of each failed test.
//
// It judges messages and not whole tests, because one test checks many commands, and a correction of one must not hide the others.
// The output of t.Log looks like that of t.Error, so the tests must not call it.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

func main() {
	list := flag.String("corrected", "", "the file that lists the corrected results")
	flag.Parse()

	if err := run(*list, flag.Args(), os.Stdin, os.Stdout); err != nil {
		fmt.Fprintln(os.Stderr, "differences:", err)
		os.Exit(1)
	}
}

// run prints the differences. Each of the packages must have run a test.
func run(list string, packages []string, events io.Reader, out io.Writer) error {
	corrections, err := readCorrections(list)
	if err != nil {
		return err
	}
	r, err := readResults(events)
	if err != nil {
		return err
	}
	for _, name := range packages {
		if r.ran[name] == 0 {
			r.failures = append(r.failures, failure{name, "no test has run"})
		}
	}

	unexplained := 0
	for _, f := range r.failures {
		if c := corrections.find(f); c != nil {
			fmt.Fprintf(out, "corrected: %s: %s\n", f.test, c.wrongResult)
			continue
		}
		unexplained++
		fmt.Fprintf(out, "DIFFERS: %s: %.4000s\n", f.test, f.message)
	}
	for _, c := range corrections {
		if !c.used { // no error, because some differences depend on timing
			fmt.Fprintf(out, "not needed in this run: %s | %s\n", c.test, c.text)
		}
	}
	for _, name := range packages {
		fmt.Fprintf(out, "%s: %d tests\n", name, r.ran[name])
	}

	if unexplained > 0 {
		return fmt.Errorf("%d results differ from the release: restore them, or name the release's wrong result in %s", unexplained, list)
	}
	return nil
}

// correction accepts the failures of one test, and of its subtests, whose messages contain a text.
type correction struct {
	test, text, wrongResult string
	used                    bool
}

type corrections []*correction

func readCorrections(path string) (all corrections, err error) {
	list, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}

	for i, line := range strings.Split(string(list), "\n") {
		if strings.TrimSpace(line) == "" || strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Split(line, " | ")
		for j := range fields {
			fields[j] = strings.TrimSpace(fields[j])
		}
		if len(fields) != 3 || slices.Contains(fields, "") {
			return nil, fmt.Errorf("%s:%d: write TEST | TEXT | WRONG RESULT", path, i+1)
		}
		all = append(all, &correction{test: fields[0], text: fields[1], wrongResult: fields[2]})
	}
	return all, nil
}

// find returns the correction that explains a failure and marks it as used, or returns nil.
func (all corrections) find(f failure) *correction {
	for _, c := range all {
		if strings.HasPrefix(f.test+"/", c.test+"/") && strings.Contains(f.message, c.text) {
			c.used = true
			return c
		}
	}
	return nil
}
