package jsonschema

import (
	"encoding/json"
	"strings"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

func FuzzSchemas(f *testing.F) {
	for _, seed := range [][3]string{
		{`{'properties':{'a':{'$ref':'#'},'b':{'$ref':'r#/items'}},'required':['a']}`, `{'items':{'enum':[1,'\u00e9']}}`, `{'a':{},'b':1e2}`},
		{in2020 + `'$id':'x/y','$dynamicAnchor':'a','prefixItems':[{'$dynamicRef':'#a'}],'unevaluatedItems':false}`, `true`, `[[],1]`},
		{`{'oneOf':[{'pattern':'^\\u0041(?=b)'},{'multipleOf':0.5}]}`, in4 + `'not':{'minimum':1,'exclusiveMinimum':true}}`, `'A'`},
		{`{'patternProperties':{'^a':false},'dependencies':{'a':['b']}}`, `{'if':{'const':{}},'else':{'contains':{}}}`, `{'a':null}`},
	} {
		f.Add(asJSON(seed[0]), asJSON(seed[1]), asJSON(seed[2]))
	}
	f.Fuzz(func(t *testing.T, text, other, document string) {
		sources := []schema.Source{{Name: "r", Text: other}, {Text: text}}
		_, strictErr := Parse(sources, schema.Strict)
		if strictErr != nil && strings.Contains(strictErr.Error(), "\n") {
			t.Errorf("the error has several lines: %q", strictErr)
		}
		s, err := Parse(sources, schema.Lenient)
		if err != nil {
			if strictErr == nil {
				t.Errorf("only the lenient parser refuses: %v", err)
			}
			return
		}
		checkTextIsStable(t, s)
		s.(*parsed).LookupKey() // It must survive a broken reference.
		if data, err := s.FromJSON([]byte(document)); err == nil && !json.Valid(data) {
			t.Errorf("FromJSON returned %q", data)
		}
		if writer, err := Parse(sources[:1], schema.Lenient); err == nil {
			if n := max(len(s.Problems(writer)), len(writer.Problems(s)), len(s.(*parsed).Risks(writer))); n > schema.ProblemsMax {
				t.Errorf("got %d problems", n)
			}
		}
	})
}

func checkTextIsStable(t *testing.T, s schema.Schema) {
	for _, normalize := range []bool{false, true} {
		text := s.Text(normalize)
		again, err := Parse([]schema.Source{{Text: text}}, schema.Lenient)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if again.Text(normalize) != text || again.Text(false) != text {
			t.Errorf("%s became %s", text, again.Text(normalize))
		}
	}
}
