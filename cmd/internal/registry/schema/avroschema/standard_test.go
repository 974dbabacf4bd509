package avroschema

import (
	"strings"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

func TestStandardAcceptsWhatOnlyJavaRefuses(t *testing.T) {
	for _, texts := range [][]string{
		{record("R", `{'name':'a','type':'int','aliases':null,'order':null}`)},
		{record("R", defaulted("a", `'float'`, `''`))},
		{`{'type':'array','items':'int','max':99999999999999999999}`},
		{record("A", member("e", enum("E", `['X']`))), record("B", member("e", enum("E", `['X','Y']`))), `['A','B']`},
	} {
		if _, err := parse(schema.Strict, texts...); err == nil {
			t.Errorf("%s is no case for Standard", texts)
		}
		if _, err := parse(schema.Standard, texts...); err != nil {
			t.Errorf("%s: %v", texts, err)
		}
	}

	_, err := parse(schema.Standard, enum("E", `['X']`), record("R", member("e", enum("E", `['Y']`))))
	wantError(t, "a type that contradicts its reference", err, "already defined")
}

func TestReadsFollowsTheSpecification(t *testing.T) {
	a, b := member("a", `'int'`), member("b", `'int'`)
	for _, c := range []struct {
		reader, writer string
		reads          bool
	}{
		{record("R", `{'name':'a','type':'int','aliases':['a']}`), record("R", a), true},
		{`{'type':'record','name':'n.New','aliases':['.Old'],'fields':[]}`, record("Old"), true},
		{record("R", `{'name':'a','type':'int','aliases':['b']}`), record("R", a, b), false},
	} {
		reader, writer := mustParse(t, c.reader), mustParse(t, c.writer)
		if len(reader.Problems(writer)) == 0 || reader.Reads(writer) != c.reads {
			t.Errorf("%s after %s: reads is %t, with the problems %v", c.reader, c.writer, !c.reads, reader.Problems(writer))
		}
	}
}

func TestStoringKeepsDefaultsAndNames(t *testing.T) {
	for text, want := range map[string]string{
		record("R", defaulted("a", `['null','string']`, `'x'`)):                                 `"default":"x"`,
		record("n.R", member("e", `{'type':'enum','name':'E','namespace':'','symbols':['X']}`)): `"namespace":""`,
	} {
		if s := mustParse(t, text); strings.Contains(s.Text(true), want) || !strings.Contains(s.Stored(true), want) {
			t.Errorf("only the second should have %s:\n%s\n%s", want, s.Text(true), s.Stored(true))
		}
	}
}
