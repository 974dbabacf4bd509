package protoschema

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"seedlog/cmd/internal/registry/schema"
)

// Problems applies Confluent's rules for Protobuf. A path begins with the message, as in /Order/address/zip.
//
// The rules compare declarations and not their encoding. They ignore groups, extensions, and the type of a field that
// enters or leaves a oneof. Risks reports those.
func (s *Schema) Problems(writer schema.Schema) []schema.Problem {
	other, ok := writer.(*Schema)
	if !ok {
		return []schema.Problem{{Path: "/", Reason: "the reader is a Protobuf schema, and the writer is not"}}
	}
	v := verdict{reader: s, writer: other, seen: map[[2]*decl]bool{}}
	if s.tree.name != other.tree.name {
		v.report(nil, "the reader's package is %q, and the writer's is %q", s.tree.name, other.tree.name)
	}
	v.message(nil, s.tree, other.tree)
	return v.problems
}

// WithMapsRestored returns a copy for Problems in which `repeated TagsEntry tags` counts as a map, even if TagsEntry lacks
// the option map_entry. Karapace stores maps in that form, which Confluent's rules find incompatible with the original.
func (s *Schema) WithMapsRestored() (schema.Schema, error) {
	restored, err := compile(s.references, s.text)
	if err != nil {
		return nil, err
	}
	for _, message := range restored.files.symbols {
		for _, field := range message.all(kindField) {
			entry := restored.files.symbols.findType(field.scope, field.typeName)
			if entry != nil && field.label == "repeated" && entry.scope == join(field.scope, entryName(field.name)) {
				entry.asMap = entryAsMap(entry)
			}
		}
	}
	return restored, nil
}

// path is a list from a field up to its top-level message. Nil is the whole schema.
type path struct {
	parent *path
	name   string
}

func (p *path) String() string {
	var names []string
	for ; p != nil; p = p.parent {
		names = append(names, p.name)
	}
	slices.Reverse(names)
	return "/" + strings.Join(names, "/")
}

type findings struct{ problems []schema.Problem }

func (f *findings) report(at *path, format string, args ...any) {
	if len(f.problems) < schema.ProblemsMax {
		f.problems = append(f.problems, schema.Problem{Path: at.String(), Reason: fmt.Sprintf(format, args...)})
	}
}

// verdict collects the problems of two schemas. In its methods, r belongs to the reader and w to the writer.
type verdict struct {
	findings
	reader, writer *Schema
	seen           map[[2]*decl]bool
}

// message compares two messages or files. It pairs the messages in them by name, because each can be a record's type.
func (v *verdict) message(at *path, r, w *decl) {
	if r == w || v.seen[[2]*decl{r, w}] || len(v.problems) == schema.ProblemsMax {
		return
	}
	v.seen[[2]*decl{r, w}] = true
	v.fields(at, r, w)
	v.oneofs(at, r, w)
	nested := byName(r.all(kindMessage))
	for _, written := range w.all(kindMessage) {
		if read := nested[written.name]; read != nil {
			v.message(&path{at, written.name}, read, written)
		} else if written.asMap == nil {
			v.report(&path{at, written.name}, "the reader lacks this message of the writer")
		}
	}
}

// fields compares the fields outside oneofs.
func (v *verdict) fields(at *path, r, w *decl) {
	read := byNumber(append(r.all(kindField), alternatives(r)...))
	written := byNumber(w.all(kindField))
	for _, field := range r.all(kindField) {
		if other := written[field.number]; other != nil {
			v.field(&path{at, field.name}, field, other)
		} else if field.label == "required" {
			v.report(&path{at, field.name}, "the reader's field %d is required, and the writer may leave it out", field.number)
		}
	}
	for _, field := range w.all(kindField) {
		if field.label == "required" && read[field.number] == nil {
			v.report(&path{at, field.name}, "the writer's field %d is required, and the reader lacks it", field.number)
		}
	}
}

// alternatives returns the fields of all oneofs of a message.
func alternatives(message *decl) (fields []*decl) {
	for _, oneof := range message.all(kindOneof) {
		fields = append(fields, oneof.all(kindField)...)
	}
	return fields
}

func (v *verdict) oneofs(at *path, r, w *decl) {
	outside := byNumber(w.all(kindField))
	inside := byNumber(alternatives(w))
	written := byName(w.all(kindOneof))
	for _, oneof := range r.all(kindOneof) {
		known := slices.DeleteFunc(oneof.all(kindField), func(f *decl) bool { return outside[f.number] == nil && inside[f.number] == nil })
		for _, field := range slices.Backward(known) {
			if outside[field.number] != nil && len(known) > 1 {
				v.report(&path{at, field.name}, "the reader has this field in the oneof %s, and the writer can set it with another of its fields", oneof.name)
				break
			}
		}
		if other := written[oneof.name]; other != nil {
			delete(written, oneof.name)
			v.oneof(at, oneof, other)
		}
	}
}

func (v *verdict) oneof(at *path, r, w *decl) {
	read := byNumber(r.all(kindField))
	for _, field := range w.all(kindField) {
		if other := read[field.number]; other != nil {
			v.field(&path{at, other.name}, other, field)
		} else {
			v.report(&path{at, field.name}, "the writer has field %d in the oneof %s, and the reader does not", field.number, w.name)
		}
	}
}

func (v *verdict) field(at *path, r, w *decl) {
	number := r.number
	r, w = v.reader.files.symbols.withMapType(r), v.writer.files.symbols.withMapType(w)
	sameKey := family(protoreflect.Kind(scalarType(r.keyType))) == family(protoreflect.Kind(scalarType(w.keyType)))
	if !sameKey || !v.sameType(at, r, w) {
		v.report(at, "the reader's field %d is %s, and the writer's is %s", number, r.typeText(), w.typeText())
	}
}

// sameType compares the types and labels of two fields. It reports the problems within their messages itself.
func (v *verdict) sameType(at *path, r, w *decl) bool {
	read := v.reader.files.symbols.findType(r.scope, r.typeName)
	written := v.writer.files.symbols.findType(w.scope, w.typeName)
	switch encoding := familyOf(r, read); {
	case encoding != familyOf(w, written):
		return false
	case encoding != protoreflect.MessageKind:
		labelChanged := r.label != "" && w.label != "" && r.label != w.label
		return !labelChanged || encoding == protoreflect.BytesKind
	case read == nil || written == nil:
		return r.typeName == w.typeName
	case strings.TrimPrefix(read.scope, read.file.name+".") != strings.TrimPrefix(written.scope, written.file.name+"."):
		return false
	case read.file != v.reader.tree || written.file != v.writer.tree: // otherwise they are compared under their own path
		v.message(at, read, written)
	}
	return true
}

func familyOf(field, definition *decl) protoreflect.Kind {
	if t := scalarType(field.typeName); t != 0 {
		return family(protoreflect.Kind(t))
	}
	if definition != nil && definition.kind == kindEnum {
		return family(protoreflect.EnumKind)
	}
	return protoreflect.MessageKind
}
