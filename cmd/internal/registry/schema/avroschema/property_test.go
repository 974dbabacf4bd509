package avroschema

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/avro"
	"pgregory.net/rapid"

	"seedlog/cmd/internal/registry/schema"
)

// sample is a random type, with a function that appends random data of that type.
type sample struct {
	text string
	data func(to []byte) []byte
}

type sampler struct {
	*rapid.T
	names int
}

func (s *sampler) name() string {
	s.names++
	return fmt.Sprint("T", s.names)
}

func (s *sampler) long(text string, low, high int64) sample {
	return sample{text, func(to []byte) []byte { return binary.AppendVarint(to, rapid.Int64Range(low, high).Draw(s.T, "long")) }}
}

func (s *sampler) raw(text string, size int) sample {
	return sample{text, func(to []byte) []byte {
		return append(to, rapid.SliceOfN(rapid.Byte(), size, size).Draw(s.T, "raw")...)
	}}
}

func (s *sampler) bytes(text string, size int) sample {
	return sample{text, func(to []byte) []byte { return appendBytes(to, s.raw("", size).data(nil)) }}
}

func (s *sampler) scalar() sample {
	const maxInt, maxLong = 1<<31 - 1, 1<<63 - 1
	named := func(size int, logical string) sample {
		return s.raw(fmt.Sprintf(`{'type':'fixed','name':'%s','size':%d,'logicalType':%s}`, s.name(), size, logical), size)
	}
	choices := []sample{
		{`'boolean'`, func(to []byte) []byte { return append(to, rapid.ByteMax(1).Draw(s.T, "boolean")) }},
		{`'string'`, func(to []byte) []byte { return appendBytes(to, rapid.String().Draw(s.T, "string")) }},
		s.long(`'int'`, -maxInt-1, maxInt), s.long(`'long'`, -maxLong-1, maxLong), s.raw(`'float'`, 4), s.raw(`'double'`, 8),
		s.long(enum(s.name(), `['A','B']`), 0, 1), s.bytes(`'bytes'`, 4),
		s.bytes(decimalOf(30, 3), 9), s.bytes(connectDecimalOf(-3), 2), s.bytes(connectDecimalOf(127), 2),
		named(5, `'none'`), named(16, `'uuid'`), named(12, `'duration'`),
		s.long(logicalOf("int", "date"), -maxInt-1, maxInt), s.long(logicalOf("int", "time-millis"), -maxInt-1, maxInt),
		s.long(logicalOf("long", "time-micros"), -maxLong-1, maxLong),
	}
	for _, name := range []string{"timestamp-millis", "timestamp-micros", "timestamp-nanos", "local-timestamp-millis"} {
		choices = append(choices, s.long(logicalOf("long", name), -maxLong-1, maxLong))
	}
	return choices[rapid.IntRange(0, len(choices)-1).Draw(s.T, "scalar")]
}

// union has a branch for each kind of JSON value, so that the branch does not depend on a preference.
func (s *sampler) union(depth int) sample {
	branches := []sample{s.raw(`'null'`, 0), s.scalar(), s.collection(array, depth), s.record(depth)}
	return sample{"[" + repeat(len(branches), func(i int) string { return branches[i].text }) + "]", func(to []byte) []byte {
		i := rapid.IntRange(0, len(branches)-1).Draw(s.T, "branch")
		return branches[i].data(binary.AppendVarint(to, int64(i)))
	}}
}

func (s *sampler) record(depth int) sample {
	fields := make([]sample, rapid.IntRange(0, 4).Draw(s.T, "fields"))
	for i := range fields {
		fields[i] = s.any(depth - 1)
	}
	text := record(s.name(), repeat(len(fields), func(i int) string { return member(fmt.Sprint("f", 9-i), fields[i].text) }))
	return sample{text, func(to []byte) []byte {
		for _, f := range fields {
			to = f.data(to)
		}
		return to
	}}
}

// collection writes blocks of one item.
func (s *sampler) collection(of func(string) string, depth int) sample {
	item, keyed := s.any(depth-1), of("") == mapOf("")
	return sample{of(item.text), func(to []byte) []byte {
		for i := range rapid.IntRange(0, 3).Draw(s.T, "items") {
			to = append(to, 2)
			if keyed {
				to = appendBytes(to, fmt.Sprint("k", i))
			}
			to = item.data(to)
		}
		return append(to, 0)
	}}
}

func (s *sampler) any(depth int) sample {
	switch kind := rapid.IntRange(0, 5).Draw(s.T, "kind"); {
	case depth <= 0 || kind < 2:
		return s.scalar()
	case kind == 2:
		return s.union(depth)
	case kind == 3:
		return s.collection(array, depth)
	case kind == 4:
		return s.collection(mapOf, depth)
	}
	return s.record(depth)
}

func TestFromJSONReversesToJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		random := (&sampler{T: t}).record(3)
		s, err := parse(schema.Strict, random.text)
		if err != nil {
			t.Fatalf("%s: %v", random.text, err)
		}
		document, err := s.ToJSON(random.data(nil))
		if err != nil {
			t.Fatalf("%s: %v", random.text, err)
		}
		data, err := s.FromJSON(document)
		if err != nil {
			t.Fatalf("%s with %s: %v", random.text, document, err)
		}
		if again, err := s.ToJSON(data); !bytes.Equal(again, document) {
			t.Fatalf("%s: %s became %s, %v", random.text, document, again, err)
		}
	})
}

// The library is an independent implementation. It gets the underlying types, because it refuses some decimals.
func TestALibraryReadsTheDataOfFromJSON(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		random := (&sampler{T: t}).record(3)
		text := strings.ReplaceAll(q(random.text), "logicalType", "ignored")
		s := mustParse(t, text)
		library := avro.MustParse(text)
		data := random.data(nil)
		read := func(data []byte) string {
			var value any
			if rest, err := library.Decode(data, &value, avro.TaggedUnions()); err != nil || len(rest) > 0 {
				t.Fatalf("%s: %q is left of %q, %v", text, rest, data, err)
			}
			return fmt.Sprint(value)
		}
		document, err := s.ToJSON(data)
		if err != nil {
			t.Fatal(err)
		}
		if again, err := s.FromJSON(document); err != nil || read(again) != read(data) {
			t.Fatalf("%s: %q became %q, %v", text, data, again, err)
		}
	})
}

func FuzzSchema(f *testing.F) {
	for _, c := range encodings {
		f.Add(q(c.schema), []byte(q(c.document)), []byte(c.data))
	}
	recursive := record("a.R", defaulted("e", enum("b.E", `['A'],'aliases':['b.D']`), `'A'`), member("f", `['null','b.E','a.R']`))
	f.Add(q(recursive), []byte(`{"f":null}`), []byte{0, 0})
	f.Fuzz(func(t *testing.T, text string, document, data []byte) {
		s, err := Parse([]schema.Source{{Text: text}}, schema.Lenient)
		_, strictErr := Parse([]schema.Source{{Text: text}}, schema.Strict)
		if err != nil {
			if strictErr == nil {
				t.Fatalf("only Lenient refuses it: %v", err)
			}
			return
		}
		checkTexts(t, s)
		if s.(*parsed).CheckNormalizable() == nil && strictErr == nil {
			if _, err := Parse([]schema.Source{{Text: s.Text(true)}}, schema.Strict); err != nil {
				t.Fatalf("the normalized text is invalid: %v", err)
			}
		}
		if encoded, err := s.FromJSON(document); err == nil {
			if _, err := s.ToJSON(encoded); err != nil {
				t.Fatalf("the data of FromJSON cannot be read: %v", err)
			}
		}
		if decoded, err := s.ToJSON(data); err == nil && !json.Valid(decoded) {
			t.Fatalf("ToJSON wrote %s", decoded)
		}
	})
}

// checkTexts fails unless each Text is stable, and the plain one has no more problems with the schema than the schema has with itself.
func checkTexts(t *testing.T, s schema.Schema) {
	for _, normalize := range []bool{false, true} {
		text := s.Text(normalize)
		again, err := Parse([]schema.Source{{Text: text}}, schema.Lenient)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		if problems := again.Problems(s); again.Text(normalize) != text || (!normalize && len(problems) > len(s.Problems(s))) {
			t.Fatalf("%s became %s, with the problems %v", text, again.Text(normalize), problems)
		}
	}
}
