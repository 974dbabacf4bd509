// Package protoschema parses, prints and compares Protobuf schemas, and converts their data to and from JSON.
//
// A source, which is .proto text or a descriptor in Base64, is read into two forms:
//
//   - A tree of declarations keeps the spelling. Confluent's registry works on the spelling, so the stored text, the
//     validity and the compatibility of a schema come from the tree.
//   - A descriptor, linked by protodesc, has the meaning. It decodes data, and gives the look-up key and the risks.
//     The linker of protocompile is not used, because it refuses forms that registries store, such as options without
//     a definition and the entry types of maps.
package protoschema

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"seedlog/cmd/internal/registry/schema"
)

// rootPath names the last source in errors. Its own name has no meaning, and may be that of a reference.
const rootPath = "<schema>"

// javaFileName is the name of the file in a descriptor from Confluent's registry or its Java serializer.
const javaFileName = "default"

// Schema is a Protobuf file with its imports.
type Schema struct {
	files            *files
	references       []schema.Source
	tree             *decl
	text, normalized string
	// source is what the tree was made from.
	source *sourceFile
	// countsEntries says that normalizing must keep the entry types of maps, because the serializer counts them anyway.
	countsEntries bool

	// root and canonical are valid unless the schema is unusable.
	unusable  error
	root      protoreflect.FileDescriptor
	canonical *descriptorpb.FileDescriptorProto
}

// Parse parses the last of the sources, and returns a *Schema. Each source comes after those that it imports.
func Parse(sources []schema.Source, rigor schema.Rigor) (schema.Schema, error) {
	if len(sources) == 0 {
		return nil, errors.New("there is no schema")
	}
	if rigor == schema.Standard {
		rigor = schema.Strict // Confluent's rules refuse no valid file
	}
	references := sources[:len(sources)-1]
	text := sources[len(sources)-1].Text
	s, err := compile(references, text)
	if err != nil {
		return nil, err
	}
	if err := checkFields(s.tree, rigor); err != nil {
		return nil, err
	}
	if _, binary := fromBase64(text); s.text != text && (binary || rigor == schema.Strict) {
		if err := s.checkPrinted(s.text, rigor); err != nil {
			return nil, err
		}
	}
	return s, nil
}

func compile(references []schema.Source, text string) (*Schema, error) {
	s := &Schema{files: newFiles(), references: slices.Clone(references)}
	for _, reference := range references {
		if err := s.addReference(reference); err != nil {
			return nil, fmt.Errorf("its reference %q: %w", reference.Name, err)
		}
	}
	source, err := s.files.read(schema.Source{Name: rootPath, Text: text})
	if err != nil {
		return nil, err
	}
	s.tree = source.tree
	s.source = source
	if source.exactTree != nil {
		symbols{}.addFile(source.exactTree) // sets the scopes
	}
	s.files.symbols.addFile(s.tree)
	s.root, err = s.files.add(source.descriptor)
	// Only linking checks that the names in a descriptor can be printed.
	if err != nil && (source.binary || isLimit(err)) {
		return nil, cmp.Or(s.unusable, err)
	}
	if err != nil {
		s.unusable = cmp.Or(s.unusable, err)
		return s, s.print(source)
	}
	s.unusable = nil // the root does not need the references that failed
	if s.canonical, err = s.files.canonical(s.root); err != nil {
		return nil, err
	}
	return s, s.print(source)
}

// addReference records in s.unusable why a reference cannot be linked.
func (s *Schema) addReference(reference schema.Source) error {
	if reference.Name == rootPath {
		return errors.New("a reference cannot have this name")
	}
	if _, known := s.files.references[reference.Name]; known {
		return nil
	}
	s.files.references[reference.Name] = sha256.Sum256([]byte(reference.Text))
	source, err := s.files.read(reference)
	if err != nil {
		return err
	}
	s.files.symbols.addFile(source.tree)
	if _, err := s.files.add(source.descriptor); isLimit(err) {
		return err
	} else if err != nil && s.unusable == nil {
		s.unusable = fmt.Errorf("its reference %q: %w", reference.Name, err)
	}
	return nil
}

func isLimit(err error) bool {
	return errors.Is(err, errExpanded) || errors.Is(err, errLongName) || errors.Is(err, errImportPaths)
}

// print sets both texts. It fails for a type that is not defined.
func (s *Schema) print(source *sourceFile) (err error) {
	// No text says all that a descriptor with a group does: Java's clients give a group statement no message index, and a
	// message statement has another encoding. They can read a descriptor in place of a text.
	if source.binary && hasGroup(source.descriptor) {
		s.text = s.Serialized()
		s.normalized = s.text
		s.countsEntries = true
		return nil
	}
	// With normalizing, only Java's serializer leaves entry types out of its message indexes.
	s.countsEntries = source.binary && source.ownName != javaFileName && s.entriesShiftMessages()
	n := normalizer{symbols: s.files.symbols, keepEntries: s.countsEntries}
	normal := n.file(s.tree)
	if n.err != nil {
		return cmp.Or(s.unusable, n.err) // the linker also names the missing references
	}
	if s.text, err = printFile(s.tree); err != nil {
		return err
	}
	s.normalized, err = printFile(normal)
	return err
}

func hasGroup(file *descriptorpb.FileDescriptorProto) bool {
	for _, element := range elements(file) {
		if field, ok := element.(*descriptorpb.FieldDescriptorProto); ok && isGroup(field) {
			return true
		}
	}
	return false
}

// checkFields applies the rules of Confluent's parser that protocompile's parser leaves to later steps.
func checkFields(parent *decl, rigor schema.Rigor) error {
	needsLabel := isProto2(parent.file.label) && parent.kind != kindOneof && parent.kind != kindMethod
	for _, d := range parent.children {
		switch {
		case d.number == noNumber || d.number > math.MaxInt32:
			return fmt.Errorf("the field %s has no valid number", join(parent.scope, d.name))
		case rigor == schema.Lenient || d.kind != kindField || d.keyType != "":
		case d.label == "" && needsLabel:
			return fmt.Errorf("the field %s has no label, which proto2 needs", join(d.scope, d.name))
		case d.label == "required" && !isProto2(d.file.label):
			return fmt.Errorf("the field %s is required, which only proto2 allows", join(d.scope, d.name))
		}
		if err := checkFields(d, rigor); err != nil {
			return err
		}
	}
	return nil
}

// checkPrinted checks that a registry can read a text of this schema again. It fails for a descriptor that .proto text
// cannot express, and for a schema that printing takes beyond a limit.
func (s *Schema) checkPrinted(text string, rigor schema.Rigor) error {
	bytes := len(text)
	for _, reference := range s.references {
		bytes += len(reference.Text)
	}
	if rigor == schema.Strict && bytes > schema.SourceMaxBytes {
		return fmt.Errorf("as .proto text, it is larger than %d MiB with its references", schema.SourceMaxBytes>>20)
	}
	again, err := compile(s.references, text)
	if err == nil && s.unusable == nil {
		err = again.unusable
	}
	if err != nil {
		return fmt.Errorf("when printed as .proto text: %w", err)
	}
	return nil
}

// CheckNormalizable fails if Text(true) must not be stored, because it is too large or cannot be read again.
func (s *Schema) CheckNormalizable() error { return s.checkPrinted(s.normalized, schema.Strict) }

// CheckStorable is like CheckNormalizable for Stored(true).
func (s *Schema) CheckStorable() error { return s.checkPrinted(s.Stored(true), schema.Strict) }

// CheckUsable fails for a schema that Confluent's registry accepts although it is not valid Protobuf, such as one with
// the same number for two fields. Such a schema has a text and can be compared, but converts no data.
func (s *Schema) CheckUsable() error {
	if s.unusable != nil {
		return fmt.Errorf("the schema is not valid Protobuf: %w", s.unusable)
	}
	return nil
}

// Text returns .proto text without comments, as Confluent's registry prints it. Every message keeps its message
// indexes, except as NormalizingMovesMessages says. A descriptor with a group stays a descriptor.
func (s *Schema) Text(normalize bool) string {
	if normalize {
		return s.normalized
	}
	return s.text
}

// JavaText is like Text(false), but also prints a descriptor with a group. It is empty if that fails.
func (s *Schema) JavaText() string {
	text, err := printFile(s.tree)
	if err != nil {
		return ""
	}
	return text
}

// Format returns the schema as the registry's format parameter asks for it.
func (s *Schema) Format(name string) (string, error) {
	switch strings.ToLower(name) {
	case "", "default":
		return s.text, nil
	case "ignore_extensions":
		return printFile(withoutExtensions(s.tree))
	case "serialized":
		return s.Serialized(), s.CheckUsable()
	}
	return "", fmt.Errorf("a Protobuf schema has the formats default, ignore_extensions and serialized, but not %.100q", name)
}

// Serialized returns the FileDescriptorProto in Base64 with full type names, or nothing for an unusable schema. The
// types of map<K, V> and of groups come last, so that the other messages have the same indexes as in the text.
func (s *Schema) Serialized() string {
	if s.unusable != nil {
		return ""
	}
	file := proto.CloneOf(s.canonical)
	file.Name = new(javaFileName) // deserializers give the file of a reference the name of the reference
	s.moveImpliedLast(file.GetPackage(), file.MessageType)
	for _, element := range elements(file) {
		takeUninterpreted(element) // a descriptor pool may refuse them
		dropEmptyOptions(element)
	}
	return serialize(file)
}

func (s *Schema) moveImpliedLast(scope string, messages []*descriptorpb.DescriptorProto) {
	var declared, implied []*descriptorpb.DescriptorProto
	for _, m := range messages {
		name := join(scope, m.GetName())
		s.moveImpliedLast(name, m.NestedType)
		if s.files.implied[name] {
			implied = append(implied, m)
		} else {
			declared = append(declared, m)
		}
	}
	copy(messages, append(declared, implied...))
}

func serialize(file *descriptorpb.FileDescriptorProto) string {
	// Encoding fails only for values that compile has decoded before.
	data, _ := proto.MarshalOptions{AllowPartial: true, Deterministic: true}.Marshal(file)
	return base64.StdEncoding.EncodeToString(data)
}

// recordFile returns the file that has the messages of records. Confluent's Java client looks through a schema that
// defines nothing and has one public import.
func (s *Schema) recordFile() protoreflect.FileDescriptor {
	public := s.canonical.GetPublicDependency()
	if s.root.Messages().Len()+s.root.Enums().Len() == 0 && len(public) == 1 {
		return s.root.Imports().Get(int(public[0])).FileDescriptor
	}
	return s.root
}
