package model

import (
	"strings"
	"testing"

	"seedlog/sim/trace"
)

func TestAFailureOrPanicEndsTheSeedAndShowsItsSteps(t *testing.T) {
	for want, fail := range map[string]func(*T){
		"wrong":         func(t *T) { t.Fatalf("wrong") },
		"panic: broken": func(*T) { panic("broken") },
	} {
		var transcript strings.Builder
		r := Model{Cases: 3, Run: func(t *T) {
			t.Logf("append")
			Range(t, "records", 2, 2)
			fail(t)
		}}.Execute(1, new(trace.Log), &transcript)
		if !strings.HasPrefix(r.Failure, want+"\n") || !strings.HasSuffix(r.Failure, "append, records=2") || (r.Stack == "") != (want == "wrong") {
			t.Errorf("%s: got %+v", want, r)
		}
		if got := transcript.String(); got != "case 1 of 3\nappend, records=2\n" {
			t.Errorf("%s: the transcript is %q", want, got)
		}
	}
}

func TestVerifyFindsNondeterminismAndUnreachedProbes(t *testing.T) {
	runs := 0
	for want, m := range map[string]Model{
		"other steps": {Cases: 1, Run: func(t *T) { runs++; t.Logf("run %d", runs) }},
		`reaches "b"`: {Cases: 1, Run: func(t *T) { t.Reach("a") }, Probes: []string{"a", "b"}},
	} {
		if err := m.Verify(2); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
