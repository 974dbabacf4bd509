package main

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestEachFailureNeedsItsOwnCorrection(t *testing.T) {
	const (
		list      = "# a comment\nTestA | exit code 1 | it lost records\n"
		corrected = "    a_test.go:2: exit code 1\n        and more\n"
	)
	failed := func(test string, output ...string) (events []event) {
		for _, text := range output {
			events = append(events, event{"output", "m/p", test, text})
		}
		return append(events, event{"fail", "m/p", test, ""})
	}

	for name, c := range map[string]struct {
		events []event
		want   string // in the output of a run that fails, or "" if it passes
	}{
		"no difference":           {[]event{{"pass", "m/p", "TestA", ""}}, ""},
		"a listed difference":     {append(failed("TestA", corrected), failed("", "FAIL\n")...), ""},
		"a listed one in a child": {append(failed("TestA/x/y", corrected), failed("TestA")...), ""},
		"other output beside it":  {failed("TestA", "    level=INFO msg=serving\n", corrected), ""},
		"a second difference":     {failed("TestA", corrected, "    a_test.go:2: other\n"), "DIFFERS: TestA: a_test.go:2: other"},
		"another test":            {failed("TestAB", corrected), "DIFFERS: TestAB"},
		"no message":              {failed("TestA"), "DIFFERS: TestA"},
		"a panic after it":        {failed("TestA", corrected, "panic: nil map\n"), "DIFFERS: TestA: panic: nil map"},
		"a test that never ends":  {append(failed("TestA", corrected), event{"run", "m/p", "TestB", ""}), "TestB: it did not end"},
		"no test":                 {[]event{{"skip", "m/p", "TestA", ""}}, "no test has run"},
		"a failed build":          {[]event{{"build-output", "", "", "undefined: x"}, {"build-fail", "", "", ""}}, "undefined: x"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			var events, out strings.Builder
			err := os.WriteFile(filepath.Join(dir, "list"), []byte(list), 0o644)
			for _, e := range c.events {
				err = errors.Join(err, json.NewEncoder(&events).Encode(e))
			}
			if err != nil {
				t.Fatal(err)
			}

			err = run(filepath.Join(dir, "list"), []string{"m/p"}, strings.NewReader(events.String()), &out)
			if (err == nil) != (c.want == "") || !strings.Contains(out.String(), c.want) {
				t.Errorf("got %v, want %q in:\n%s", err, c.want, &out)
			}
		})
	}
}

func TestACorrectionMustNameTheWrongResult(t *testing.T) {
	for _, line := range []string{"TestA | text", "TestA | text | ", "TestA |  | wrong"} {
		path := filepath.Join(t.TempDir(), "list")
		if err := os.WriteFile(path, []byte(line), 0o644); err != nil {
			t.Fatal(err)
		}
		if _, err := readCorrections(path); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}
