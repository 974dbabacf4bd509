package jsonschema

import (
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

func TestStandardAcceptsWhatOnlyJavaCannotRead(t *testing.T) {
	for _, text := range []string{
		`{'pattern':'^(?P<major>\\d+)$'}`,
		`{'pattern':'^(?<area_code>\\d+)$'}`,
		`{'pattern':'^[^[\\]]+$'}`,
		`{'pattern':'^\\p{Extended_Pictographic}[^]{$'}`,
		`{'patternProperties':{'(?P<a>x)':{}}}`,
		in2019 + `'items':[{'type':'string'}],'additionalItems':false}`,
		`{'maxLength':9007199254740991}`,
		`{'minItems':1.0}`,
		`{'$ref':'#/$defs/Page<a b>','$defs':{'Page<a b>':{}}}`,
	} {
		if _, err := parse(schema.Strict, text); err == nil {
			t.Errorf("%s is no case for Standard", text)
		}
		mustParse(t, schema.Standard, text)
	}
}

func TestStandardRefusesAnInvalidSchema(t *testing.T) {
	for text, want := range map[string]string{
		`[]`:                                  "not a JSON object",
		`{'type':'text'}`:                     "at #/type: ",
		`{'pattern':'(a'}`:                    "at #/pattern: ",
		`{'patternProperties':{'[a':{}}}`:     "at #/patternProperties: ",
		`{'properties':{'a':{'required':1}}}`: "at #/properties/a/required: ",
		`{'properties':{'a':'string'}}`:       "at #/properties: ",
		`{'minLength':-1}`:                    "at #/minLength: ",
		`{'multipleOf':0}`:                    "at #/multipleOf: ",
		`{'exclusiveMinimum':true}`:           "at #/exclusiveMinimum: ",
		in4 + `'exclusiveMinimum':1}`:         "at #/exclusiveMinimum: ",
		in2020 + `'items':[{}]}`:              "at #/items: ",
		`{'not':{'$ref':'#/nowhere'}}`:        "at #/not: the $ref",
	} {
		_, err := parse(schema.Standard, text)
		wantError(t, text, err, want)
	}
}

func TestReadsProvesChangesThatConfluentRefuses(t *testing.T) {
	const (
		state = `{'type':'string','enum':['new','paid']}`
		cat   = `{'type':'object','properties':{'k':{'const':'cat','default':'cat'}}}`
		dog   = `{'type':'object','properties':{'k':{'const':'dog','default':'dog'}}}`
	)
	for _, c := range []struct {
		writer, reader string
		reads          bool
		risks          []string
	}{
		{`{'type':'string','const':'new'}`, state, true, nil},
		{state, `{'anyOf':[` + state + `,{'type':'null'}]}`, true, nil},
		{`{'type':'integer','exclusiveMinimum':0}`, `{'type':'integer','minimum':0}`, true, nil},
		{`{'anyOf':[` + cat + `,` + dog + `]}`, `{'oneOf':[` + cat + `,` + dog + `]}`, true, []string{"fits two of them"}},
		{`{'anyOf':[{'type':'integer'},{'type':'number'}]}`, `{'oneOf':[{'type':'integer'},{'type':'number'}]}`, false, nil},
		{state, `{'type':'string','const':'new'}`, false, nil},
	} {
		reader, writer := mustParse(t, schema.Strict, c.reader), mustParse(t, schema.Strict, c.writer)
		if len(reader.Problems(writer)) == 0 || reader.Reads(writer) != c.reads {
			t.Errorf("%s after %s: reads is %t, with the problems %v", c.reader, c.writer, !c.reads, reader.Problems(writer))
		}
		wantProblems(t, c.reader, reader.Risks(writer), c.risks...)
	}
}
