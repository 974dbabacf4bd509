package jsonschema

import (
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

func TestFromJSON(t *testing.T) {
	for _, c := range []struct{ text, valid, invalid, want string }{
		{`{'type':'integer'}`, `1.0`, `1.5`, "/: the type is number, but must be integer"},
		{`{'type':['string','null']}`, `null`, `false`, "must be null or string"},
		{`{'enum':[{'a':[1],'b':2}]}`, `{'b':2,'a':[1.0]}`, `{'a':[true],'b':2}`, "enum or const"},
		{`{'maximum':9007199254740992}`, `9007199254740992`, `9007199254740993`, "at most 9007199254740992"},
		{`{'minimum':0,'exclusiveMinimum':0}`, `0.1`, `0`, "greater than 0"},
		{in4 + `'maximum':1,'exclusiveMaximum':true,'const':5}`, `0`, `1`, "less than 1"},
		{`{'multipleOf':0.01}`, `19.99`, `19.999`, "a multiple of 0.01"},
		{`{'maxLength':1,'format':'date'}`, `'😀'`, `'ab'`, "maxLength is 1, but the value has 2"},
		{`{'pattern':'\\u00e9$'}`, `'café'`, `'cafe'`, "does not match"},
		{`{'properties':{'a':{'pattern':'(?!x)'}}}`, `{}`, `{'a':''}`, "pattern '(?!x)', which Seedlog cannot run"},
		{`{'items':[{}],'additionalItems':false}`, `[1]`, `[1,2]`, "/1: the schema allows no value"},
		{in2020 + `'prefixItems':[{}],'items':{'type':'null'}}`, `[1,null]`, `[1,2]`, "/1: the type"},
		{`{'uniqueItems':true}`, `[[[1],2],[[1,2]]]`, `[1,1.0]`, "/1: the item repeats"},
		{`{'contains':{'const':1},'maxContains':1}`, `[1,1]`, `[2]`, "no item fits"},
		{in2019 + `'contains':{'const':1},'maxContains':1}`, `[1,2]`, `[1,1]`, "maxContains is 1"},
		{`{'items':{'properties':{'a/b':{'required':['c']}}}}`, `[{}]`, `[{'a/b':{}}]`, "/0/a~1b: the required property 'c'"},
		{`{'patternProperties':{'^x':{}},'additionalProperties':false}`, `{'x1':1}`, `{'y':1}`, "no property 'y'"},
		{`{'dependencies':{'a':['b']}}`, `{'b':1}`, `{'a':1}`, "'b' is missing, which 'a' requires"},
		{`{'oneOf':[{'type':'integer'},{'minimum':2}]}`, `1`, `2`, "fits 2 alternatives"},
		{`{'$ref':'#/definitions/a','maximum':1,'definitions':{'a':{'minimum':0}}}`, `2`, `-1`, "at least 0"},
		{in2019 + `'$ref':'#/$defs/a','maximum':1,'$defs':{'a':{'minimum':0}}}`, `1`, `2`, "at most 1"},
		{in2019 + `'allOf':[{'properties':{'a':{}}}],'unevaluatedProperties':false}`, `{'a':1}`, `{'b':1}`, "/b: "},
		{`{'items':{'$ref':'#'},'maxItems':1}`, `[[[]]]`, `[[[],[]]]`, "/0: maxItems"},
		{`{'items':{'$ref':'#/items'}}`, `[]`, `[1]`, "leads back to itself"},
		{`{}`, `1`, `1 2`, "invalid character"},
		{`{}`, `1`, "'\xff'", "not UTF-8"},
	} {
		s := mustParse(t, schema.Strict, c.text)
		wantError(t, c.text, fromJSON(s, c.valid), "")
		wantError(t, c.text, fromJSON(s, c.invalid), c.want)
	}
}

func TestDynamicReferences(t *testing.T) {
	for _, c := range []struct{ start, ref string }{
		{in2019 + `'$recursiveAnchor':true,`, `{'$recursiveRef':'#'}`},
		{in2020 + `'$dynamicAnchor':'list',`, `{'$dynamicRef':'#list'}`},
	} {
		list, short := c.start+`'maxItems':2,'items':`+c.ref+`}`, c.start+`'$ref':'list','maxItems':1}`
		const document = `[[[],[]]]`
		wantError(t, list, fromJSON(mustParse(t, schema.Strict, `{'$ref':'list'}`, "list", list), document), "")
		wantError(t, short, fromJSON(mustParse(t, schema.Strict, short, "list", list), document), "/0: maxItems is 1")
		wantError(t, short, fromJSON(mustParse(t, schema.Strict, `{'$ref':'short'}`, "list", list, "short", short), document), "several targets")
	}
}

func TestCompacting(t *testing.T) {
	const data, want = "{ \"b\": 1.50,\n \"a\": \"< >\" }", `{"b":1.50,"a":"< >"}`
	if got, err := mustParse(t, schema.Strict, `true`).FromJSON([]byte(data)); string(got) != want {
		t.Errorf("FromJSON = %s, %v", got, err)
	}
	nothing := mustParse(t, schema.Strict, `false`)
	if got, err := nothing.ToJSON([]byte(data)); string(got) != want {
		t.Errorf("ToJSON = %s, %v", got, err)
	}
	for data, want := range map[string]string{"\"\xff\"": "not UTF-8", "{": "unexpected end", "": "unexpected end"} {
		_, err := nothing.ToJSON([]byte(data))
		wantError(t, data, err, want)
	}
}
