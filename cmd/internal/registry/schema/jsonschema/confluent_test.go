package jsonschema

import (
	"bytes"
	"encoding/json"
	"os"
	"slices"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

// recorded is a line of testdata/confluent.jsonl: an input of ours, with the answer of Confluent Schema Registry 8.1.1.
type recorded struct {
	Schema, Writer           string
	Refs, WriterRefs         []string
	Answer, Text, Normalized string
}

func TestAnswersOfConfluent(t *testing.T) {
	table, err := os.ReadFile("testdata/confluent.jsonl")
	if err != nil {
		t.Fatal(err)
	}
	for line := range bytes.Lines(table) {
		var row recorded
		if err := json.Unmarshal(line, &row); err != nil {
			t.Fatal(err)
		}
		switch s, err := parse(schema.Strict, row.Schema, row.Refs...); {
		case (err != nil) != (row.Answer == "invalid"):
			t.Errorf("got the error %v for %s", err, line)
		case row.Writer != "":
			found := s.Problems(mustParse(t, schema.Strict, row.Writer, row.WriterRefs...))
			if (len(found) == 0) != (row.Answer == "compatible") {
				t.Errorf("got the problems %v for %s", found, line)
			}
		case row.Text != "":
			if s.Text(false) != asJSON(row.Text) || s.Text(true) != asJSON(row.Normalized) {
				t.Errorf("got %s and %s for %s", s.Text(false), s.Text(true), line)
			}
			checkTextIsStable(t, s)
		}
	}
}

func TestRisksOfAcceptedChanges(t *testing.T) {
	const a, b = `{'type':'object','required':['k'],'properties':{'k':{'const':1}}}`, `{'type':'object','required':['k'],'properties':{'k':{'const':2}}}`
	for _, c := range [][]string{ // the reader, the writer and the risks
		{`{'type':'number'}`, `{'type':'integer'}`},
		{`{'oneOf':[` + a + `,` + b + `,{'type':'null'}]}`, a},
		{`{'oneOf':[` + a + `,{'type':'object'}]}`, a, "fits two of them"},
		{`{'type':'object','required':['a']}`, `{'type':'object'}`, "/a: the reader requires"},
		{`{'properties':{'a':{'default':1}},'required':['a']}`, `{'properties':{'a':{}}}`, "do not fill in its default"},
		{`{'type':'number','connect.type':'bytes'}`, `{'type':'string','connect.type':'bytes'}`, "the writer allows string"},
		{in4 + `'minimum':1,'exclusiveMinimum':true}`, in4 + `'minimum':1}`, "greater than 1"},
	} {
		reader, writer := mustParse(t, schema.Strict, c[0]).(*parsed), mustParse(t, schema.Strict, c[1])
		wantProblems(t, c[0], reader.Problems(writer))
		wantProblems(t, c[0], reader.Risks(writer), c[2:]...)
	}
}

func TestChangesForWhichConfluentThrows(t *testing.T) {
	for wide, narrow := range map[string]string{
		`{'exclusiveMaximum':2}`:                 `{'exclusiveMaximum':1}`,
		`{'multipleOf':0.01}`:                    `{'multipleOf':0.1}`,
		`{'anyOf':[{'const':null},{'const':1}]}`: `{'const':null}`,
	} {
		a, b := mustParse(t, schema.Strict, wide), mustParse(t, schema.Strict, narrow)
		wantProblems(t, wide, a.Problems(b))
		wantProblems(t, narrow, b.Problems(a), "/: ")
	}
}

func TestLookupKeyIsEqualOnlyWithinAGroup(t *testing.T) {
	var keys []string
	for _, group := range [][][]string{
		{{`{'minimum':1e-05,'title':'\u0061'}`}, {`{ 'minimum':0.00001, 'title':'a' }`, "unused", `{}`}},
		{{`{'title':'a','minimum':0.00001}`}},
		{{`{'$ref':'a'}`, "a", `{'const':1e3}`}, {`{'$ref':'a'}`, "a", `{ 'const':1E+3 }`}},
		{{`{'$ref':'a'}`, "a", `{'const':2}`}},
		{{`{'$ref':'a'}`}},
	} {
		for i, sources := range group {
			key := mustParse(t, schema.Lenient, sources[0], sources[1:]...).(*parsed).LookupKey()
			if i == 0 {
				keys = append(keys, key)
			}
			if got := slices.Index(keys, key); got != len(keys)-1 {
				t.Errorf("%s has the key of group %d, want %d", sources, got, len(keys)-1)
			}
		}
	}
}

func TestOnlyTheDefaultFormatExists(t *testing.T) {
	s := mustParse(t, schema.Strict, `{ }`).(*parsed)
	if text, err := s.Format(""); text != "{}" || err != nil {
		t.Errorf("got %q, %v", text, err)
	}
	_, err := s.Format("resolved")
	wantError(t, "format", err, "does not have the format 'resolved'")
}
