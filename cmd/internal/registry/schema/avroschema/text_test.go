package avroschema

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

// answer is a line of testdata/confluent.jsonl: a schema of ours, and what Confluent's registry 8.1.1 made of it.
// The texts have single quotes in place of double ones.
type answer struct {
	Sources    []string
	Text       string // empty if it refuses the schema
	Normalized string // empty if it refuses the schema with "normalize"
	Resolved   string // given if there are references
	Writer     []string
	Reads      bool // whether the schema is backward compatible with Writer
	Same       bool // whether the schema is equivalent to Writer
}

func TestConfluentGivesTheSameAnswers(t *testing.T) {
	table, err := os.ReadFile("testdata/confluent.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(table) {
		var want answer
		if err := json.Unmarshal(line, &want); err != nil {
			t.Fatal(err)
		}
		want.check(t)
	}
}

func (a answer) check(t *testing.T) {
	expect := func(what string, got, want any) {
		if got != want {
			t.Errorf("%s: %s: got %v, want %v", a.Sources, what, got, want)
		}
	}
	accepted, err := parse(schema.Strict, a.Sources...)
	expect("accepted", err == nil, a.Text != "")
	if err != nil {
		return
	}
	s := accepted.(*parsed)
	expect("text", s.Text(false), q(a.Text))
	expect("normalizable", s.CheckNormalizable() == nil, a.Normalized != "")
	if a.Normalized != "" {
		expect("normalized", s.Text(true), q(a.Normalized))
	}
	if a.Resolved != "" {
		resolved, _ := s.Format("resolved")
		expect("resolved", resolved, q(a.Resolved))
		expect("key of the resolved text", mustParse(t, a.Resolved).LookupKey(), s.LookupKey())
	}
	if a.Writer != nil {
		writer := mustParse(t, a.Writer...)
		expect("reads", len(s.Problems(writer)) == 0, a.Reads)
		expect("same", s.LookupKey() == writer.LookupKey(), a.Same)
	}
}

func TestATextThatWouldChangeItsMeaningIsKept(t *testing.T) {
	for _, texts := range [][]string{
		{fixed("F", 1), fixed("a.F", 2), record("a.R", member("x", `'.F'`), member("y", `'F'`), member("z", `'.F'`))},
		{array(fixed("F", 1)), record("R", member("x", `'F'`), member("y", fixed("F", 2)))},
	} {
		s := mustParse(t, texts...)
		if got, want := s.Text(false), q(texts[len(texts)-1]); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		_, err := s.Format("resolved")
		wantError(t, texts, err, "cannot be written as one text")
	}
}

func TestAnUnknownFormatIsRefused(t *testing.T) {
	_, err := mustParse(t, `'int'`).Format("serialized")
	wantError(t, "Format", err, `not "serialized"`)
}
