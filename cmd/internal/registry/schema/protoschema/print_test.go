package protoschema

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/testing/protocmp"
	"google.golang.org/protobuf/types/descriptorpb"
	"pgregory.net/rapid"

	"seedlog/cmd/internal/registry/schema"
)

// validFiles have the constructs of Protobuf's language guides.
var validFiles = []string{
	proto3 + `package shop.v1; import "google/protobuf/timestamp.proto"; import public "google/protobuf/any.proto";
	option java_package = "shop"; option optimize_for = CODE_SIZE;
	message Order {
		message Line { string sku = 1 [json_name = "SKU"]; }
		reserved 20 to 29, 100 to max; reserved "old";
		int64 order_id = 1; optional string note = 2; repeated Line lines = 3; repeated int32 codes = 4 [packed = false];
		map<string, Line> by_sku = 5; map<int32, State> states = 6; google.protobuf.Timestamp placed = 7;
		oneof payment { string card = 8; bytes token = 9 [deprecated = true]; }
		enum State { option allow_alias = true; NEW = 0; PAID = 1; SETTLED = 1; LOST = -1; reserved -9 to -5, 9 to max; reserved "GONE"; }
	}
	service Orders { rpc Get(Order) returns (stream Order.Line); rpc Put(stream Order) returns (Order) { option deprecated = true; } }`,

	proto2 + `message A {
		required int32 a = 1 [default = -5]; optional string s = 2 [default = "q\"\n\\é"]; optional bytes b = 3 [default = "\0\'\"\xff"];
		optional double d = 4 [default = -inf]; optional float f = 5 [default = 1e10]; optional E e = 6 [default = Y];
		optional uint64 u = 7 [default = 0xffffffffffffffff]; optional bool t = 8 [default = true]; optional double n = 9 [default = nan];
		message Before {} repeated group Item = 10 { optional int32 i = 1; } message Between {}
		extend A { optional group Extra = 101 {} } oneof o { int32 x = 11; group Choice = 12 {} }
		extensions 100 to 199, 1000 to max;
	}
	extend A { optional group Outer = 102 {} } message Z {} enum E { X = 3; Y = 1; } extend A { repeated int32 more = 100 [packed = true]; }`,

	edition + `option features.field_presence = IMPLICIT;
	message A { reserved old; int32 a = 1 [features.field_presence = LEGACY_REQUIRED]; A next = 2 [features.message_encoding = DELIMITED];
		map<string, string> m = 3 [features.utf8_validation = NONE]; }
	enum E { option features = { enum_type: CLOSED }; X = 1; }`,

	proto3 + `package p; import "google/protobuf/descriptor.proto"; import "confluent/meta.proto";
	option (confluent.file_meta).doc = "orders";
	message Check { float min = 1; repeated string in = 2; Check not = 3; Level level = 4; }
	message A {
		option (weight) = -7;
		int32 a = 1 [(check) = { min: -1.5 in: "a" in: ["b", 'c' "d"] not < level: HIGH > }, (label) = "x", (label) = "y"];
		int32 b = 2 [(p.check).not.min = 2, (check).level = HIGH, (confluent.field_meta) = { params: [{ key: "z", value: "1" }, { key: "a" }], tags: ["PII"] }];
	}
	enum Level { LOW = 0; HIGH = 1 [(confluent.enum_value_meta).doc = "high"]; }
	extend google.protobuf.FieldOptions { Check check = 50000; repeated string label = 50001; }
	extend google.protobuf.MessageOptions { optional sint64 weight = 50000; }`,
}

// checkRoundTrip checks that parsing a Text gives the same Text, and that messages move only as announced.
func checkRoundTrip(t rapid.TB, s *Schema, rigor schema.Rigor) {
	t.Helper()
	if diff := cmp.Diff(s.Text(false), mustParse(t, rigor, s.Text(false)).Text(false)); diff != "" {
		t.Fatal(diff)
	}
	normal := mustParse(t, rigor, s.Text(true))
	if moved := !slices.Equal(s.messageIndexes(s.tree, false), normal.messageIndexes(normal.tree, false)); moved != s.NormalizingMovesMessages() {
		t.Fatalf("normalizing moves messages: %t, in\n%s", moved, s.Text(false))
	}
}

func decoded(t rapid.TB, serialized string) *descriptorpb.FileDescriptorProto {
	file := new(descriptorpb.FileDescriptorProto)
	data, _ := fromBase64(serialized)
	if err := proto.Unmarshal(data, file); err != nil {
		t.Fatal(err)
	}
	return file
}

func TestTextAndSerializedAgreeWithACompiler(t *testing.T) {
	for _, text := range validFiles {
		s, want := mustParse(t, schema.Strict, text), toBase64(t, compiled(t, text))
		checkRoundTrip(t, s, schema.Strict)
		checkRoundTrip(t, mustParse(t, schema.Strict, want), schema.Strict)
		if diff := cmp.Diff(meaning(t, want), meaning(t, toBase64(t, compiled(t, s.Text(false)))), protocmp.Transform()); diff != "" {
			t.Errorf("the text has another meaning: %s", diff)
		}
		if diff := cmp.Diff(meaning(t, want), meaning(t, s.Serialized()), protocmp.Transform()); diff != "" {
			t.Errorf("the serialized form has another meaning: %s", diff)
		}
	}
}

// meaning leaves out the order of declarations, custom options, and the features that a map passes to its entry type.
func meaning(t *testing.T, serialized string) *descriptorpb.FileDescriptorProto {
	file := decoded(t, serialized)
	for _, element := range elements(file) {
		if options := optionsOf(element); options != nil {
			options.SetUnknown(nil)
		}
		dropEmptyOptions(element)
		if m, ok := element.(*descriptorpb.DescriptorProto); ok {
			tidyEntry(m)
		}
	}
	return sorted(file)
}

func TestFormats(t *testing.T) {
	s := mustParse(t, schema.Strict, proto3+`option (unknown) = 1; option go_package = "p";`)
	if text, err := s.Format("SERIALIZED"); err != nil || !proto.Equal(decoded(t, text).Options, &descriptorpb.FileOptions{GoPackage: new("p")}) {
		t.Errorf("got %s, %v", text, err)
	}
	if _, err := s.Format("resolved"); err == nil {
		t.Error("Avro's format is accepted")
	}
}
