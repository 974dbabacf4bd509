package protoschema

import (
	"slices"
	"strings"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

// paths lists the problems, and then the risks with a question mark.
func paths(reader, writer *Schema) string {
	var list []string
	for _, p := range reader.Problems(writer) {
		list = append(list, p.Path)
	}
	for _, p := range reader.Risks(writer) {
		list = append(list, p.Path+"?")
	}
	return strings.Join(list, " ")
}

func TestScalarsAreCompatibleWithinTheirGroup(t *testing.T) {
	groups := [][]string{
		{"int32", "uint32", "int64", "uint64", "bool", "E"}, {"sint32", "sint64"}, {"string", "bytes"},
		{"fixed32", "sfixed32"}, {"fixed64", "sfixed64"}, {"float"}, {"double"}, {"A"},
	}
	schemas := map[string]*Schema{}
	for _, name := range slices.Concat(groups...) {
		schemas[name] = mustParse(t, schema.Lenient, proto3+"message A { "+name+" f = 1; } enum E { X = 0; }")
	}
	for _, group := range groups {
		for _, reader := range group {
			for writer := range schemas {
				if got := paths(schemas[reader], schemas[writer]); (got == "") != slices.Contains(group, writer) {
					t.Errorf("%s reading %s: got the problems %q", reader, writer, got)
				}
			}
		}
	}
}

func TestChanges(t *testing.T) {
	a := func(body string) string { return proto3 + "message A { " + body + " }" }
	a2 := func(body string) string { return proto2 + "message A { " + body + " }" }
	// backward has the paths when the new schema reads the old one's data, and forward for the reverse.
	for _, c := range []struct{ name, old, new, backward, forward string }{
		{"field added", a(""), a("int32 f = 1;"), "", ""},
		{"field renamed", a("int32 f = 1;"), a("int32 g = 1;"), "", ""},
		{"presence added", a("int32 f = 1;"), a("optional int32 f = 1; optional int32 g = 2;"), "", ""},
		{"package changed", "package p; message A { optional A a = 1; }", "package q; message A { optional A a = 1; }", "/", "/"},
		{"message added", a(""), a("message B {}") + "message C {}", "", "/A/B /C"},
		{"messages reordered", "message A {} message B {}", "message B {} message A {}", "", ""},
		{"enum changed", a("enum E { X = 0; Y = 1; } enum F { Z = 0; }"), a("enum E { X = 0; W = 2; }"), "", ""},
		{"named type changed", a("B f = 1; message B {} message C {}"), a("C f = 1; message B {} message C {}"), "/A/f", "/A/f"},
		{"recursive type changed", a("B b = 1; message B { A a = 1; bool f = 2; }"), a("B b = 1; message B { A a = 1; float f = 2; }"), "/A/B/f", "/A/B/f"},
		{"string and message repeated", a("string s = 1; A a = 2;"), a("repeated string s = 1; repeated A a = 2;"), "", ""},
		{"number repeated", a("int32 f = 1;"), a("repeated int32 f = 1;"), "/A/f?", "/A/f?"},
		{"required field added", a2(""), a2("required int32 f = 1;"), "/A/f", "/A/f"},
		{"field made required", a2("optional string f = 1;"), a2("required string f = 1;"), "/A/f?", ""},
		{"field required by a feature", a2("optional bool f = 1;"), edition + "message A { bool f = 1 [features.field_presence = LEGACY_REQUIRED]; }",
			"/A/f?", ""},
		{"group made a message", a2("optional group G = 1 {}"), a2("optional G g = 1; message G {}"), "/A/g?", "/A/G /A/g?"},
		{"extension changed", a2("extensions 1; extend A { optional bool x = 1; }"), a2("extensions 1; extend A { optional bytes x = 1; }"),
			"/[A.x]?", "/[A.x]?"},
		{"map added", a(""), a("map<string, A> m = 1;"), "", ""},
		{"map renamed and widened", a("map<int32, A> m = 1;"), a("map<int64, A> n = 1;"), "", ""},
		{"map value changed", a("map<string, bool> m = 1;"), a("map<string, A> m = 1;"), "/A/m", "/A/m"},
		{"map made a message", a("map<string, A> m = 1;"), a("repeated A m = 1;"), "/A/m", "/A/m"},
		{"list of entries made a map", a("repeated MEntry m = 1; message MEntry { string key = 1; bool value = 2; }"), a("map<string, bool> m = 1;"),
			"/A/m /A/MEntry", "/A/m"},
		{"oneof added", a(""), a("oneof o { bool f = 1; bool g = 2; }"), "", ""},
		{"oneof renamed", a("oneof o { bool f = 1; bool g = 2; }"), a("oneof p { bool f = 1; bool g = 2; }"), "", ""},
		{"field added to a oneof", a("oneof o { bool f = 1; }"), a("oneof o { bool f = 1; bool g = 2; }"), "", "/A/g"},
		{"one field moved to a new oneof", a("bool f = 1;"), a("oneof o { bool f = 1; }"), "", ""},
		{"two fields moved to a new oneof", a("bool f = 1; bool g = 2;"), a("oneof o { bool f = 1; bool g = 2; }"), "/A/g", ""},
		{"field moved to an existing oneof", a("oneof o { bool f = 1; } bool g = 2;"), a("oneof o { bool f = 1; bool g = 2; }"), "/A/g", "/A/g"},
		{"oneofs merged", a("oneof o { bool f = 1; } oneof p { bool g = 2; }"), a("oneof o { bool f = 1; bool g = 2; }"), "/A/g?", "/A/g"},
	} {
		before, after := mustParse(t, schema.Strict, c.old), mustParse(t, schema.Strict, c.new)
		if backward, forward := paths(after, before), paths(before, after); backward != c.backward || forward != c.forward {
			t.Errorf("%s: got %q and %q, want %q and %q", c.name, backward, forward, c.backward, c.forward)
		}
	}
}

func TestChangedReference(t *testing.T) {
	with := func(zip string) *Schema {
		return mustParse(t, schema.Strict, proto3+"package geo; message Address { Address next = 1; "+zip+" zip = 2; }",
			proto3+`import "0.proto"; message Order { geo.Address address = 1; }`)
	}
	want := []schema.Problem{{Path: "/Order/address/zip", Reason: "the reader's field 2 is string, and the writer's is int32"}}
	if got := with("string").Problems(with("int32")); !slices.Equal(got, want) {
		t.Errorf("got %v", got)
	}
}

func TestProblemsAreLimited(t *testing.T) {
	got := mustParse(t, schema.Strict, proto3).Problems(mustParse(t, schema.Strict, repeat(2*schema.ProblemsMax, "message M%d {}")))
	if len(got) != schema.ProblemsMax {
		t.Errorf("got %d problems", len(got))
	}
}

func TestKarapacesListOfEntriesCanCountAsAMap(t *testing.T) {
	const text = proto3 + "message A { repeated .A.MEntry m = 1; message MEntry { string key = 1; bool value = 2; } }"
	stored, err := mustParse(t, schema.Lenient, text).WithMapsRestored()
	if err != nil {
		t.Fatal(err)
	}
	for valueType, want := range map[string]int{"bool": 0, "bytes": 2} {
		s := mustParse(t, schema.Strict, proto3+"message A { map<string, "+valueType+"> m = 1; }")
		if got := slices.Concat(s.Problems(stored), stored.Problems(s)); len(got) != want {
			t.Errorf("%s: got %v", valueType, got)
		}
	}
}
