package jsonschema

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

// The starts of schemas that name their draft. The tests write JSON with single quotes.
const (
	in4    = `{'$schema':'http://json-schema.org/draft-04/schema#',`
	in6    = `{'$schema':'http://json-schema.org/draft-06/schema#',`
	in2019 = `{'$schema':'https://json-schema.org/draft/2019-09/schema',`
	in2020 = `{'$schema':'https://json-schema.org/draft/2020-12/schema',`
)

func asJSON(text string) string { return strings.ReplaceAll(text, "'", `"`) }

// parse takes the references as pairs of a name and a text.
func parse(rigor schema.Rigor, text string, references ...string) (schema.Schema, error) {
	var sources []schema.Source
	for i := 0; i < len(references); i += 2 {
		sources = append(sources, schema.Source{Name: references[i], Text: asJSON(references[i+1])})
	}
	return Parse(append(sources, schema.Source{Text: asJSON(text)}), rigor)
}

type failer interface {
	Helper()
	Fatalf(format string, args ...any)
}

func mustParse(t failer, rigor schema.Rigor, text string, references ...string) schema.Schema {
	t.Helper()
	s, err := parse(rigor, text, references...)
	if err != nil {
		t.Fatalf("%.300s: %v", text, err)
	}
	return s
}

// wantError expects no error if want is empty.
func wantError(t *testing.T, subject string, err error, want string) {
	t.Helper()
	switch {
	case err == nil && want == "":
	case err == nil || want == "" || !strings.Contains(err.Error(), asJSON(want)):
		t.Errorf("%.300s: got the error %v, want %q", subject, err, want)
	case len(err.Error()) > 500 || strings.Contains(err.Error(), "\n"):
		t.Errorf("%.300s: the error is not one short line: %v", subject, err)
	}
}

func fromJSON(s schema.Schema, document string) error {
	_, err := s.FromJSON([]byte(asJSON(document)))
	return err
}

func TestOnlyStrictRefuses(t *testing.T) {
	for text, want := range map[string]string{
		`true`:                                   "",
		`{'connect.index':1,'x':{'type':5}}`:     "",
		`{'$schema':'https://example.com/own'}`:  "",
		`{'pattern':'^(?!a)(?<=b)\\1a++'}`:       "",
		`{'patternProperties':{'(?=a)':{}}}`:     "",
		`{'enum':[[1],[2],{'a':1},{'a':2}]}`:     "",
		`{'default':{'$ref':'#/nowhere'}}`:       "",
		`{'properties':{'$ref':{},'type':true}}`: "",

		in4 + `'minimum':1,'exclusiveMinimum':true}`: "",
		in6 + `'if':5}`:                      "",
		in4 + `'exclusiveMinimum':1}`:        "at #/exclusiveMinimum: ",
		in4 + `'items':true}`:                "at #/items: ",
		in2019 + `'$defs':{'a':{'type':1}}}`: "at #/$defs/a/type: ",
		in2020 + `'items':[{}]}`:             "at #/items: ",
		in2020 + `'$anchor':'1 a'}`:          "at #/$anchor: ",

		`{'if':5}`:                  "at #/if: ",
		`{'type':'text'}`:           "at #/type: ",
		`{'exclusiveMinimum':true}`: "at #/exclusiveMinimum: ",
		`{'properties':{'a\n':{'required':true}}}`: "at #/properties/a /required: ",
		`{'items':[{'minLength':1.0}]}`:            "at #/items/0/minLength: ",
		`{'anyOf':{}}`:                             "at #/anyOf: ",
		`{'required':['a',1]}`:                     "at #/required: ",
		`{'$ref':'#/x','x':{'type':5}}`:            "at #/x/type: ",
		`{'pattern':'(a'}`:                         "the pattern '(a' is not a regular expression",
		`{'not':{'$ref':'#/definitions/a'}}`:       "at #/not: the $ref '#/definitions/a' is neither",
		`{'$ref':'#a'}`:                            "the $ref '#a' is neither",
		`{'$ref':'#/title','title':'a'}`:           "the $ref '#/title' is neither",
		`{'$ref':'a.json'}`:                        "the $ref 'a.json' is neither",
		`{'maximum':1e999999999}`:                  "exponent",
	} {
		_, err := parse(schema.Strict, text)
		wantError(t, text, err, want)
		mustParse(t, schema.Lenient, text)
	}
}

func TestNoSchema(t *testing.T) {
	for text, want := range map[string]string{
		``: "not JSON", `{`: "not JSON", `truex`: "not JSON", "{'\xff':1}": "not UTF-8",
		`null`: "not a JSON object",
	} {
		_, err := parse(schema.Lenient, text)
		wantError(t, text, err, want)
	}
}

func TestText(t *testing.T) {
	s := mustParse(t, schema.Strict, `{ 'title': '\u00e9\/<\n\\u', 'enum': [ 2.50, {'b': 1, 'a': 1e3} ] }`)
	for normalize, want := range map[bool]string{
		false: `{'title':'é/<\n\\u','enum':[2.50,{'b':1,'a':1E+3}]}`,
		true:  `{'enum':[2.50,{'a':1E+3,'b':1}],'title':'é/<\n\\u'}`,
	} {
		if got := s.Text(normalize); got != asJSON(want) {
			t.Errorf("Text(%t) = %s, want %s", normalize, got, want)
		}
	}
}

// In each case, the schema leads to one that allows only strings.
func TestReferences(t *testing.T) {
	const text = `{'type':'string'}`
	for _, sources := range [][]string{
		{`{'$ref':'#/definitions/a~1b%20c','definitions':{'a/b c':` + text + `}}`},
		{`{'$ref':'#/x/1','x':[{},` + text + `]}`},
		{`{'$ref':'#a','definitions':{'b':{'$id':'#a','type':'string'}}}`},
		{in4 + `'$ref':'#a','definitions':{'b':{'id':'#a','type':'string'}}}`},
		{in2019 + `'$ref':'#a','$defs':{'b':{'$anchor':'a','type':'string'}}}`},
		{in2020 + `'$id':'https://x.test/a','$ref':'b','$defs':{'b':{'$id':'b','$ref':'#/$defs/c','$defs':{'c':` + text + `}}}}`},
		{`{'$ref':'a.json'}`, "a.json", text},
		{`{'allOf':[{'$id':'b','allOf':[{'$ref':'#/x'}]}],'x':` + text + `}`},
		{`{'$ref':'./a.json'}`, "a.json", text},
		{`{'$ref':'my type'}`, "my type", text},
		{`{'$ref':'a.json#/definitions/b'}`, "a.json", `{'definitions':{'b':` + text + `}}`},
		{`{'$ref':'https://x.test/a'}`, "https://x.test/a", text},
		{`{'$id':'https://x.test/d/m','allOf':[{'$ref':'a'}]}`, "a", text},
		{`{'$id':'https://x.test/d/m','allOf':[{'$ref':'../a'}]}`, "https://x.test/a", text},
		{`{'$id':'https://x.test/d/m','allOf':[{'$ref':'https://x.test/d/a'}]}`, "a", text},
		{`{'$id':'urn:x:m','allOf':[{'$ref':'a'}]}`, "a", text},
		{`{'$ref':'d/a'}`, "d/b", text, "d/a", `{'$ref':'b'}`},
		{`{'$ref':'a'}`, "a", `{'type':'string','required':true,'items':{'$ref':'nowhere'}}`},
	} {
		s := mustParse(t, schema.Lenient, sources[0], sources[1:]...)
		wantError(t, sources[0], fromJSON(s, `'a'`), "")
		wantError(t, sources[0], fromJSON(s, `1`), "must be string")
	}
}

func TestNothingIsFetched(t *testing.T) {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		requests.Add(1)
		fmt.Fprint(w, "{}")
	}))
	defer server.Close()
	file := filepath.Join(t.TempDir(), "a.json")
	if err := os.WriteFile(file, []byte("{}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{
		`{'$ref':'` + server.URL + `/a.json'}`,
		`{'$id':'` + server.URL + `/m.json','allOf':[{'$ref':'a.json'}]}`,
		`{'$schema':'` + server.URL + `/meta','$ref':'file://` + file + `'}`,
		in2020 + `'$dynamicRef':'` + server.URL + `/a.json'}`,
		`{'$ref':'` + file + `'}`,
	} {
		_, err := parse(schema.Strict, text)
		wantError(t, text, err, "is neither in the schema nor among its references")
		s := mustParse(t, schema.Lenient, text)
		wantError(t, text, fromJSON(s, `1`), "does not resolve")
		wantProblems(t, text, s.Problems(mustParse(t, schema.Strict, `{}`)), "/: "+undecided)
	}
	if n := requests.Load(); n != 0 {
		t.Errorf("the server got %d requests", n)
	}
}
