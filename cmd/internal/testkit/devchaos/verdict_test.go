package devchaos

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"seedlog/cmd/internal/testkit/audit"
)

// twoOutputs returns the verdict of a service whose second output no expectation covers.
func twoOutputs(strict bool, waived ...string) *verdict {
	v := &verdict{seed: 3, faults: 9, strict: strict, waivers: waived}
	v.outputs = []audit.Output{{Topic: "audit", Records: 166}, {Topic: "invoices", Records: 200, Results: []string{"has all 200 records"}}}
	v.addGaps(audit.Gap{Topic: "audit", Text: `topic "audit"`, Uncompared: true})
	return v
}

func TestStrictFailsExactlyTheSeedsWithALineNotChecked(t *testing.T) {
	for _, c := range []struct {
		waiver, headline string
	}{
		{"other", "failed: 1 gap in the comparison (--strict)"},
		{"audi", "failed: 1 gap in the comparison (--strict)"},
		{"audit", "verified: every output was compared or waived"},
		{"a*", "verified: every output was compared or waived"},
	} {
		v := twoOutputs(true, c.waiver)
		v.addUnjudged("whether the saved reference is stale")
		report := v.forPipe()
		if v.headline() != c.headline || strings.Contains(report, "not checked:") != (v.failure() != nil) {
			t.Errorf("with the waiver %q, the failure is %v, and the report:\n%s", c.waiver, v.failure(), report)
		}
	}
}

func TestAWaiverCoversNeitherAFindingNorAGapWithoutATopic(t *testing.T) {
	v := twoOutputs(true, "*")
	v.addGaps(audit.Gap{Text: "whether the program has finished"})
	if err := v.failure(); !errors.Is(err, errIncomplete) {
		t.Errorf("with a gap, the failure is %v", err)
	}
	v.findings = []audit.Finding{{Kind: audit.MissingRecords}}
	if err := v.failure(); !errors.Is(err, errFindings) {
		t.Errorf("with a finding, the failure is %v", err)
	}
}

func TestAMisspeltWaiverIsFound(t *testing.T) {
	if unused := (waivers{"adit", "app-*"}).unused([]string{"audit", "app-counts-changelog"}); !slices.Equal(unused, []string{"adit"}) {
		t.Errorf("the unused waivers are %q", unused)
	}
	for _, pattern := range []string{"", "a,b", "a["} {
		if (waivers{pattern}).check() == nil {
			t.Errorf("%q is accepted", pattern)
		}
	}
}

func TestAPipedReportKeepsTheLinesThatScriptsRead(t *testing.T) {
	const want = `passed with 1 gap in the comparison; --strict fails such a seed
report: no findings
report: not checked: topic "audit"; compare it with --expect-same, or waive it with --allow-unchecked
  OUTPUT    RECORDS  RESULT
  audit     166      not compared
  invoices  200      has all 200 records
seed 3: passed (faults: 9)
`
	if got := twoOutputs(false).forPipe(); got != want {
		t.Errorf("got:\n%swant:\n%s", got, want)
	}
}

func TestOnlyATerminalGetsAFindingOnSeveralLines(t *testing.T) {
	v := &verdict{seed: 3, findings: []audit.Finding{{Kind: audit.MissingKeys, Problem: `a key is missing. History of "a": fetched`, Remedy: "commit last"}}}
	const piped = `failed: 1 finding
report: missing-keys: a key is missing. History of "a": fetched. Fix: commit last.
seed 3: FAILED: the report has findings
`
	const shown = `
seed 3 failed: 1 finding
missing-keys: a key is missing.
  History of "a": fetched.
  Fix: commit last.

`
	if v.forPipe() != piped || v.forTerminal() != shown {
		t.Errorf("a pipe gets:\n%sand a terminal:\n%s", v.forPipe(), v.forTerminal())
	}
}
