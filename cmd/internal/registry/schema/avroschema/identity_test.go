package avroschema

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"seedlog/cmd/internal/registry/schema"
)

type edit struct{ from, to string }

// spellings keep the identity of a sampler's schema.
var spellings = []edit{
	{`,'`, `, /* ' */ '`}, {`'name'`, `'n\u0061me'`}, {`['null'`, `[{'type':'null'}`}, {`'record'`, `'error'`},
	{`'fields'`, `'aliases':[],'doc':'','fields'`}, {`'items'`, `'doc':'dropped','items'`}, {`{'name':'f`, `{'order':'ASCENDING','name':'f`},
	{`'precision':30,'scale':3`, `'scale':3,'precision':30`},
}

// changes make another schema of it.
var changes = []edit{
	{`'int'`, `'long'`}, {`'long'`, `'float'`}, {`'float'`, `'double'`}, {`'string'`, `'bytes'`}, {`'boolean'`, `['null','boolean']`},
	{`'A','B'`, `'B','A'`}, {`'A','B'`, `'A'`}, {`'A','B']`, `'A'],'default':'A'`}, {`'size':5`, `'size':6`},
	{`['null',`, `[`}, {`['null','boolean'`, `['boolean','null'`}, {`'array','items'`, `'map','values'`},
	{`'name':'T`, `'name':'U`}, {`'name':'f`, `'name':'g`}, {`'name':'f9'`, `'name':'h','aliases':['f9']`},
	{`'fields':[{`, `'fields':[{'name':'new','type':'int','default':0},{`}, {`{'name':'f`, `{'logicalType':'date','name':'f`},
	{`'scale':3`, `'scale':0`}, {`'scale':3`, `'scale':3.0`}, {`-millis`, `-micros`}, {`connect.name`, `other`},
}

// edited makes up to two edits at random places.
func edited(t *rapid.T, text string, edits []edit) string {
	for range rapid.IntRange(0, 2).Draw(t, "edits") {
		possible := slices.DeleteFunc(slices.Clone(edits), func(e edit) bool { return !strings.Contains(text, e.from) })
		if len(possible) == 0 {
			break
		}
		e := rapid.SampledFrom(possible).Draw(t, "edit")
		parts := strings.Split(text, e.from)
		i := rapid.IntRange(1, len(parts)-1).Draw(t, "place")
		text = strings.Join(parts[:i], e.from) + e.to + strings.Join(parts[i:], e.from)
	}
	return text
}

func TestEqualTextsOrKeysDecodeEqually(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		random := (&sampler{T: t}).record(3)
		writer, data := mustParse(t, random.text), random.data(nil)
		want, err := writer.ToJSON(data)
		if err != nil {
			t.Fatal(err)
		}
		decodes := func(s *parsed) {
			if got, err := s.ToJSON(data); !bytes.Equal(got, want) {
				t.Fatalf("%s wrote %s, but %s reads %s, %v", random.text, want, s.sources, got, err)
			}
		}
		respelled, name := edited(t, random.text, spellings), "'"+writer.root.name+"'"
		for _, texts := range [][]string{{respelled}, {respelled, name}, {writer.Text(false)}, {writer.Text(true)}} {
			s := mustParse(t, texts...)
			if s.LookupKey() != writer.LookupKey() {
				t.Fatalf("%s does not find %s", random.text, texts)
			}
			decodes(s)
		}
		for range 10 {
			other, err := parse(schema.Lenient, edited(t, respelled, changes))
			if err != nil {
				continue
			}
			s := other.(*parsed)
			if s.LookupKey() == writer.LookupKey() || s.Text(false) == writer.Text(false) || s.Text(true) == writer.Text(true) {
				decodes(s)
			}
		}
	})
}

func TestTheKeyCoversTheReferences(t *testing.T) {
	if mustParse(t, enum("E", `['A','B']`), `'E'`).LookupKey() == mustParse(t, enum("E", `['B','A']`), `'E'`).LookupKey() {
		t.Error("enums with another order have the same key")
	}
}

func TestATextFindsWhatRelease060StoredForIt(t *testing.T) {
	for text, stored := range map[string]string{
		`{'z':1.50,'a':{'y':1e3,'x':'\u003c'},'type':'int'}`: `{'type':'int','a':{'x':'<','y':1e3},'z':1.50}`,
		enum("E", `['A'],'aliases':['Y','X'],'doc':''`):      enum("E", `['A'],'aliases':['X','Y']`),
		record("R", defaulted("f", `'double'`, `1.0`)):       record("R", defaulted("f", `'double'`, `1`)),
		decimalOf(4, 0): `{'type':'bytes','logicalType':'decimal','precision':4}`,
	} {
		if mustParse(t, text).LookupKey() != mustParse(t, stored).LookupKey() {
			t.Errorf("%s does not find %s", text, stored)
		}
	}
}
