// Package reference compares the outputs of a service under faults with its own outputs without faults. It is pure:
// package audit reads the logs, and passes the records in.
//
//	run without faults ──┐
//	                     ├──> New ──> Reference ──> Compare ──> Difference
//	run without faults ──┘                            ^
//	run with faults ──────────────────────────────────┘
//
// It takes two runs without faults, because one cannot show that a field depends on the time or on chance.
//
// Keys and values are compared, JSON field by field. Headers, timestamps, partitions and the order of records are not,
// because they differ between correct runs.
package reference

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"seedlog/cmd/internal/testkit/audit/expect"
)

// Guarantee says in what sense two runs must have the same outputs.
type Guarantee string

// The guarantees, as they are written in a Spec.
const (
	// AtLeastOnce requires each record of the reference, and allows more copies of it.
	AtLeastOnce Guarantee = "at-least-once"
	// ExactlyOnce requires each record as often as the reference has it.
	ExactlyOnce Guarantee = "exactly-once"
	// LastValue requires the same last value for each key, whatever came before it.
	LastValue Guarantee = "last-value"
)

// Spec says what to compare.
type Spec struct {
	// Outputs holds the output, and then the topics that may take a record in its place, as a dead-letter topic does.
	// Of a topic with an ID, only that ID is compared.
	Outputs   []expect.Topic
	Guarantee Guarantee

	// By names the fields that identify a result of LastValue together with its key.
	By []expect.Selector

	identified bool // the user has said what identifies a result
	ignored    []field
}

// Parse reads OUT[@ID][,OUT[@ID]...][:GUARANTEE][:by=ID[,ID...]], with the IDs of package expect. The ignored fields have the form
// key, value, json=PATH or key-json=PATH, and a * in a PATH stands for any name or index.
func Parse(text string, ignored []string) (s Spec, err error) {
	parts := expect.Split(text, ':')
	if fields, found := strings.CutPrefix(parts[len(parts)-1], "by="); found && len(parts) > 1 {
		parts = parts[:len(parts)-1]
		if err := s.parseBy(fields); err != nil {
			return s, err
		}
	}
	s.Guarantee = AtLeastOnce
	if len(parts) > 1 {
		s.Guarantee = Guarantee(strings.Join(parts[1:], ":"))
	}
	if !slices.Contains([]Guarantee{AtLeastOnce, ExactlyOnce, LastValue}, s.Guarantee) {
		return s, fmt.Errorf("name only output topics: %s, %s or %s may follow the colon, but not %q", AtLeastOnce, ExactlyOnce, LastValue, s.Guarantee)
	}

	if s.identified && s.Guarantee != LastValue {
		return s, errors.New("by= must follow :last-value")
	}

	if s.Outputs, err = expect.ParseOutputs(parts[0]); err != nil {
		return s, err
	}
	if s.Guarantee == LastValue && len(s.Outputs) > 1 {
		return s, errors.New("last-value takes one topic: give each topic its own expectation")
	}

	for _, name := range ignored {
		f, err := parseField(name)
		if err != nil {
			return s, err
		}
		s.ignored = append(s.ignored, f)
	}
	withoutKey, withoutValue := slices.Contains(ignored, "key"), slices.Contains(ignored, "value")
	unidentified := withoutKey && len(s.By) == 0
	switch {
	case withoutKey && withoutValue:
		return s, errors.New("nothing is left to compare without the key and the value")
	case s.Guarantee == LastValue && (unidentified || withoutValue):
		return s, errors.New("last-value needs both the key and the value")
	}
	return s, nil
}

// String returns a text for Parse. It is equal for Specs that compare the same.
func (s Spec) String() string {
	var outputs, by []string
	for _, topic := range s.Outputs {
		outputs = append(outputs, topic.String())
	}
	for _, selector := range s.By {
		by = append(by, string(selector))
	}
	text := strings.Join(outputs, ",") + ":" + string(s.Guarantee)
	if len(by) > 0 {
		text += ":by=" + strings.Join(by, ",")
	}
	return text
}

func (s Spec) ignoredNames() (names []string) {
	for _, f := range s.ignored {
		names = append(names, f.String())
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// Topics returns the names of the outputs.
func (s Spec) Topics() (names []string) {
	for _, topic := range s.Outputs {
		names = append(names, topic.Name)
	}
	return names
}

// field names a key, a value, or a part of either.
type field struct {
	inKey bool
	path  []string
}

func parseField(text string) (f field, err error) {
	source, _, _ := strings.Cut(text, "=")
	f.inKey = source == "key" || source == "key-json"
	switch {
	case text == "key" || text == "value":
		return f, nil
	case source == "json" || source == "key-json":
		f.path, err = expect.Selector(text).Path()
		return f, err
	case source == "header":
		return f, fmt.Errorf("%q need not be ignored, because headers are not compared", text)
	}
	return f, fmt.Errorf("%q is not a field: want key, value, json=PATH or key-json=PATH", text)
}

var pathEscaper = strings.NewReplacer(`\`, `\\`, ".", `\.`)

// String returns the text that parseField reads.
func (f field) String() string {
	var names []string
	for _, name := range f.path {
		names = append(names, pathEscaper.Replace(name))
	}
	switch {
	case f.inKey && len(names) == 0:
		return "key"
	case f.inKey:
		return "key-json=" + strings.Join(names, ".")
	case len(names) == 0:
		return "value"
	}
	return "json=" + strings.Join(names, ".")
}

// TopicsOf returns the outputs of several specs.
func TopicsOf(specs []Spec) (topics []string) {
	for _, s := range specs {
		topics = append(topics, s.Topics()...)
	}
	return topics
}
