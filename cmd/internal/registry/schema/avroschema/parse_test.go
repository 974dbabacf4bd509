package avroschema

import (
	"fmt"
	"strings"
	"testing"

	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/testsize"
)

// q lets a test write JSON with single quotes.
func q(text string) string { return strings.ReplaceAll(text, "'", `"`) }

func parse(rigor schema.Rigor, texts ...string) (schema.Schema, error) {
	var sources []schema.Source
	for i, text := range texts {
		sources = append(sources, schema.Source{Name: fmt.Sprint("source", i), Text: q(text)})
	}
	return Parse(sources, rigor)
}

func mustParse(t interface{ Fatalf(string, ...any) }, texts ...string) *parsed {
	s, err := parse(schema.Lenient, texts...)
	if err != nil {
		t.Fatalf("%.300s: %v", texts, err)
	}
	return s.(*parsed)
}

func record(name string, fields ...string) string {
	return fmt.Sprintf(`{'type':'record','name':'%s','fields':[%s]}`, name, strings.Join(fields, ","))
}

func member(name, typ string) string { return fmt.Sprintf(`{'name':'%s','type':%s}`, name, typ) }

func defaulted(name, typ, value string) string { return member(name, typ+`,'default':`+value) }

func enum(name, symbols string) string {
	return fmt.Sprintf(`{'type':'enum','name':'%s','symbols':%s}`, name, symbols)
}

func fixed(name string, size int) string {
	return fmt.Sprintf(`{'type':'fixed','name':'%s','size':%d}`, name, size)
}

func array(items string) string  { return `{'type':'array','items':` + items + `}` }
func mapOf(values string) string { return `{'type':'map','values':` + values + `}` }

func logicalOf(kind, name string) string {
	return fmt.Sprintf(`{'type':'%s','logicalType':'%s'}`, kind, name)
}

func decimalOf(precision, scale int) string {
	return fmt.Sprintf(`{'type':'bytes','logicalType':'decimal','precision':%d,'scale':%d}`, precision, scale)
}

func connectDecimalOf(scale int) string {
	return fmt.Sprintf(`{'type':'bytes','logicalType':'decimal','precision':4,'scale':%d,'connect.name':'%s'}`, scale, connectDecimal)
}

func repeat(n int, item func(i int) string) string {
	items := make([]string, n)
	for i := range items {
		items[i] = item(i)
	}
	return strings.Join(items, ",")
}

const (
	fixedDecimal = `{'type':'fixed','name':'Amount','size':3,'logicalType':'decimal','precision':6,'scale':2}`
	fixedUUID    = `{'type':'fixed','name':'ID','size':16,'logicalType':'uuid'}`
	duration     = `{'type':'fixed','name':'Span','size':12,'logicalType':'duration'}`
)

var linkedList = record("List", member("value", `'long'`), member("next", `['null','List']`))

func wantError(t *testing.T, input any, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%.200s: got the error %.300v, want %q", input, err, want)
	}
}

func TestUnusableSchemas(t *testing.T) {
	for text, want := range map[string]string{
		``:                                "not JSON",
		"/*\n*/ {'type': 'int'\n 'x': 1}": "line 3, column 2",
		`'int' 'int'`:                     "not JSON",
		`'int' /*/`:                       "not JSON",
		"'\xff'":                          "not UTF-8",
		`5`:                               "a type must be",
		`'integer'`:                       `"integer" is not defined`,
		`{'type':['int']}`:                `needs a "type"`,
		`{'type':'array'}`:                `needs "items"`,
		`['int','int']`:                   "int twice",
		`['null',['int']]`:                "cannot contain a union",
		`{'type':'record'}`:               `needs a "name"`,
		record("int"):                     "primitive",
		record("R", `1`):                  "each field",
		fixed("F", -1):                    `needs a "size"`,
		enum("E", `[1]`):                  `needs "symbols"`,
		enum("E", `['A','A']`):            `"A" twice`,
		`{'type':'error','name':'R'}`:     `needs "fields"`,
		record("R", member("a", `'int'`), member("a", `'int'`)): `"a" twice`,
		record("R", member("a", array(record("R")))):            "/a/*: the type R is defined twice",
	} {
		for _, rigor := range []schema.Rigor{schema.Lenient, schema.Strict} {
			_, err := parse(rigor, text)
			wantError(t, text, err, want)
		}
	}
}

func TestOnlyStrictRefuses(t *testing.T) {
	for text, want := range map[string]string{
		`'int' // why`:                                   "a comment",
		enum("E", `['A'],'default':'B'`):                 "not one of its symbols",
		enum("E", `['A'],'aliases':'B'`):                 "array of strings",
		record("R", member("a", `'int','order':['up']`)): "ascending",
		record("R", defaulted("a", `'float'`, `'x'`)):    "not a number",
	} {
		_, err := parse(schema.Strict, text)
		wantError(t, text, err, want)
		if _, err := parse(schema.Strict, text, `'int'`); err != nil {
			t.Errorf("%s as a reference: %v", text, err)
		}
	}
}

func TestAnInvalidDefaultIsARiskOnlyWhereItIsNeeded(t *testing.T) {
	withDefault := func(typ, value string) string { return record("R", defaulted("a", typ, value)) }
	for text, want := range map[string]string{
		withDefault(`'string'`, `null`):            "invalid default: /a: expected string, got null",
		withDefault(`'int'`, `2147483648`):         "32 bits",
		withDefault(`'long'`, `1.5`):               "64 bits",
		withDefault(`'boolean'`, `'true'`):         "expected boolean",
		withDefault(`'bytes'`, `'\u0100'`):         "not a byte",
		withDefault(decimalOf(4, 2), `0`):          "got a number",
		withDefault(fixed("F", 2), `'a'`):          "has 2 bytes",
		withDefault(enum("E", `['A']`), `'B'`):     "no symbol",
		withDefault(array(`'int'`), `[1,'x']`):     "/a/1: expected int",
		withDefault(`['null','int']`, `{'int':1}`): "got an object",
		withDefault(linkedList, `{'value':1}`):     "/a/next: the field is missing",
		withDefault(`'R'`, `{}`):                   "levels deep",
	} {
		s, err := parse(schema.Strict, text)
		if err != nil {
			t.Fatal(err)
		}
		needed := s.(*parsed).Risks(mustParse(t, record("R")))
		if len(needed) != 1 || !strings.Contains(needed[0].Reason, want) || len(s.(*parsed).Risks(s)) > 0 {
			t.Errorf("%s: %v, want %q", text, needed, want)
		}
	}
}

func TestStrictAcceptsWhatClientsWrite(t *testing.T) {
	for _, text := range []string{
		`{'type':'string','avro.java.string':'String'}`,
		connectDecimalOf(127), connectDecimalOf(-2), logicalOf("bytes", "decimal"), logicalOf("string", "date"),
		record("db-1.2024.Outer$.Value", member("größe", `'int','aliases':['old name']`)),
		record("R", defaulted("a", `['null','string']`, `'x'`), defaulted("b", `'double'`, `'NaN'`), defaulted("c", fixedDecimal, `'\u0000'`)),
		record("R", defaulted("a", linkedList, `{'value':1,'next':null}`), defaulted("b", logicalOf("int", "date"), `0`)),
		record("a.R", member("x", fixed("F", 1)), member("y", `{'type':'a.F'}`), member("z", `'F'`)),
		record("Empty"), `[]`,
	} {
		if _, err := parse(schema.Strict, text); err != nil {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestReferences(t *testing.T) {
	first, second := enum("a.E", `['FIRST']`), enum("a.E", `['SECOND']`)
	inline := record("a.Inline", member("e", second))
	s := mustParse(t, first, second, inline, fixed("F", 0), record("a.R", member("e", `'E'`), member("i", `'Inline'`), member("f", `'F'`)))
	if got, err := s.ToJSON([]byte{0, 0}); string(got) != q(`{'e':'FIRST','i':{'e':'SECOND'},'f':''}`) {
		t.Errorf("got %s, %v", got, err)
	}
	_, err := parse(schema.Strict, first, inline)
	wantError(t, inline, err, "already defined differently")
	_, err = parse(schema.Lenient, `{`, first)
	wantError(t, first, err, `its reference "source0"`)
}

func TestLimits(t *testing.T) {
	long := strings.Repeat("n", schema.NameMaxBytes)
	for want, text := range map[string]string{
		"256 levels":                  strings.Repeat("[", 1<<20),
		"JSON objects":                "[" + strings.Repeat("{},", objectsMax+1),
		"/: a name is longer":         record("a." + long),
		"/a: a name is longer":        record("R", member("a", enum("E", `['_`+long+`']`))),
		"more than 10000 named types": "[" + repeat(schema.TypesMax+1, func(i int) string { return fixed(fmt.Sprint("F", i), 1) }) + "]",
		"more than 100000 fields":     enum("E", "["+repeat(schema.FieldsMax+1, func(i int) string { return fmt.Sprintf("'S%d'", i) })+"]"),
	} {
		_, err := parse(schema.Lenient, text)
		wantError(t, text, err, want)
	}
	if _, err := parse(schema.Strict, `{'type':'int','doc':'\'`+strings.Repeat("[", 1000)+`'}`); err != nil {
		t.Errorf("brackets in a string: %v", err)
	}
}

func TestCountsAreCheckedBeforeATreeIsBuilt(t *testing.T) {
	for _, text := range []string{
		"[" + repeat(schema.TypesMax+1, func(int) string { return record("R") }) + "]",
		record("R", repeat(schema.FieldsMax+1, func(int) string { return member("f", `'int'`) })),
	} {
		allocations := testing.AllocsPerRun(1, func() {
			_, err := parse(schema.Strict, text)
			wantError(t, text, err, "more than")
		})
		if allocations > 100 {
			t.Errorf("%.40s: %v allocations", text, allocations)
		}
	}
}

func TestReferencesThatDoubleAreNotExpanded(t *testing.T) {
	testsize.FullOnly(t)
	texts := []string{record("D0")}
	for i := range schema.ReferencesMax {
		half := fmt.Sprintf("'D%d'", i)
		texts = append(texts, record(fmt.Sprint("D", i+1), defaulted("a", half, `{}`), defaulted("b", half, `{}`)))
	}
	s := mustParse(t, texts...)
	if problems := s.Problems(s); len(problems) > 0 {
		t.Error(problems)
	}
	wantError(t, "CheckNormalizable", s.CheckNormalizable(), "too many parts")
	if s.LookupKey() == mustParse(t, texts[:len(texts)-1]...).LookupKey() {
		t.Error("two schemas have one key")
	}
	_, err := s.ToJSON(nil)
	wantError(t, "ToJSON", err, "levels deep")
	_, err = s.FromJSON([]byte(`{}`))
	wantError(t, "FromJSON", err, "too many parts")
}
