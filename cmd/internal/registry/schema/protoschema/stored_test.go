package protoschema

import (
	"strings"
	"testing"

	"seedlog/cmd/internal/registry/schema"
)

func TestStoredKeepsTheMeaning(t *testing.T) {
	const options = proto3 + `import "google/protobuf/descriptor.proto";
		message Rule { string pattern = 1; repeated double in = 2; bytes mask = 3; map<string, int32> weights = 4; }
		extend google.protobuf.FieldOptions { bool pii = 50001; Rule rule = 50002; repeated string tag = 50003; }
		message A { string a = 1 [(pii) = true, (tag) = "x", (tag) = "y",
			(rule) = {pattern: "\\d" in: [0.00001, 1e20] mask: "\001\377" weights {key: "k" value: 1}}]; }`
	for name, text := range map[string]string{
		"a small default":            proto2 + `message A { optional double d = 1 [default = 0.0001]; }`,
		"an enum's default":          proto2 + `enum E { B = 2; A = 1; } message M { optional E e = 1; }`,
		"the main name of a number":  proto3 + `enum E { option allow_alias = true; Z = 0; Y = 1; X = 1; }`,
		"escapes":                    proto2 + `message A { optional string s = 1 [default = "\u00e9\303\251"]; }`,
		"a descriptor's own options": toBase64(t, compiled(t, options)),
	} {
		s := mustParse(t, schema.Strict, text)
		if mustParse(t, schema.Lenient, s.Text(true)).LookupKey() == s.LookupKey() {
			t.Errorf("%s: Confluent's text loses nothing", name)
		}
		for _, normalize := range []bool{false, true} {
			if stored := s.Stored(normalize); mustParse(t, schema.Strict, stored).LookupKey() != s.LookupKey() {
				t.Errorf("%s is lost in\n%s", name, stored)
			}
		}
	}
}

func TestMessagesBeforeAMapStayUnambiguous(t *testing.T) {
	const text = proto3 + `message O { message A { string a = 1; } message B { string b = 1; } map<string, string> tags = 1; }`
	const recordOfB = "\x04\x00\x02" + "\x0a\x01v" // the indexes 0 and 1
	for _, normalize := range []bool{false, true} {
		stored := mustParse(t, schema.Strict, text).Stored(normalize)
		if got := toJSON(mustParse(t, schema.Lenient, stored), recordOfB); got != `{"b":"v"}` {
			t.Errorf("got %s with\n%s", got, stored)
		}
	}
}

func TestAFileAndItsDescriptorHaveOneOrder(t *testing.T) {
	const text = proto2 + `message O { oneof o { int32 x = 3; } optional group G = 4 {} map<int32, O> m = 5; optional O a = 1; optional O b = 2; }`
	stored := mustParse(t, schema.Strict, mustParse(t, schema.Strict, text).Stored(false))
	if mustParse(t, schema.Strict, toBase64(t, compiled(t, text))).OrderKey() != stored.OrderKey() {
		t.Error("the descriptor has another order than the stored file")
	}

	swapped := strings.Replace(text, "optional O a = 1; optional O b = 2;", "optional O b = 2; optional O a = 1;", 1)
	if mustParse(t, schema.Strict, swapped).OrderKey() == stored.OrderKey() {
		t.Error("the key ignores the order of fields")
	}
}
