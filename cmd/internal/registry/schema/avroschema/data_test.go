package avroschema

import (
	"strings"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

// The data follows the sections "Binary Encoding" and "Logical Types" of Avro's specification.
var encodings = []struct{ schema, document, data string }{
	{`'null'`, `null`, ""},
	{`'boolean'`, `true`, "\x01"},
	{`'int'`, `-64`, "\x7f"},
	{`'long'`, `64`, "\x80\x01"},
	{`'float'`, `1.5`, "\x00\x00\xc0\x3f"},
	{`'double'`, `'NaN'`, "\x00\x00\x00\x00\x00\x00\xf8\x7f"},
	{`'string'`, `'foo'`, "\x06foo"},
	{`'bytes'`, `'Zm9v'`, "foo"},
	{`['bytes']`, `'Zm9v'`, "\x00\x06foo"},
	{record("test", member("a", `'long'`), member("b", `'string'`)), `{'a':27,'b':'foo'}`, "\x36\x06foo"},
	{enum("Foo", `['A','B','C','D']`), `'D'`, "\x06"},
	{array(`'long'`), `[3,27]`, "\x04\x06\x36\x00"},
	{mapOf(`'long'`), `{'a':1}`, "\x02\x02a\x02\x00"},
	{`['null','string']`, `null`, "\x00"},
	{`['null','string']`, `'a'`, "\x02\x02a"},
	{`['int','long']`, `2147483648`, "\x02\x80\x80\x80\x80\x10"},
	{`['float','long']`, `16777217`, "\x02\x82\x80\x80\x10"},
	{`['string',` + mapOf(`'string'`) + `]`, `{'string':'a'}`, "\x02\x02\x0cstring\x02a\x00"},
	{`[` + record("A", defaulted("a", `'int'`, `1`)) + `,` + record("B") + `]`, `{}`, "\x02"},
	{linkedList, `{'value':1,'next':{'value':2,'next':null}}`, "\x02\x02\x04\x00"},
	{decimalOf(4, 2), `1.28`, "\x00\x80"},
	{decimalOf(4, 2), `-1.28`, "\x80"},
	{decimalOf(2, 4), `'Bw=='`, "\x07"},
	{connectDecimalOf(6), `0.000007`, "\x07"},
	{connectDecimalOf(-2), `700`, "\x07"},
	{fixedDecimal, `-0.01`, "\xff\xff\xff"},
	{logicalOf("bytes", "big-decimal"), `1.5`, "\x02\x0f\x02"},
	{fixedUUID, `'30313233-3435-3637-3839-616263646566'`, "0123456789abcdef"},
	{duration, `{'days':2,'milliseconds':3,'months':1}`, "\x01\x00\x00\x00\x02\x00\x00\x00\x03\x00\x00\x00"},
	{logicalOf("int", "date"), `'1969-12-31'`, "\x01"},
	{logicalOf("long", "date"), `1`, "\x02"},
	{logicalOf("int", "time-millis"), `'00:00:00.001'`, "\x02"},
	{logicalOf("long", "time-micros"), `'-1µs'`, "\x01"},
	{logicalOf("long", "timestamp-millis"), `'1969-12-31T23:59:59.999Z'`, "\x01"},
	{logicalOf("long", "local-timestamp-nanos"), `'1970-01-01T00:00:00.000000001'`, "\x02"},
	{record("R", member("d", `['null','int'],'logicalType':'date'`)), `{'d':'1970-01-02'}`, "\x02\x02"},
}

func TestEncodings(t *testing.T) {
	for _, c := range encodings {
		s := mustParse(t, c.schema)
		if got, err := s.ToJSON([]byte(c.data)); err != nil || string(got) != q(c.document) {
			t.Errorf("%s: got %s, %v; want %s", c.schema, got, err, c.document)
		}
		if got, err := s.FromJSON([]byte(q(c.document))); err != nil || string(got) != c.data {
			t.Errorf("%s: got %q, %v; want %q", c.schema, got, err, c.data)
		}
	}
}

func TestAStoredSchemaMayDefineATypeInItsField(t *testing.T) {
	text := q(record("R", `{'name':'e','type':'enum','symbols':['A','B']}`, `{'name':'a','type':'array','items':'int'}`))
	s, err := Parse([]schema.Source{{Text: text}}, schema.Lenient)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := s.ToJSON([]byte("\x02\x02\x06\x00")); err != nil || string(got) != q(`{'e':'B','a':[3]}`) {
		t.Errorf("got %s, %v", got, err)
	}
	if _, err := Parse([]schema.Source{{Text: text}}, schema.Strict); err == nil {
		t.Error("such a schema can be registered")
	}
}

func TestOtherSpellingsInADocument(t *testing.T) {
	events := `[` + record("x.A", member("n", `'int'`)) + `,` + record("x.B", member("n", `'int'`)) + `]`
	for _, c := range []struct{ schema, document, data string }{
		{`['null','string']`, `{'string':'a'}`, "\x02\x02a"},
		{events, `{'n':1}`, "\x00\x02"},
		{events, `{'x.B':{'n':1}}`, "\x02\x02"},
		{events, `{'B':{'n':1}}`, "\x02\x02"},
		{`['null','float']`, `1.50000000001`, "\x02\x00\x00\xc0\x3f"},
		{
			record("R", defaulted("a", `'bytes'`, `'\u00ff'`), defaulted("b", `['null','int']`, `null`), defaulted("c", fixedDecimal, `'\u0001'`)),
			`{}`, "\x02\xff\x00\x00\x00\x01",
		},
		{logicalOf("long", "timestamp-millis"), `1`, "\x02"},
		{logicalOf("long", "timestamp-millis"), `'1970-01-01T02:00:00+02:00'`, "\x00"},
		{decimalOf(4, 2), `10.000e-1`, "\x64"},
	} {
		if got, err := mustParse(t, c.schema).FromJSON([]byte(q(c.document))); err != nil || string(got) != c.data {
			t.Errorf("%s: got %q, %v; want %q", c.document, got, err, c.data)
		}
	}
}

func TestDocumentsThatDoNotFit(t *testing.T) {
	nested := strings.Repeat(`{'value':1,'next':`, 101) + `null` + strings.Repeat(`}`, 101)
	for _, c := range []struct{ schema, document, want string }{
		{linkedList, `{'value':1,'next':{'value':2,'next':null,'nxt':1}}`, "/next/nxt: the record List has no such field"},
		{linkedList, `{'value':1}`, "/next: the field is missing, and has no default"},
		{linkedList, nested, "100 levels"},
		{record("R", defaulted("a", `'string'`, `null`)), `{}`, "/a: the field is missing, and its default is invalid"},
		{mapOf(array(`'int'`)), `{'k':[1,1.5]}`, "/k/1: 1.5 is not an integer"},
		{`['int','string']`, `true`, "no type of the union"},
		{`['int',` + linkedList + `]`, `{'value':'x','next':null}`, "/value: expected long, got a string"},
		{`[` + fixed("x.F", 0) + `,` + fixed("y.F", 0) + `]`, `{'F':''}`, "no type of the union"},
		{`'float'`, `1e39`, "too large"},
		{`'bytes'`, `'?'`, "Base64"},
		{`'int'`, `1 2`, "not JSON"},
		{fixedUUID, `'1'`, "expected fixed ID (uuid)"},
		{duration, `{'days':1}`, "a duration has"},
		{decimalOf(4, 2), `0.001`, "rounded"},
		{decimalOf(4, 2), `100`, "4 digits"},
		{connectDecimalOf(-2), `1e99999999999999999999`, "308 digits"},
		{logicalOf("int", "date"), `'2100-02-29'`, "like 2024-02-29"},
		{logicalOf("int", "time-millis"), `'00:00:00.0001'`, "more precise than 1ms"},
		{logicalOf("long", "timestamp-nanos"), `'2263-01-01T00:00:00Z'`, "64 bits"},
	} {
		_, err := mustParse(t, c.schema).FromJSON([]byte(q(c.document)))
		wantError(t, c.document, err, c.want)
	}
}

func TestDataThatDoesNotFit(t *testing.T) {
	for _, c := range []struct{ schema, data, want string }{
		{`'boolean'`, "\x02", "another schema"},
		{`'int'`, "\x80\x80\x80\x80\x10", "another schema"},
		{`'double'`, "\x00", "cut short"},
		{`'string'`, "\x01", "cut short"},
		{enum("E", `['A']`), "\x02", "another schema"},
		{fixedUUID, "short", "cut short"},
		{logicalOf("bytes", "big-decimal"), "\x02\x01\x80\x80\x04", "scale of a decimal"},
	} {
		_, err := mustParse(t, c.schema).ToJSON([]byte(c.data))
		wantError(t, c.schema, err, c.want)
	}
}
