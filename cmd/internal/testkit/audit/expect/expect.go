// Package expect defines what a pipeline must do with its input, and compares records accordingly. It reads no
// logs: package audit passes the records in.
//
// An expectation has one text form, which flags, Go options and the fixture protocol share:
//
//	IN[@ID]:OUT[@ID][,OUT[@ID]...][:ordered]
//	ID = key | value | header=NAME | json=PATH | key-json=PATH
//
// Dots separate the fields and array indexes of a PATH. In a NAME or a PATH, a backslash escapes the next character.
package expect

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// Expectation says that each record of the topic Input has a record with the same ID in an output topic.
type Expectation struct {
	Input, Output string
	// InputID selects the ID of an input record, by default its key. An output without a Selector uses it too.
	InputID, OutputID Selector
	// OtherOutputs may have a record in place of Output, as a dead-letter topic does.
	OtherOutputs []Topic
	// ExactlyOnce means that the outputs together must not have an ID more often than Input.
	ExactlyOnce bool
	// Ordered means that the input records of each key must reach Output in their order.
	Ordered bool

	syntaxError error
}

// Topic is a topic with the Selector of its records' IDs.
type Topic struct {
	Name string
	ID   Selector
}

// Parse reads the text form. After an error, the result's Check method returns that error too.
func Parse(text string, exactlyOnce bool) (Expectation, error) {
	e := Expectation{ExactlyOnce: exactlyOnce}
	e.syntaxError = e.parse(text)
	return e, e.Check()
}

func (e *Expectation) parse(text string) error {
	parts := Split(text, ':')
	if len(parts) < 2 {
		return fmt.Errorf("%q names no output: want two topics as IN:OUT", text)
	}
	if len(Split(parts[0], ',')) > 1 {
		return fmt.Errorf("%q names several inputs: give each its own expectation", parts[0])
	}
	for _, option := range parts[2:] {
		if option != "ordered" {
			return fmt.Errorf(`only "ordered" may follow IN:OUT, not %q: separate several outputs with commas`, option)
		}
		e.Ordered = true
	}
	topics, err := parseTopics(append([]string{parts[0]}, Split(parts[1], ',')...))
	if err != nil {
		return err
	}
	e.Input = topics[0].Name
	e.InputID = topics[0].ID
	e.Output = topics[1].Name
	e.OutputID = topics[1].ID
	e.OtherOutputs = topics[2:]
	return nil
}

func parseTopics(parts []string) (topics []Topic, err error) {
	for _, part := range parts {
		name, id, hasID := strings.Cut(part, "@")
		if hasID && id == "" {
			return nil, fmt.Errorf("%q has no ID after the @: want %s", part, selectorForms)
		}
		topics = append(topics, Topic{name, Selector(id)})
	}
	return topics, nil
}

// ParseOutputs reads and checks OUT[@ID][,OUT[@ID]...].
func ParseOutputs(text string) ([]Topic, error) {
	topics, err := parseTopics(Split(text, ','))
	if err != nil {
		return nil, err
	}
	return topics, checkTopics(topics)
}

// CheckName returns an error unless a topic may have the name.
func CheckName(name string) error {
	if !topicName().MatchString(name) {
		return fmt.Errorf("%q is not a valid topic name", name)
	}
	return nil
}

func checkTopics(topics []Topic) error {
	for i, topic := range topics {
		if err := CheckName(topic.Name); err != nil {
			return err
		}
		if slices.ContainsFunc(topics[:i], func(t Topic) bool { return t.Name == topic.Name }) {
			return fmt.Errorf("the output %q is named twice", topic.Name)
		}
		if _, err := cmp.Or(topic.ID, Key).compile(); err != nil {
			return err
		}
	}
	return nil
}

// Split divides text at each separator that no backslash escapes. The parts keep their backslashes.
func Split(text string, separator byte) (parts []string) {
	start := 0
	for i := 0; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case separator:
			parts = append(parts, text[start:i])
			start = i + 1
		}
	}
	return append(parts, text[start:])
}

// topicName is compiled on first use, because its long repetition would slow down the start of every command.
var topicName = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`^[a-zA-Z0-9._-]{1,249}$`) })

// Check returns an error unless the expectation is valid.
func (e Expectation) Check() error {
	if e.syntaxError != nil {
		return e.syntaxError
	}
	topics := e.Topics()
	if CheckName(e.Input) == nil && slices.Contains(e.Outputs(), e.Input) {
		return fmt.Errorf("an expectation needs two topics, and both are %q", e.Input)
	}
	if err := checkTopics(topics); err != nil {
		return err
	}
	if id := topics[0].ID; e.Ordered && (id == Key || strings.HasPrefix(string(id), "key-json=")) {
		return errors.New(`"ordered" needs an ID that differs between the records of one key: add @value, @header=NAME or @json=PATH to the input`)
	}
	return nil
}

// Topics returns the input and then the outputs, each with the Selector that applies to it.
func (e Expectation) Topics() []Topic {
	topics := append([]Topic{{e.Input, e.InputID}, {e.Output, e.OutputID}}, e.OtherOutputs...)
	for i := range topics {
		topics[i].ID = cmp.Or(topics[i].ID, e.InputID, Key)
	}
	return topics
}

// Outputs returns the names of all output topics.
func (e Expectation) Outputs() (names []string) {
	for _, topic := range e.Topics()[1:] {
		names = append(names, topic.Name)
	}
	return names
}

// String returns the text form, which does not include ExactlyOnce.
func (e Expectation) String() string {
	text := Topic{e.Input, e.InputID}.String() + ":" + Topic{e.Output, e.OutputID}.String()
	for _, topic := range e.OtherOutputs {
		text += "," + topic.String()
	}
	if e.Ordered {
		text += ":ordered"
	}
	return text
}

func (t Topic) String() string {
	if t.ID == "" {
		return t.Name
	}
	return t.Name + "@" + string(t.ID)
}
