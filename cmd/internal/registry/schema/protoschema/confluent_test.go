package protoschema

import (
	"bytes"
	"encoding/json"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

	"seedlog/cmd/internal/registry/schema"
)

// answer is an input with what Confluent Schema Registry 8.1.1 made of it.
type answer struct {
	Sources, Writer []schema.Source
	// Accepted says that the schema is valid or, if there is a writer, that it is compatible.
	Accepted bool
	// WithoutExtensions is empty if it equals Text.
	Text, Normalized, WithoutExtensions string
}

func TestConfluentsAnswers(t *testing.T) {
	table, err := os.ReadFile("testdata/confluent.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(table) {
		var want answer
		if err := json.Unmarshal(line, &want); err != nil {
			t.Fatal(err)
		}
		if diff := cmp.Diff(want, ourAnswer(t, want.Sources, want.Writer)); diff != "" {
			t.Errorf("%v: %s", want.Sources, diff)
		}
	}
}

func ourAnswer(t *testing.T, sources, writer []schema.Source) answer {
	got := answer{Sources: sources, Writer: writer}
	s, err := Parse(sources, schema.Strict)
	if writer != nil {
		w, writerErr := Parse(writer, schema.Lenient)
		if err != nil || writerErr != nil {
			t.Fatal(err, writerErr)
		}
		got.Accepted = len(s.Problems(w)) == 0
	} else if err == nil {
		got.Accepted = true
		got.Text = s.Text(false)
		got.Normalized = s.Text(true)
		if text, _ := s.(*Schema).Format("ignore_extensions"); text != got.Text {
			got.WithoutExtensions = text
		}
	}
	return got
}
