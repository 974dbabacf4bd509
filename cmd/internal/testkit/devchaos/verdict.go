package devchaos

// A seed's report has four parts, in the order of their weight:
//
//	findings  mistakes of the program, which always fail the seed
//	gaps      work that was not compared, which fails the seed under --strict
//	outputs   a table of the topics that the program has written
//	notes     other limits of the run, which never fail it
//
// Both the exit code and the text come from one verdict, so that they cannot disagree.

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"text/tabwriter"

	"seedlog/cmd/internal/testkit/audit"
	"seedlog/cmd/internal/testkit/audit/expect"
)

var (
	errFindings   = errors.New("the report has findings")
	errIncomplete = errors.New(`the comparison is incomplete, as the lines with "not checked" say (--strict)`)
)

// verdict is the outcome of one seed.
type verdict struct {
	seed, faults int
	strict       bool
	waivers      waivers

	// programErr and checkErr say why the program and the command of --check have failed.
	programErr, checkErr error
	checkPassed          bool
	// suspicion says what could explain a failed check.
	suspicion string
	findings  []audit.Finding
	gaps      []audit.Gap
	outputs   []audit.Output
	notes     []string
}

// addGaps adds the gaps that the user has not waived. An uncompared topic needs no line if it has one already.
func (v *verdict) addGaps(gaps ...audit.Gap) {
	for _, gap := range gaps {
		named := gap.Uncompared && slices.ContainsFunc(v.gaps, func(other audit.Gap) bool { return other.Topic == gap.Topic })
		if !named && !v.waivers.cover(gap.Topic) {
			v.gaps = append(v.gaps, gap)
		}
	}
}

// addUnjudged adds notes for the lines that complete the words "not judged:".
func (v *verdict) addUnjudged(lines ...string) {
	for _, line := range lines {
		v.notes = append(v.notes, "not judged: "+line)
	}
}

// failure returns why the seed has failed, or nil. A gap fails it only under --strict, because a correct service can leave
// the same gap: a filter behind a topic of its own looks like a lost retry, and a running total like a lost window.
func (v *verdict) failure() error {
	var findings error
	if len(v.findings) > 0 {
		findings = errFindings
	}
	if err := errors.Join(v.programErr, findings, v.checkErr); err != nil {
		return err
	}
	if v.strict && len(v.gaps) > 0 {
		return errIncomplete
	}
	return nil
}

// headline states the verdict in a few words. Only a seed without gaps is "verified".
func (v *verdict) headline() string {
	gaps := countOf(len(v.gaps), "gap") + " in the comparison"
	switch {
	case v.programErr != nil || v.checkErr != nil:
		return "failed: " + oneLine(errors.Join(v.programErr, v.checkErr))
	case len(v.findings) > 0:
		return "failed: " + countOf(len(v.findings), "finding")
	case v.failure() != nil:
		return "failed: " + gaps + " (--strict)"
	case len(v.gaps) > 0:
		return "passed with " + gaps + "; --strict fails such a seed"
	}

	var shown []string
	if v.checkPassed {
		shown = append(shown, "the check passed")
	}
	if slices.ContainsFunc(v.outputs, func(o audit.Output) bool { return v.waivers.cover(o.Topic) }) {
		shown = append(shown, "every output was compared or waived")
	} else if len(v.outputs) > 0 {
		shown = append(shown, "every output was compared")
	}
	return "verified: " + strings.Join(shown, ", and ")
}

// forTerminal returns the report for a person. It has the history and the remedy of a finding on lines of their own.
func (v *verdict) forTerminal() string {
	var text strings.Builder
	fmt.Fprintf(&text, "\nseed %d %s\n", v.seed, v.headline())
	breaks := strings.NewReplacer(". History of ", ".\n  History of ", ". Fix: ", ".\n  Fix: ")
	for _, finding := range v.findings {
		fmt.Fprintln(&text, breaks.Replace(finding.String()))
	}
	v.writeDetails(&text, "not checked: ")
	return text.String() + "\n"
}

// forPipe returns the report that scripts may read. They rely on a finding having one line, on the prefix "report:", and on
// the seed's output ending with the line "seed N:".
func (v *verdict) forPipe() string {
	var text strings.Builder
	fmt.Fprintln(&text, v.headline())
	_ = printFindings(&text, v.findings, nil) // the verdict knows that findings are a failure
	v.writeDetails(&text, "report: not checked: ")
	if err := v.failure(); err != nil {
		fmt.Fprintf(&text, "seed %d: FAILED: %s\n", v.seed, oneLine(err))
	} else {
		fmt.Fprintf(&text, "seed %d: passed (faults: %d)\n", v.seed, v.faults)
	}
	return text.String()
}

// writeDetails writes all that follows the findings.
func (v *verdict) writeDetails(text *strings.Builder, gapPrefix string) {
	if v.suspicion != "" {
		fmt.Fprintf(text, "check: %s\n", v.suspicion)
	}
	for _, gap := range v.gaps {
		remedy := ""
		if gap.Uncompared {
			remedy = "; compare it with --expect-same, or waive it with --allow-unchecked"
		}
		fmt.Fprintln(text, gapPrefix+gap.Text+remedy)
	}
	v.writeOutputs(text)
	for _, note := range v.notes {
		fmt.Fprintf(text, "note: %s\n", note)
	}
}

func (v *verdict) writeOutputs(text *strings.Builder) {
	if len(v.outputs) == 0 {
		return
	}
	table := tabwriter.NewWriter(text, 0, 8, 2, ' ', 0)
	fmt.Fprintln(table, "  OUTPUT\tRECORDS\tRESULT")
	for _, o := range v.outputs {
		result := strings.Join(o.Results, "; ")
		if result == "" {
			result = "not compared"
		}
		if v.waivers.cover(o.Topic) {
			result += " (waived)"
		}
		fmt.Fprintf(table, "  %s\t%d\t%s\n", o.Topic, o.Records, result)
	}
	_ = table.Flush() // a strings.Builder does not fail
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

func countOf(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// waivers holds the values of --allow-unchecked: topic names in which * stands for any text.
type waivers []string

func (w waivers) check() error {
	for _, pattern := range w {
		if expect.CheckName(strings.ReplaceAll(pattern, "*", "x")) != nil {
			return fmt.Errorf("%q is not a valid topic name; repeat the flag for each topic", pattern)
		}
	}
	return nil
}

// cover reports whether the gaps of a topic are waived. A gap without a topic cannot be waived.
func (w waivers) cover(topic string) bool {
	return topic != "" && slices.ContainsFunc(w, func(pattern string) bool {
		matches, _ := path.Match(pattern, topic) // check has refused malformed patterns
		return matches
	})
}

// unused returns the waivers that match none of the topics.
func (w waivers) unused(topics []string) []string {
	return slices.DeleteFunc(slices.Clone(w), func(pattern string) bool { return slices.ContainsFunc(topics, waivers{pattern}.cover) })
}
