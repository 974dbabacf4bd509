package jsonschema

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/testsize"
)

// numbered formats the numbers below n, each with its successor, and joins the results with commas.
func numbered(n int, format string) string {
	parts := make([]string, n)
	for i := range parts {
		parts[i] = fmt.Sprintf(format, i, i+1)
	}
	return strings.Join(parts, ",")
}

func nested(levels int, open, inner, end string) string {
	return strings.Repeat(open, levels) + inner + strings.Repeat(end, levels)
}

func TestSchemaLimits(t *testing.T) {
	name := strings.Repeat("n", schema.NameMaxBytes)
	for _, c := range []struct{ text, want string }{
		{nested(schema.NestingMax-1, `{'not':`, `{}`, `}`), ""},
		{nested(schema.NestingMax, `{'not':`, `{}`, `}`), "nested more than 256"},
		{`{'title':'\'` + strings.Repeat("[", 1000) + `'}`, ""},
		{`{'properties':{'` + name + `':{}}}`, ""},
		{`{'properties':{'n` + name + `':{}}}`, "longer than 1024 bytes"},
		{nested(100, `{'$id':'directories/','not':`, `{}`, `}`), "longer than 1024 bytes"},
		{`{'allOf':[` + strings.Repeat(`{},`, schema.FieldsMax) + `{}]}`, "more than 100000 subschemas"},
		{`{'allOf':[` + strings.Repeat(`true,`, schema.FieldsMax) + `true]}`, "more than 100000 subschemas"},
		{`{'enum':[` + strings.Repeat(`0,`, valuesMax) + `0]}`, "more than 300000 values"},
		{`{'allOf':[` + numbered(schema.TypesMax+1, `{'$id':'#a%[1]d'}`) + `]}`, "more than 10000 identifiers"},
		{`{'maximum':1.7976931348623157e308,'multipleOf':4.9E-324}`, ""},
		{`{'multipleOf':1e-401}`, "exponent"},
		{`{'const':` + strings.Repeat("9", 401) + `}`, "more than 400 characters"},
	} {
		_, err := parse(schema.Strict, c.text)
		wantError(t, c.text, err, c.want)
	}
}

func TestDataLimits(t *testing.T) {
	s := mustParse(t, schema.Strict, `{'multipleOf':3}`)
	for document, want := range map[string]string{
		`3e400`:                   "",
		`3e99999999999999999999`:  "exponent",
		nested(200, `[`, ``, `]`): "nested more than",
		`[` + strings.Repeat(`0,`, 250_000) + `0]`: "more than 250000 values",
		strings.Repeat(" ", schema.DataMaxBytes+1): "larger than 8 MiB",
	} {
		wantError(t, document, fromJSON(s, document), want)
	}
}

func TestLargePatternIsNotCompiled(t *testing.T) {
	s := mustParse(t, schema.Strict, `{'pattern':'`+strings.Repeat("a{1000}", 580)+`'}`)
	wantError(t, "pattern", fromJSON(s, `'a'`), "the patterns are too large")
}

func TestRepeatedClassTakesLittleMemory(t *testing.T) {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	p := new(patterns).compile(`^[\pL\pN]{900}$`)
	runtime.ReadMemStats(&after)
	if bytes := after.TotalAlloc - before.TotalAlloc; p.regexp == nil || bytes > 1<<20 {
		t.Errorf("compiling took %d bytes, with the failure %q", bytes, p.failure)
	}
}

// doubling applies its last definition 2^60 times.
func doubling(keyword, last string) string {
	level := `'d%[1]d':{'` + keyword + `':[{'$ref':'#/definitions/d%[2]d'},{'$ref':'#/definitions/d%[2]d'}]}`
	return `{'$ref':'#/definitions/d0','definitions':{` + numbered(60, level) + `,'d60':` + last + `}}`
}

func TestReferencesThatMultiply(t *testing.T) {
	t.Parallel()
	for _, keyword := range []string{"allOf", "anyOf"} {
		narrow := mustParse(t, schema.Strict, doubling(keyword, `{'maxLength':1}`))
		wide := mustParse(t, schema.Strict, doubling(keyword, `{'maxLength':2}`))
		wantProblems(t, keyword, wide.Problems(narrow))
	}
	s := mustParse(t, schema.Strict, doubling("allOf", `{'pattern':'^a{1000}|b'}`))
	wantError(t, "allOf", fromJSON(s, `'`+strings.Repeat("b", 100)+`'`), "too much work")
}

func TestChoicesThatMultiply(t *testing.T) {
	t.Parallel()
	choices := numbered(40, `{'anyOf':[{'required':['a%[1]d']},{'required':['b%[1]d']}]}`)
	writer := mustParse(t, schema.Strict, `{'allOf':[`+choices+`,{'anyOf':[{'maxLength':1},{'maxLength':2}]}]}`)
	wantProblems(t, "choices", byMeaning(mustParse(t, schema.Strict, `{'maxLength':3}`), writer), "too much work")
}

func TestLongChainOfReferences(t *testing.T) {
	testsize.FullOnly(t)
	t.Parallel()
	chain := func(last string) schema.Schema {
		level := `'d%d':{'minLength':1,'allOf':[{'$ref':'#/definitions/d%d'}]}`
		return mustParse(t, schema.Lenient, `{'$ref':'#/definitions/d0','definitions':{`+numbered(2500, level)+`,'d2500':`+last+`}}`)
	}
	s := chain(`{'maxLength':1}`)
	wantError(t, "chain", fromJSON(s, `'a'`), "too much work")
	wantProblems(t, "chain", s.Problems(chain(`{}`)), "too much work")
}

func TestWideSchemas(t *testing.T) {
	t.Parallel()
	wide := func(typeName string) schema.Schema {
		return mustParse(t, schema.Lenient, `{'properties':{`+numbered(5000, `'p%[1]d':{'type':'`+typeName+`'}`)+`}}`)
	}
	integers, numbers := wide("integer"), wide("number")
	wantProblems(t, "wider types", numbers.Problems(integers))
	if n := len(integers.Problems(numbers)); n != schema.ProblemsMax {
		t.Errorf("got %d problems, want %d", n, schema.ProblemsMax)
	}
}
