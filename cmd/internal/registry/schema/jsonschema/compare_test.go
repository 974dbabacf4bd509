package jsonschema

import (
	"strings"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

// wantProblems expects one problem for each text, which it must contain.
func wantProblems(t *testing.T, subject string, got []schema.Problem, want ...string) {
	t.Helper()
	ok := len(got) == len(want)
	for i := 0; ok && i < len(got); i++ {
		ok = strings.Contains(asJSON(got[i].String()), asJSON(want[i]))
	}
	if !ok {
		t.Errorf("%.600s:\n got %q\nwant %q", subject, got, want)
	}
}

// byMeaning is the comparison behind Risks, which also stands in where Confluent has no verdict.
func byMeaning(reader, writer schema.Schema) []schema.Problem {
	return reader.(*parsed).compareMeaning(writer.(*parsed), false)
}

func checkPair(t *testing.T, reader, writer string, want ...string) {
	t.Helper()
	got := byMeaning(mustParse(t, schema.Lenient, reader), mustParse(t, schema.Lenient, writer))
	wantProblems(t, "reader "+reader+", writer "+writer, got, want...)
}

// widening has a wide schema that reads the data of a narrow one. The reverse has one problem.
type widening struct{ narrow, wide, reverse string }

func checkWidenings(t *testing.T, cases []widening) {
	t.Helper()
	for _, c := range cases {
		checkPair(t, c.wide, c.narrow)
		checkPair(t, c.narrow, c.wide, c.reverse)
	}
}

func TestScalars(t *testing.T) {
	checkWidenings(t, []widening{
		{`false`, `true`, "/: the reader allows no value"},
		{`{'not':{}}`, `{'type':'string'}`, "/: the reader allows no value"},
		{`{'type':'integer'}`, `{'type':'number'}`, "/: the writer allows number, but the reader only integer"},
		{`{'type':'string'}`, `{'type':['string','null']}`, "the writer allows null or string"},
		{`{'type':'string'}`, `{}`, "the writer allows any type"},
		{`{'enum':['a']}`, `{'enum':['b','a']}`, "the writer allows 'b', but the reader refuses it"},
		{`{'const':1.0}`, `{'enum':[1,2]}`, "the writer allows 2"},
		{`{'enum':['a']}`, `{'type':'string','pattern':'a'}`, "only the values of its enum"},
		{`{'minLength':2}`, `{'minLength':1}`, "minLength is 2, but the writer allows 1"},
		{`{'maxLength':2}`, `{}`, "maxLength is 2"},
		{`{'pattern':'(?=a)'}`, `{}`, "the writer has none"},
		{`{'minimum':2}`, `{'minimum':1.5}`, "must be at least 2"},
		{`{'exclusiveMaximum':2}`, `{'maximum':2}`, "must be less than 2"},
		{in4 + `'minimum':2,'exclusiveMinimum':true}`, `{'minimum':2}`, "must be greater than 2"},
		{`{'multipleOf':0.3}`, `{'multipleOf':0.1}`, "multiples of 0.3"},
		{`{'type':'integer'}`, `{'multipleOf':0.5}`, "the writer allows any type"},
	})
}

func TestArrays(t *testing.T) {
	checkWidenings(t, []widening{
		{`{'items':{'type':'integer'}}`, `{'items':{'type':'number'}}`, "/*: the writer allows number"},
		{`{'minItems':1}`, `{}`, "minItems is 1"},
		{`{'maxItems':1}`, `{'maxItems':2}`, "maxItems is 1"},
		{`{'uniqueItems':true}`, `{'uniqueItems':false}`, "uniqueItems"},
		{`{'items':[{},{'type':'null'}]}`, `{'items':[{}]}`, "/1: the reader constrains this position"},
		{`{'items':[{}],'additionalItems':false}`, `{'items':[{},{'type':'null'}],'additionalItems':false}`, "/1: the writer allows an item"},
		{`{'items':[{}],'additionalItems':{'type':'string'}}`, in2020 + `'prefixItems':[{},{'type':'string'}]}`, "/*: the writer allows any type"},
		{`{'contains':{'type':'integer'}}`, `{'contains':{'type':'number'}}`, undecided},
	})
}

func TestObjects(t *testing.T) {
	const (
		closed = `'additionalProperties':false}`
		texts  = `'additionalProperties':{'type':'string'}}`
		a      = `{'properties':{'a':{'type':'string'}},`
	)
	checkWidenings(t, []widening{
		{a + `'title':''}`, `{}`, "/a: only the reader has this property, and the writer"},
		{`{` + closed, a + closed, "/a: only the writer has this property"},
		{a + closed, a + `'title':''}`, "content model is closed, but"},
		{a + closed, `{` + texts, "content model is closed, but"},
		{`{` + texts, `{'additionalProperties':{'type':['string','null']}}`, "/*: under the reader"},
		{`{` + texts, `{'properties':{'a':{}},` + texts, "/a: under the reader"},
		{`{'properties':{'a':{'type':'string','maxLength':1}},` + texts, `{` + texts, "/a: the writer allows the property through"},
		{a + closed, `{'patternProperties':{'^a':{'type':'string'}},` + closed, "content model is closed, but"},
		{`{'patternProperties':{'(?=a)':{'maximum':1}}}`, `{'patternProperties':{'(?=a)':{'maximum':2}}}`, "/*: in patternProperties"},
		{`{'patternProperties':{'^a':{'maximum':1}}}`, `{}`, "/*: only the reader has patternProperties '^a'"},
		{`{'patternProperties':{'^a':{}},` + closed, `{'patternProperties':{'^a':{},'^b':{'type':'null'}},` + closed, undecided},
		{in2020 + `'unevaluatedProperties':false}`, a + closed, "/a: only the writer has this property"},
		{`{'required':['a','b']}`, `{'required':['b']}`, "/a: the reader requires the property"},
		{`{'minProperties':1}`, `{}`, "minProperties is 1"},
		{`{'maxProperties':1}`, `{'maxProperties':2}`, "maxProperties is 1"},
		{`{'propertyNames':{'maxLength':1}}`, `{'propertyNames':{'maxLength':2}}`, "in propertyNames"},
		{`{'dependencies':{'a':['b','c']}}`, in2019 + `'dependentRequired':{'a':['b']}}`, "/c: the reader requires the property beside 'a'"},
		{`{'dependencies':{'a':{'required':['b']}}}`, `{'dependencies':{'a':{}}}`, "/b: in the dependency of 'a'"},
		{`{'properties':{'a':{'items':{'required':['z/p']}}}}`, `{'properties':{'a':{'items':{}}}}`, "/a/*/z~1p: "},
	})
	checkPair(t, a+`'required':['a'],`+closed, `{`+closed, "/a: the reader requires the property")
	checkPair(t, `{'properties':{'a':{'description':'anything'}}}`, `{}`)
}

func TestCombinations(t *testing.T) {
	const text, null = `{'type':'string'}`, `{'type':'null'}`
	checkWidenings(t, []widening{
		{text, `{'oneOf':[` + null + `,` + text + `]}`, "the writer allows null"},
		{`{'type':['null','string']}`, `{'anyOf':[` + null + `,` + text + `,{'type':'array'}]}`, "the writer allows array"},
		{`{'oneOf':[` + null + `,{'type':'integer'}]}`, `{'oneOf':[{'type':'number'},` + null + `]}`, "the writer allows number"},
		{`{'oneOf':[{'const':1},{'const':2}]}`, `{'enum':[1,2,3]}`, "the writer allows 3"},
		{`{'allOf':[{'minimum':1},{'maximum':2}]}`, `{'allOf':[{'maximum':2}]}`, "at least 1"},
		{`{'allOf':[{'required':['a']},{'required':['b']}],'minimum':1}`, `{'required':['a','b']}`, "at least 1"},
		{`{'not':{'type':'number'}}`, `{'not':{'type':'integer'}}`, undecided},
		{text, `{'not':` + null + `}`, "the writer allows any type"},
		{`{'if':{'minimum':1},'then':{'maximum':2}}`, `{'if':{'minimum':1},'then':{'maximum':3}}`, "in 'then'"},
	})
	const one, two = `{'type':'object','required':['a']}`, `{'type':'object','required':['b']}`
	checkPair(t, `{'anyOf':[`+two+`,`+one+`]}`, `{'anyOf':[`+one+`,`+two+`]}`)
	checkPair(t, `{'anyOf':[`+one+`,`+two+`]}`, `{'type':'object'}`, "/: no alternative", "/a: in the closest alternative")
}

func TestRecursion(t *testing.T) {
	list := func(name, typeName string) string {
		ref := `{'$ref':'#/definitions/` + name + `'}`
		return `{'allOf':[` + ref + `],'definitions':{'` + name + `':{'properties':{'next':` + ref + `,'value':{'type':'` + typeName + `'}}}}}`
	}
	checkWidenings(t, []widening{{list("a", "integer"), list("b", "number"), "/value: the writer allows number"}})

	// While /a is compared, "inner" seems compatible, because "outer" is assumed to be. /b must not rely on that.
	const definitions = `'definitions':{'inner':{'items':{'$ref':'#/definitions/outer'}},'outer':{'items':{'$ref':'#/definitions/inner'},'maxProperties':`
	checkPair(t,
		`{'properties':{'a':{'anyOf':[{'items':{'$ref':'#/definitions/outer'}},{'items':{'maxProperties':5}}]},`+
			`'b':{'$ref':'#/definitions/inner'}},`+definitions+`1}}}`,
		`{'properties':{'a':{'items':{'$ref':'#/definitions/outer'},'minItems':1},'b':{'$ref':'#/definitions/inner'}},`+definitions+`2}}}`,
		"/b/*: the reader")
}

func TestRulesOfConfluentThatAllowInvalidData(t *testing.T) {
	checkPair(t, `{'properties':{'a':{'default':1}},'required':['a']}`, `{'additionalProperties':false}`)
	checkPair(t, `{'oneOf':[{'required':['a']},{'required':['b']}]}`, `{'type':'object','required':['a']}`)
	checkPair(t, `{'type':'string','format':'date'}`, `{'type':'string'}`)
}

func TestUndecided(t *testing.T) {
	for keyword, pair := range map[string][2]string{
		"pattern 'a|b'":         {`'pattern':'a|b'`, `'pattern':'a'`},
		"'if'":                  {`'if':{'minimum':2},'then':false`, `'if':{'minimum':1},'then':false`},
		"patternProperties 'a'": {`'patternProperties':{'a':{'maximum':1}}`, `'patternProperties':{'b':{}},'additionalProperties':false`},
		"unevaluatedProperties": {`'allOf':[{}],'unevaluatedProperties':false`, `'allOf':[{}]`},
		"unevaluatedItems":      {`'allOf':[{}],'unevaluatedItems':false`, `'allOf':[{}]`},
	} {
		reader := in2020 + `'properties':{'p':{` + pair[0] + `},'q':{}}}`
		got := byMeaning(mustParse(t, schema.Lenient, reader), mustParse(t, schema.Lenient, in2020+`'properties':{'p':{`+pair[1]+`}}}`))
		wantProblems(t, reader, got, "/p: "+undecided+" for the reader's "+keyword)
		checkPair(t, reader, in2020+`'properties':{'p':{'title':'a','connect.index':1,`+pair[0]+`},'q':false}}`)
	}
}

func TestChangeInReference(t *testing.T) {
	const text = `{'properties':{'a':{'$ref':'a.json'}}}`
	integers := mustParse(t, schema.Strict, text, "a.json", `{'type':'integer'}`)
	numbers := mustParse(t, schema.Strict, text, "a.json", `{'type':'number'}`)
	wantProblems(t, "wider", numbers.Problems(integers))
	wantProblems(t, "narrower", integers.Problems(numbers), "/a: the writer allows number")
}

func TestInvalidWriter(t *testing.T) {
	reader := mustParse(t, schema.Strict, `{'properties':{'a':{'type':'string'}}}`)
	for writer, want := range map[string][]string{
		`{'properties':{'a':{'type':'string','required':true}}}`: nil,
		`{'properties':{'a':{'$ref':'gone'}}}`:                   {"/a: " + undecided + " for the writer's $ref 'gone'"},
		`{'maximum':1e999}`:                                      {"/: " + undecided},
	} {
		wantProblems(t, writer, reader.Problems(mustParse(t, schema.Lenient, writer)), want...)
	}
}
