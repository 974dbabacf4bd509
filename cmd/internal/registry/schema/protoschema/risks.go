package protoschema

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"seedlog/cmd/internal/registry/schema"
)

// Risks returns the changes that Problems accepts, although this schema may lose or misread data of the writer.
func (s *Schema) Risks(writer schema.Schema) []schema.Problem {
	other, ok := writer.(*Schema)
	switch {
	case !ok:
		return nil
	case s.unusable != nil:
		return []schema.Problem{{Path: "/", Reason: "the reader is not valid Protobuf: " + s.unusable.Error()}}
	case other.unusable != nil:
		return []schema.Problem{{Path: "/", Reason: "the writer is not valid Protobuf: " + other.unusable.Error()}}
	}
	risks := s.compareEncodings(other)
	for _, refused := range s.Problems(writer) {
		risks = slices.DeleteFunc(risks, func(p schema.Problem) bool { return strings.HasPrefix(p.Path+"/", refused.Path+"/") })
	}
	return risks
}

// Reads reports whether this schema has the writer's package and messages, and decodes each of their fields that it has.
func (s *Schema) Reads(writer schema.Schema) bool {
	other, ok := writer.(*Schema)
	if !ok || s.unusable != nil || other.unusable != nil {
		return false
	}
	return s.recordFile().Package() == other.recordFile().Package() && len(s.compareEncodings(other)) == 0
}

func (s *Schema) compareEncodings(other *Schema) []schema.Problem {
	c := comparison{reader: s.recordFile(), writer: other.recordFile(), seen: map[[2]protoreflect.MessageDescriptor]bool{}}
	c.declarations(nil, c.reader.Messages(), c.writer.Messages())
	for _, w := range other.files.extensions {
		if r := s.files.extended[keyOf(w)]; r != nil && w.ContainingMessage().ParentFile().Package() != "google.protobuf" {
			c.field(&path{name: "[" + string(r.FullName()) + "]"}, r, w)
		}
	}
	return c.problems
}

func (p *path) to(d protoreflect.Descriptor) *path { return &path{p, string(d.Name())} }

// comparison compares the encodings of two files. In its methods, r belongs to the reader and w to the writer.
type comparison struct {
	findings
	reader, writer protoreflect.FileDescriptor
	seen           map[[2]protoreflect.MessageDescriptor]bool
}

// declarations compares messages by name, because a record can have any of them as its type.
func (c *comparison) declarations(at *path, readers, writers protoreflect.MessageDescriptors) {
	for w := range each(writers) {
		switch r := readers.ByName(w.Name()); {
		case w.IsMapEntry():
		case r == nil:
			c.report(at.to(w), "the reader lacks this message of the writer")
		default:
			c.message(at.to(w), r, w)
			c.declarations(at.to(w), r.Messages(), w.Messages())
		}
	}
}

func (c *comparison) message(at *path, r, w protoreflect.MessageDescriptor) {
	pair := [2]protoreflect.MessageDescriptor{r, w}
	if r == w || c.seen[pair] || len(c.problems) == schema.ProblemsMax {
		return
	}
	c.seen[pair] = true
	for field := range each(r.Fields()) {
		if written := w.Fields().ByNumber(field.Number()); written != nil {
			c.field(at.to(field), field, written)
		} else if isRequired(field) {
			c.report(at.to(field), "the reader's field %d is required, and the writer lacks it", field.Number())
		}
	}
	for field := range each(w.Fields()) {
		if isRequired(field) && r.Fields().ByNumber(field.Number()) == nil {
			c.report(at.to(field), "the writer's field %d is required, and the reader lacks it", field.Number())
		}
	}
	for oneof := range each(r.Oneofs()) {
		c.joinedFields(at, oneof, w)
	}
	for oneof := range each(w.Oneofs()) {
		c.lostAlternatives(at, r, oneof)
	}
}

func isRequired(f protoreflect.FieldDescriptor) bool { return f.Cardinality() == protoreflect.Required }

// joinedFields reports a oneof of the reader with fields that the writer can set together.
func (c *comparison) joinedFields(at *path, r protoreflect.OneofDescriptor, w protoreflect.MessageDescriptor) {
	var first protoreflect.FieldDescriptor
	for field := range each(r.Fields()) {
		switch written := w.Fields().ByNumber(field.Number()); {
		case written == nil:
		case first == nil:
			first = written
		case written.ContainingOneof() == nil || written.ContainingOneof() != first.ContainingOneof():
			c.report(at.to(field), "the reader has this field in the oneof %s with %s, and the writer can set both", r.Name(), first.Name())
			return
		}
	}
}

// lostAlternatives reports the fields that the reader lacks of a oneof of the writer, unless the whole oneof is gone.
func (c *comparison) lostAlternatives(at *path, r protoreflect.MessageDescriptor, w protoreflect.OneofDescriptor) {
	var lost []protoreflect.FieldDescriptor
	for field := range each(w.Fields()) {
		if r.Fields().ByNumber(field.Number()) == nil {
			lost = append(lost, field)
		}
	}
	if w.IsSynthetic() || (len(lost) == w.Fields().Len() && r.Oneofs().ByName(w.Name()) == nil) {
		return
	}
	for _, field := range lost {
		c.report(at.to(field), "the writer has field %d in the oneof %s, and the reader lacks it", field.Number(), w.Name())
	}
}

func (c *comparison) field(at *path, r, w protoreflect.FieldDescriptor) {
	switch {
	case !interchangeable(r, w):
		c.report(at, "the reader's field %d is %s, and the writer's is %s", r.Number(), describe(r), describe(w))
		return
	case isRequired(r) && !isRequired(w):
		c.report(at, "the reader's field %d is required, and the writer's is not", r.Number())
	}
	// Two messages that the files themselves declare are compared under their own path.
	if m := r.Message(); m != nil && (w.IsMap() || m.ParentFile() != c.reader || w.Message().ParentFile() != c.writer) {
		c.message(at, m, w.Message())
	}
}

// interchangeable compares the types and labels of two fields, but not the fields of their messages.
func interchangeable(r, w protoreflect.FieldDescriptor) bool {
	sameLabel := (r.Cardinality() == protoreflect.Repeated) == (w.Cardinality() == protoreflect.Repeated)
	switch kind := family(r.Kind()); {
	case kind != family(w.Kind()):
		return false
	case r.IsMap() && w.IsMap():
		return true
	case r.IsMap() || w.IsMap(): // Karapace stores a map as a list of entries
		return sameLabel && localName(r.Message()) == localName(w.Message())
	case r.Message() != nil:
		return localName(r.Message()) == localName(w.Message())
	default: // repeated numbers can be packed, which a single number cannot
		return sameLabel || kind == protoreflect.BytesKind
	}
}

// family returns one kind for all that can read each other's encoding.
func family(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	}
	return kind
}

// localName leaves out the package, which a message in a reference may change.
func localName(m protoreflect.MessageDescriptor) string {
	return strings.TrimPrefix(string(m.FullName()), string(m.ParentFile().Package())+".")
}

func describe(f protoreflect.FieldDescriptor) string {
	text := f.Kind().String()
	switch {
	case f.IsMap():
		return fmt.Sprintf("map<%s, %s>", describe(f.MapKey()), describe(f.MapValue()))
	case f.Message() != nil:
		text += " " + string(f.Message().FullName())
	case f.Enum() != nil:
		text += " " + string(f.Enum().FullName())
	}
	if f.IsList() {
		return "repeated " + text
	}
	return text
}
