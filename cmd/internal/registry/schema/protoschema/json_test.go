package protoschema

import (
	"strings"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

// toJSON returns the JSON or the error.
func toJSON(s *Schema, data string) string {
	text, err := s.ToJSON([]byte(data))
	if err != nil {
		return err.Error()
	}
	return string(text)
}

func TestMessageIndexes(t *testing.T) {
	const (
		nested   = `message B { int32 b = 1; } message C { int32 c = 1; string s = 2; } }`
		declared = proto3 + `message A { repeated TagsEntry tags = 1; ` + tagsEntry + nested
		implied  = proto3 + `message A { map<string, string> tags = 1; ` + nested
		two      = proto3 + `message A { int32 a = 1; } message B { int32 b = 1; }`
		first    = "\x04\x00\x00" // the indexes [0, 0]
		second   = "\x04\x00\x02"
		third    = "\x04\x00\x04"
	)
	for _, c := range []struct{ text, data, want string }{
		{two, "\x00\x08\x01", `{"a":1}`},
		{two, "\x02\x00\x08\x01", `{"a":1}`},
		{two, "\x02\x02\x08\x01", `{"b":1}`},
		{toBase64(t, compiled(t, two)), "\x02\x02\x08\x01", `{"b":1}`},
		{two, "\x02\x04\x08\x01", "name no message"},
		{two, "\x01\x01\x08\x01", "name no message"}, // without zigzag, as old Python and .NET clients wrote
		{two, "\x08\x01", "name no message"},
		{two, "", "name no message"},
		{proto3 + `message A { int32 a = 1; }`, "\x08\x01", `{"a":1}`},
		{proto3 + `message A { int32 a = 1; }`, "\x10\x01", "name no message"},
		{proto3 + `import public "google/type/date.proto";`, "\x00\x08\x01", `{"year":1}`},

		{declared, first + "\x08\x01", `{"b":1}`},
		{declared, second + "\x08\x01", `{"b":1}`},
		{declared, second + "\x12\x01x", `{"s":"x"}`},
		{declared, third + "\x08\x01", `{"c":1}`},
		{toBase64(t, compiled(t, implied)), second + "\x08\x01", `{"b":1}`},
		{implied, first + "\x08\x01", `{"b":1}`},
		{implied, second + "\x08\x01", "ambiguous: they name A.B or A.C"},
		{implied, second + "\x12\x01x", `{"s":"x"}`},
		{implied, third + "\x08\x01", `{"c":1}`},
	} {
		s := mustParse(t, schema.Lenient, c.text)
		for _, s := range []*Schema{s, mustParse(t, schema.Lenient, s.Text(false))} {
			if got := toJSON(s, c.data); !strings.Contains(got, c.want) {
				t.Errorf("%q with %s: got %s, want %s", c.data, c.text, got, c.want)
			}
		}
	}
}

// The data follows Protobuf's encoding guide, and the documents its JSON mapping.
func TestBothDirections(t *testing.T) {
	for _, c := range []struct{ text, data, document string }{
		{proto3 + `message A { int32 a = 1; }`, "\x08\x96\x01", `{"a":150}`},
		{proto3 + `message A { int32 a = 1; }`, "", `{}`},
		{proto3 + `message A { optional sint64 a_b = 1; }`, "\x08\x03", `{"a_b":"-2"}`},
		{proto3 + `message A { repeated int32 a = 4; bytes b = 5; }`, "\x22\x03\x03\x8e\x02\x2a\x01\xff", `{"a":[3,270],"b":"/w=="}`},
		{proto3 + `message A { map<string, E> m = 1; } enum E { X = 0; Y = 1; }`, "\x0a\x05\x0a\x01k\x10\x01", `{"m":{"k":"Y"}}`},
		{
			proto3 + `import "google/protobuf/timestamp.proto"; message A { google.protobuf.Timestamp t = 1; }`,
			"\x0a\x02\x08\x3c", `{"t":"1970-01-01T00:01:00Z"}`,
		},
		{
			proto3 + `import "google/protobuf/any.proto"; message A { google.protobuf.Any a = 1; bool b = 2; }`,
			"\x0a\x08\x0a\x02/A\x12\x02\x10\x01", `{"a":{"@type":"/A","b":true}}`,
		},
		{proto2 + `message A { optional group G = 1 { optional int32 b = 2; } }`, "\x0b\x10\x01\x0c", `{"G":{"b":1}}`},
		{proto2 + `message A { extensions 9; } extend A { optional int32 e = 9; }`, "\x48\x02", `{"[e]":2}`},
		{edition + `message A { A next = 1 [features.message_encoding = DELIMITED]; int32 n = 2; }`, "\x0b\x10\x00\x0c", `{"next":{"n":0}}`},
	} {
		s := mustParse(t, schema.Strict, c.text)
		if got := toJSON(s, "\x00"+c.data); got != c.document {
			t.Errorf("%s: got %s, want %s", c.text, got, c.document)
		}
		if got, err := s.FromJSON([]byte(c.document)); err != nil || string(got) != "\x00"+c.data {
			t.Errorf("%s: got %q, %v, want the index and %q", c.text, got, err, c.data)
		}
	}
}

func TestDocumentsThatDoNotFit(t *testing.T) {
	const tree = proto2 + `message A { required int32 a = 1; repeated A c = 2; }`
	for _, c := range []struct{ text, document, reason string }{
		{tree, `{}`, "required field"},
		{tree, `{"a":1,"b":2}`, "unknown field"},
		{tree, `{"a":1.5}`, "invalid value"},
		{tree, `{"a":1} {}`, "unexpected token"},
		{tree, strings.Repeat(`{"c":[`, 200), "100 levels"},
		{tree, `{"c":[` + strings.Repeat(`{},`, 250_000) + `{}]}`, "250000 values"},
		{tree, strings.Repeat(" ", schema.DataMaxBytes+1), "larger than 8 MiB"},
		{`enum E { X = 0; }`, `{}`, "no message"},
		{`package google.protobuf; message Duration {}`, `"1s"`, "library failed"},
	} {
		if _, err := mustParse(t, schema.Strict, c.text).FromJSON([]byte(c.document)); err == nil || !strings.Contains(err.Error(), c.reason) {
			t.Errorf("%.40s: got %v, want %s", c.document, err, c.reason)
		}
	}
}
