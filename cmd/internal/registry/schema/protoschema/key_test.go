package protoschema

import (
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"
	"pgregory.net/rapid"

	"seedlog/cmd/internal/registry/schema"
	"seedlog/cmd/internal/testsize"
)

const tagsEntry = `message TagsEntry { option map_entry = true; string key = 1; string value = 2; }`

func TestLookupKey(t *testing.T) {
	a := func(body string) string { return proto3 + "message A { " + body + " }" }
	const tags = `map<string, string> tags = 1; `
	mapFirst, mapLast := a(tags+`message B {}`), a(`message B {} `+tags)
	for _, c := range []struct {
		a, b string
		same bool
	}{
		{a(tags), a(`repeated .A.TagsEntry tags = 1; ` + tagsEntry), true},
		{mapFirst, mapLast, true},
		{mapFirst, toBase64(t, compiled(t, mapLast)), true},
		{mapFirst, toBase64(t, compiled(t, mapFirst)), false},
		{a(`repeated TagsEntry tags = 1; ` + tagsEntry + `message B {}`), toBase64(t, compiled(t, mapFirst)), true},
		{validFiles[3], toBase64(t, compiled(t, validFiles[3])), true},
		{a(`oneof o { A a = 1; } oneof p { bool b = 2; }`), a(`oneof p { bool b = 2; } oneof o { .A a = 1; }`), true},
		{`message A { optional double d = 1 [default = 0x10]; }`, proto2 + `message A { optional double d = 1 [default = 16.0]; }`, true},
		{a(`reserved 3, 1, 2; reserved "b", "a";`), a(`reserved "a", "b"; reserved 1 to 3;`), true},
		{`enum F { C = 0; } enum E { A = 0; D = 2; B = 1; }`, `enum E { A = 0; B = 1; D = 2; } enum F { C = 0; }`, true},
		{`enum E { A = 0; B = 1; }`, `enum E { B = 1; A = 0; }`, false},
		{`message A {} message B {}`, `message B {} message A {}`, false},
		{a(`bool a = 1;`), a(`optional bool a = 1;`), false},
		{`message A { optional group G = 1 {} }`, `message A { optional G g = 1; message G {} }`, false},
	} {
		if same := mustParse(t, schema.Strict, c.a).LookupKey() == mustParse(t, schema.Strict, c.b).LookupKey(); same != c.same {
			t.Errorf("%s and %s: equal is %t", c.a, c.b, same)
		}
	}
	const root = `import "0.proto"; message B { optional A a = 1; }`
	if mustParse(t, schema.Strict, a("bool f = 1;"), root).LookupKey() == mustParse(t, schema.Strict, a("bytes f = 1;"), root).LookupKey() {
		t.Error("the key ignores the references")
	}
}

// part is a message, a map or a group of a random schema. A message has one integer field, with the part's number.
type part struct {
	form   string
	number int
	parts  []part
}

func drawParts(t *rapid.T, forms []string, depth int, next *int) (parts []part) {
	for _, form := range rapid.SliceOfN(rapid.SampledFrom(forms), depth/2, 3).Draw(t, "forms") {
		*next++
		p := part{form: form, number: *next}
		if form == "message" && depth > 0 {
			p.parts = drawParts(t, []string{"message", "map", "message", "map", "group"}, depth-1, next)
		}
		parts = append(parts, p)
	}
	return parts
}

// producer models a serializer with its own spelling of a schema.
type producer struct {
	// A serializer that sends a descriptor counts all nested types. Java's sends text and counts its message statements,
	// except for entry types if it normalizes.
	descriptor, normalize bool
	records               []record
}

type record struct {
	message part
	indexes []int
}

// spell returns a text for the parts, and adds a record for each message.
func (p *producer) spell(t *rapid.T, parts []part, parent []int) string {
	if rapid.IntRange(0, 3).Draw(t, "shuffle") == 3 {
		parts = rapid.Permutation(parts).Draw(t, "order")
	}
	var out strings.Builder
	index := 0
	for _, e := range parts {
		counts := p.descriptor
		switch {
		case e.form == "message":
			indexes := append(slices.Clone(parent), index)
			p.records, counts = append(p.records, record{e, indexes}), true
			fmt.Fprintf(&out, "message M%d { optional int32 f%[1]d = %[1]d; %s }", e.number, p.spell(t, e.parts, indexes))
		case e.form == "group":
			fmt.Fprintf(&out, "optional group G%d = %[1]d {}", e.number)
		case p.descriptor || rapid.Bool().Draw(t, "short"):
			fmt.Fprintf(&out, "map<bool, bool> f%d = %[1]d;", e.number)
		default:
			counts = !p.normalize
			fmt.Fprintf(&out, `repeated F%dEntry f%[1]d = %[1]d;
				message F%[1]dEntry { option map_entry = true; optional bool key = 1; optional bool value = 2; }`, e.number)
		}
		if counts {
			index++
		}
	}
	return out.String()
}

// encode sets every field, and returns the members that the JSON must have.
func (r record) encode() (data []byte, members []string) {
	data = binary.AppendVarint(nil, int64(len(r.indexes)))
	for _, index := range r.indexes {
		data = binary.AppendVarint(data, int64(index))
	}
	data = append(protowire.AppendTag(data, protowire.Number(r.message.number), protowire.VarintType), 7)
	members = []string{fmt.Sprintf(`"f%d":7`, r.message.number)}
	for _, e := range r.message.parts {
		switch number := protowire.Number(e.number); e.form {
		case "map":
			data = append(protowire.AppendTag(data, number, protowire.BytesType), "\x04\x08\x01\x10\x01"...)
			members = append(members, fmt.Sprintf(`"f%d":{"true":true}`, number))
		case "group":
			data = protowire.AppendGroup(protowire.AppendTag(data, number, protowire.StartGroupType), number, nil)
			members = append(members, fmt.Sprintf(`"G%d":{}`, number))
		}
	}
	return data, members
}

var blocks = regexp.MustCompile(`message (\w+) \{|[{}]`)

// nameAt follows message indexes as a deserializer does, which never looks at the data.
func nameAt(t rapid.TB, source string, indexes []int) (name string) {
	if !strings.Contains(source, "{") {
		messages := decoded(t, source).MessageType
		for _, i := range indexes {
			name, messages = messages[i].GetName(), messages[i].NestedType
		}
		return name
	}
	at := []int{-1}
	for _, match := range blocks.FindAllStringSubmatch(source, -1) {
		if match[0] == "}" {
			at = at[:len(at)-1]
			continue
		}
		if match[1] != "" {
			at[len(at)-1]++
			if slices.Equal(at, indexes) {
				return match[1]
			}
		}
		at = append(at, -1)
	}
	return ""
}

func (r record) checkDecoded(t rapid.TB, text string, stored *Schema) {
	for _, source := range []string{text, stored.Serialized()} {
		if got, want := nameAt(t, source, r.indexes), fmt.Sprint("M", r.message.number); got != want {
			t.Fatalf("the indexes %v of %s name %q in\n%s", r.indexes, want, got, source)
		}
	}
	data, members := r.encode()
	got := toJSON(stored, string(data))
	if slices.ContainsFunc(members, func(m string) bool { return !strings.Contains(got, m) }) {
		t.Fatalf("got %s, want %s with\n%s", got, members, text)
	}
}

func TestEverySchemaThatAProducerFindsDecodesItsRecords(t *testing.T) {
	testsize.FullOnly(t)
	rapid.Check(t, func(r *rapid.T) {
		parts := drawParts(r, []string{"message"}, 2, new(int))
		producers := make([]producer, 4)
		sent := make([]*Schema, 4)
		stored := map[string]*Schema{}
		for i := range producers {
			p := &producers[i]
			p.descriptor, p.normalize = rapid.Bool().Draw(r, "descriptor"), rapid.Bool().Draw(r, "normalize")
			text := proto2 + p.spell(r, parts, nil)
			if p.descriptor {
				file := compiled(t, text)
				file.Name = new("file.proto")
				text = toBase64(t, file)
			}
			sent[i] = mustParse(r, schema.Lenient, text)
			stored[text] = sent[i] // as another registry may have stored it
			stored[sent[i].Text(p.normalize)] = mustParse(r, schema.Lenient, sent[i].Text(p.normalize))
		}
		for i, p := range producers {
			key := sent[i].LookupKey()
			if p.normalize {
				key = sent[i].NormalizedLookupKey()
			}
			if own := sent[i].Text(p.normalize); stored[own].LookupKey() != key {
				r.Fatalf("printing changes the key of\n%s", own)
			}
			for text, s := range stored {
				if s.Text(false) == sent[i].Text(p.normalize) || s.LookupKey() == key {
					for _, record := range p.records {
						record.checkDecoded(r, text, s)
					}
				}
			}
		}
	})
}
