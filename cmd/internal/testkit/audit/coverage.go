package audit

// A report without findings says nothing about the records that no expectation has compared. This file accounts for each
// topic that the program has written: it was compared, its records were followed to a compared topic, or it is a gap.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"seedlog/clock/live"
	"seedlog/clock/task"
	"seedlog/cmd/internal/testkit/audit/reference"
)

// Gap is a part of the program's work in which a loss would cause no finding.
type Gap struct {
	// Topic is empty if the gap does not belong to one topic.
	Topic string
	// Text completes the words "not checked:".
	Text string
	// Uncompared is set if no expectation covers the topic.
	Uncompared bool
}

func (g Gap) String() string { return g.Text }

// Output is a topic that the program has written, or that an expectation requires it to write.
type Output struct {
	Topic string
	// Records counts the committed records.
	Records int64
	// Results has a phrase for each expectation that covers the topic. It is empty if the topic was not compared.
	Results []string
}

// Coverage says how much of the program's work the expectations and references have compared.
type Coverage struct {
	// Outputs is sorted by topic.
	Outputs []Output
	Gaps    []Gap
}

// Coverage reads the logs after the program has ended. Set feedsItself if the program has no separate input, so that it writes
// the inputs of its expectations too. The caller must not pause or kill a node during the call.
func (a *Audit) Coverage(feedsItself bool) Coverage {
	a.mu.Lock()
	c := &coverage{report: a.newReport(), results: map[string][]string{}}
	c.written = a.topicsWritten(func(w writers) bool { return w.program })
	a.mu.Unlock()

	// An output that the program writes only without faults is as uncompared as any other.
	for _, name := range c.written {
		c.results[name] = nil
	}
	for _, ref := range c.references {
		for _, name := range ref.Written {
			c.results[name] = nil
		}
	}
	for _, name := range a.answeredStages(c.finalOutputs()) {
		c.results[name] = []string{"read back by the program; a compared output follows each record"}
	}

	var outputs []Output
	live.Main(live.New(live.Options{}), func(t *task.T) {
		for _, e := range c.expectations {
			c.addExpectation(t, e, feedsItself)
		}
		for _, ref := range c.references {
			c.addReference(t, ref)
		}
		for _, name := range slices.Sorted(maps.Keys(c.results)) {
			outputs = append(outputs, Output{name, c.topicEvidence(t, name, nil, false).records, c.results[name]})
		}
	})
	for _, o := range outputs {
		if len(o.Results) == 0 {
			c.gaps = append(c.gaps, c.uncompared(o))
		}
	}
	return Coverage{outputs, c.gaps}
}

// coverage holds the state of one call of Audit.Coverage.
type coverage struct {
	*report
	written []string // the topics to which the program has sent records in this run
	results map[string][]string
	gaps    []Gap
}

// finalOutputs returns the outputs whose comparison begins at the real input, and so shows a loss at any stage in between.
func (c *coverage) finalOutputs() (topics []string) {
	for _, e := range c.expectations {
		if !slices.Contains(c.written, e.Input) {
			topics = append(topics, e.Outputs()...)
		}
	}
	for _, ref := range c.references {
		topics = append(topics, ref.Topics()...)
	}
	slices.Sort(topics)
	return slices.Compact(topics)
}

func (c *coverage) addExpectation(t *task.T, e Expectation, feedsItself bool) {
	v := c.checkExpectation(t, e)
	if len(c.findings) == 0 {
		v.noteBlindSpots()
	}
	c.addResult(e.Outputs(), v.verified())

	if feedsItself && slices.Contains(c.written, e.Input) {
		c.results[e.Input] = append(c.results[e.Input], fmt.Sprintf("the input of %q", e.Output))
	}
}

func (c *coverage) addReference(t *task.T, ref *reference.Reference) {
	s := c.checkReference(t, ref)
	if blind := ref.BlindSpot(); blind != "" && len(c.findings) == 0 {
		c.notChecked("%s", blind)
	}
	c.addResult(ref.Topics(), s.Verified())
}

// addResult takes the findings and the unchecked lines of one expectation out of the report. The text `verified` is the
// result if there are no findings.
func (c *coverage) addResult(outputs []string, verified string) {
	var kinds []string
	for _, f := range c.findings {
		kinds = append(kinds, string(f.Kind))
	}
	first := outputs[0]
	c.results[first] = append(c.results[first], cmp.Or(strings.Join(slices.Compact(kinds), ", "), verified, "has no record to compare"))
	for _, name := range outputs[1:] {
		c.results[name] = append(c.results[name], fmt.Sprintf("compared together with %q", first))
	}

	for _, text := range c.unchecked {
		if gap := (Gap{Topic: first, Text: text}); !slices.Contains(c.gaps, gap) {
			c.gaps = append(c.gaps, gap)
		}
	}
	c.findings = nil
	c.unchecked = nil
}

func (c *coverage) uncompared(o Output) Gap {
	writtenWithoutFaults := slices.ContainsFunc(c.references, func(ref *reference.Reference) bool { return slices.Contains(ref.Written, o.Topic) })
	when := ""
	if !slices.Contains(c.written, o.Topic) {
		when = " only without faults"
	} else if len(c.references) > 0 && !writtenWithoutFaults {
		when = fmt.Sprintf(" only under faults (a dead-letter topic follows its output, as in %s,%s)", c.references[0].Outputs[0].Name, o.Topic)
	}
	return Gap{Topic: o.Topic, Uncompared: true, Text: fmt.Sprintf("topic %q, which the program writes%s", o.Topic, when)}
}
