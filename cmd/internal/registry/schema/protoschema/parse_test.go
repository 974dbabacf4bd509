package protoschema

import (
	"encoding/base64"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/types/descriptorpb"
	"pgregory.net/rapid"

	"seedlog/cmd/internal/registry/schema"
)

const (
	proto2  = `syntax = "proto2"; `
	proto3  = `syntax = "proto3"; `
	edition = `edition = "2023"; `
)

// sources names the references 0.proto, 1.proto and so on.
func sources(texts ...string) (list []schema.Source) {
	for i, text := range texts {
		list = append(list, schema.Source{Name: fmt.Sprint(i, ".proto"), Text: text})
	}
	list[len(list)-1].Name = ""
	return list
}

func mustParse(t rapid.TB, rigor schema.Rigor, texts ...string) *Schema {
	t.Helper()
	s, err := Parse(sources(texts...), rigor)
	if err != nil {
		t.Fatalf("%v in\n%s", err, texts[len(texts)-1])
	}
	return s.(*Schema)
}

func toBase64(t testing.TB, file *descriptorpb.FileDescriptorProto) string {
	data, err := proto.Marshal(file)
	if err != nil {
		t.Fatal(err)
	}
	return base64.StdEncoding.EncodeToString(data)
}

// compiled returns the descriptor that an independent compiler makes of a file.
func compiled(t testing.TB, text string) *descriptorpb.FileDescriptorProto {
	t.Helper()
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{
		Accessor: protocompile.SourceAccessorFromMap(map[string]string{
			"default":              text,
			"confluent/meta.proto": proto3 + "package confluent; " + builtInTypes["confluent/meta.proto"],
		}),
	})}
	result, err := compiler.Compile(t.Context(), "default")
	if err != nil {
		t.Fatalf("%v in\n%s", err, text)
	}
	return protodesc.ToFileDescriptorProto(result[0])
}

func TestRigor(t *testing.T) {
	for _, c := range []struct {
		text, reason string
		readable     bool
	}{
		{proto3 + `import "b.proto"; message A { B b = 1; }`, "no reference for b.proto", false},
		{proto2 + `message A { int32 a = 1; }`, "no label", true},
		{proto3 + `message A { required int32 a = 1; }`, "only proto2", true},
		{proto3 + `message A { int32 a; }`, "no valid number", false},
		{proto3 + `message A { B b = 1; }`, `A.b uses the type "B"`, false},
		{proto3 + `message A { map<float, int32> a = 1; }`, "syntax error", false},
		{edition + `option features.field_presence = SOMETIMES;`, "features.field_presence", false},
		{`message {`, "syntax error", false},
		{"garbage1", "neither .proto text nor", false},
		{toBase64(t, &descriptorpb.FileDescriptorProto{Syntax: new("editions")}), "only 2023", false},
	} {
		if _, err := Parse(sources(c.text), schema.Strict); err == nil || !strings.Contains(err.Error(), c.reason) {
			t.Errorf("%s: got %v, want %s", c.text, err, c.reason)
		}
		if _, err := Parse(sources(c.text), schema.Lenient); (err == nil) != c.readable {
			t.Errorf("%s: a lenient parser gives %v", c.text, err)
		}
	}
}

func TestSchemasThatOnlyJavaAllowsDecodeData(t *testing.T) {
	for _, c := range []struct{ text, data, want string }{
		{`import "options.proto"; message A { int32 a = 1 [(check).min = 1]; }`, "\x08\x01", `{"a":1}`},
		{`message A { reserved 1; int32 a = 1; int32 b = 19000; oneof o {} }`, "\x08\x01", `{"a":1}`},
		{`message A { E e = 1; } enum E { X = 1; Y = 1; }`, "\x08\x01", `{"e":"X"}`},
		{`message A { E e = 1; } enum E { N = -1; Z = 0; X = 1; }`, "\x08\x01", `{"e":"X"}`},
		{`message A { repeated mEntry m = 1; message mEntry { option map_entry = true; int32 key = 1; int32 value = 2; } }`,
			"\x0a\x04\x08\x01\x10\x02", `{"m":{"1":2}}`},
	} {
		if got := toJSON(mustParse(t, schema.Strict, proto3+c.text), "\x00"+c.data); got != c.want {
			t.Errorf("%s: got %s, want %s", c.text, got, c.want)
		}
	}
}

func TestAnUnusableSchemaSaysWhy(t *testing.T) {
	s := mustParse(t, schema.Strict, proto3+`message A { int32 a = 1; int32 b = 1; }`)
	_, encoding := s.FromJSON([]byte("{}"))
	_, formatting := s.Format("serialized")
	for _, got := range []any{s.CheckUsable(), toJSON(s, "\x00"), encoding, formatting, s.Risks(s)} {
		if !strings.Contains(fmt.Sprint(got), "conflicting fields") {
			t.Errorf("got %v", got)
		}
	}
}

func TestStoredSize(t *testing.T) {
	if got, want := StoredSize("/* a */ option b='// b'; // c"), len(`  option b = '// b';\n`); got != want {
		t.Errorf("got %d, want %d", got, want)
	}
}

func TestIndentationIsLimited(t *testing.T) {
	text := strings.Repeat("option (a) = "+strings.Repeat("{a", 250)+"{}"+strings.Repeat("}", 250)+";", 140)
	if _, err := Parse(sources(text), schema.Lenient); !isLimit(err) {
		t.Errorf("got %v", err)
	}
}

func TestTypeNamesAreResolvedFromTheInnermostScope(t *testing.T) {
	hidden, public := proto3+`package p.q; message T {}`, proto3+`package p; message T {}`
	between := proto3 + `import "0.proto"; import public "1.proto";`
	for body, want := range map[string]string{
		`message A { T t = 1; }`:                              "p.T",
		`message A { T T = 1; }`:                              "p.T",
		`message A { T t = 1; message T {} }`:                 "p.q.A.T",
		`message A { .p.T t = 1; message T {} }`:              "p.T",
		`message A { q.A.T t = 1; message T {} }`:             "p.q.A.T",
		`message A { B.T t = 1; } message B { message T {} }`: "p.q.B.T",
	} {
		s := mustParse(t, schema.Strict, hidden, public, between, proto3+`package p.q; import "2.proto"; `+body)
		if got := s.root.Messages().Get(0).Fields().Get(0).Message().FullName(); string(got) != want {
			t.Errorf("%s: got %s, want %s", body, got, want)
		}
	}
}

func TestBuiltInFilesNeedNoReferenceButCanHaveOne(t *testing.T) {
	paths := []string{"google/protobuf/api.proto", "google/protobuf/descriptor.proto", "google/protobuf/struct.proto"}
	for path := range builtInTypes {
		paths = append(paths, path)
	}
	for _, path := range paths {
		text := fmt.Sprintf(`%s import %q;`, proto3, path)
		imported := mustParse(t, schema.Strict, text).root.Imports().Get(0)
		registered := mustParse(t, schema.Strict, toBase64(t, protodesc.ToFileDescriptorProto(imported))).Text(false)
		if _, err := Parse([]schema.Source{{Name: path, Text: registered}, {Text: text}}, schema.Strict); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func repeat(count int, format string) string {
	var out strings.Builder
	for i := range count {
		fmt.Fprintf(&out, format, 20_000+i)
	}
	return out.String()
}

func TestLimits(t *testing.T) {
	deep := new(descriptorpb.DescriptorProto)
	for range schema.NestingMax + 2 {
		deep = &descriptorpb.DescriptorProto{NestedType: []*descriptorpb.DescriptorProto{deep}}
	}
	diamonds := []string{proto3, proto3}
	for i := range 60 {
		diamonds = append(diamonds, fmt.Sprintf(`import public "%d.proto"; import public "%d.proto";`, i, i+1))
	}
	long := strings.Repeat("n", 600)
	for _, c := range []struct {
		reason string
		texts  []string
	}{
		{"256 levels", []string{proto3 + strings.Repeat("message M {", 200_000) + strings.Repeat("}", 200_000)}},
		{"256 levels", []string{`option (a) = {` + strings.Repeat(`a < b: "\">" /* > */ `, 300)}},
		{"256 levels", []string{toBase64(t, &descriptorpb.FileDescriptorProto{MessageType: deep.NestedType})}},
		{"longer than 1024", []string{"message " + long + long + " {}"}},
		{"longer than 1024", []string{"message " + long + " { message " + long + " {} }"}},
		{"longer than 1024", []string{"option " + strings.Repeat("a.", 600) + "a = 1;"}},
		{"10000 types", []string{"message A {}", repeat(schema.TypesMax, "message M%d {}")}},
		{"10000 types", []string{base64.StdEncoding.EncodeToString([]byte(strings.Repeat("\x22\x00", 1<<20)))}},
		{"100000 fields", []string{"enum E {" + strings.Repeat("A = 1;", schema.FieldsMax+1) + "}"}},
		{"tokens", []string{strings.Repeat(";", schema.SourceMaxBytes)}},
		{"value of an option", []string{"option (a) = {" + strings.Repeat("a: 1 ", 200_000) + "};"}},
		{"reserved names", []string{"message A { reserved " + repeat(50_000, `"n%d",`) + `"n"; }`}},
		{"MiB of full names", []string{"message A { extensions " + repeat(100, "%d,") + `1 [(a) = "` + strings.Repeat(long, 500) + `"]; }`}},
		{"public imports", diamonds},
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := Parse(sources(c.texts...), schema.Lenient)
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; err == nil || !strings.Contains(err.Error(), c.reason) || allocated > 16<<20 {
			t.Errorf("%.60s: got %.200v after allocating %d bytes, want %s", c.texts[0], err, allocated, c.reason)
		}
	}
}

func TestBracketsInStringsAndCommentsAreNotNesting(t *testing.T) {
	open := strings.Repeat("{", 300)
	s := mustParse(t, schema.Strict, fmt.Sprintf("// %s\n/* %[1]s */ option go_package = '\\'%[1]s';", open))
	if got := s.canonical.GetOptions().GetGoPackage(); got != "'"+open {
		t.Errorf("got %s", got)
	}
}

func FuzzParse(f *testing.F) {
	for _, text := range validFiles {
		f.Add([]byte(text), false)
		descriptor, _ := fromBase64(mustParse(f, schema.Strict, text).Serialized())
		f.Add(descriptor, true)
	}
	f.Fuzz(func(t *testing.T, data []byte, binary bool) {
		text := string(data)
		if binary {
			text = base64.StdEncoding.EncodeToString(data)
		}
		s, err := Parse(sources(text), schema.Lenient)
		if err != nil || s.(*Schema).CheckNormalizable() != nil {
			return
		}
		checkRoundTrip(t, s.(*Schema), schema.Lenient)
	})
}
