package protoschema

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"seedlog/cmd/internal/registry/schema"
)

var _ schema.Indexed = (*Schema)(nil)

// LookupKey is equal for the spellings of a schema that give each message the same indexes and the same encoding,
// such as a .proto file and the descriptor of its generated class. It is not stable across releases.
func (s *Schema) LookupKey() string {
	return s.key(s.messageIndexes(s.tree, false), s.files.references)
}

// NormalizedLookupKey is the LookupKey of a request that asks for normalizing. It has the message indexes of
// Text(true). Compare it with the LookupKey of a stored schema, whose indexes are always those of its own text.
func (s *Schema) NormalizedLookupKey() string {
	return s.key(s.messageIndexes(s.tree, !s.countsEntries), s.files.references)
}

// TopLevelKey is equal for a .proto file and the descriptor of its generated class, even if a nested message follows a map.
// It covers the paths of the imports, but not their contents.
func (s *Schema) TopLevelKey() string { return s.key(s.messageNames(s.tree), nil) }

// OrderKey leaves out what printing changes: the places of oneofs and groups among the fields, and of public imports among
// the others. It also leaves out the order of nested messages, which the other keys cover.
func (s *Schema) OrderKey() string {
	if s.unusable != nil {
		return ""
	}
	file := proto.CloneOf(s.canonical)
	if len(file.PublicDependency)+len(file.WeakDependency) > 0 {
		sortImports(file)
	}
	for _, element := range elements(file) {
		takeUninterpreted(element)
		dropEmptyOptions(element)
		if m, ok := element.(*descriptorpb.DescriptorProto); ok {
			sortBy(m.Field, printedPlace)
			renumberOneofs(m)
			sortBy(m.NestedType, (*descriptorpb.DescriptorProto).GetName)
			sortExtensions(m.Extension)
		}
	}
	sortExtensions(file.Extension) // a descriptor is printed with one block for each extended message
	return fmt.Sprintf("%x", sha256.Sum256([]byte(serialize(file))))
}

// printedPlace orders the fields of a message as the printer does.
func printedPlace(field *descriptorpb.FieldDescriptorProto) int {
	group := 0
	if isGroup(field) {
		group = 1
	}
	if inOneof(field) {
		return 2 + 2*int(field.GetOneofIndex()) + group
	}
	return group
}

// NormalizingMovesMessages says whether a message has other indexes in Text(true) than in Text(false). Such a schema may
// be normalized only if its serializer has asked for that, because only then does it write the new indexes.
func (s *Schema) NormalizingMovesMessages() bool { return !s.countsEntries && s.entriesShiftMessages() }

func (s *Schema) entriesShiftMessages() bool {
	return !slices.Equal(s.messageIndexes(s.tree, false), s.messageIndexes(s.tree, true))
}

// messageIndexes lists the messages that can be the type of a record, each with its index in its parent.
func (s *Schema) messageIndexes(parent *decl, skipEntries bool) (indexes []string) {
	for i, m := range slices.DeleteFunc(parent.all(kindMessage), func(m *decl) bool { return skipEntries && m.asMap != nil }) {
		if m.asMap == nil && !s.files.groups[m.scope] {
			indexes = append(indexes, fmt.Sprint(m.scope, "=", i))
			indexes = append(indexes, s.messageIndexes(m, skipEntries)...)
		}
	}
	return indexes
}

// messageNames lists the messages that can be the type of a record, in their order.
func (s *Schema) messageNames(parent *decl) (names []string) {
	for _, m := range parent.all(kindMessage) {
		if m.asMap == nil && !s.files.groups[m.scope] {
			names = append(names, m.scope)
			names = append(names, s.messageNames(m)...)
		}
	}
	return names
}

func (s *Schema) key(messages []string, references map[string][sha256.Size]byte) string {
	hash := sha256.New()
	fmt.Fprintln(hash, messages)
	for _, path := range slices.Sorted(maps.Keys(references)) {
		fmt.Fprintf(hash, "%q %x\n", path, references[path])
	}
	if s.unusable != nil || s.files.repaired[rootPath] { // no descriptor says all that the text does
		fmt.Fprint(hash, s.text)
	} else {
		fmt.Fprint(hash, serialize(sorted(s.canonical)))
	}
	return fmt.Sprintf("%x", hash.Sum(nil))
}

// sorted returns a copy in which everything is sorted whose order does not affect the encoding. It is only fit for hashing.
func sorted(canonical *descriptorpb.FileDescriptorProto) *descriptorpb.FileDescriptorProto {
	file := proto.CloneOf(canonical)
	for _, element := range elements(file) {
		options := takeUninterpreted(element)
		sortBy(options, optionName)
		for _, o := range options { // as text, 1.0 and 1 are equal
			addUninterpreted(optionsOf(element), &descriptorpb.UninterpretedOption{Name: o.Name, IdentifierValue: new(optionValue(o))})
		}
		switch e := element.(type) {
		case *descriptorpb.FileDescriptorProto:
			sortImports(e)
			sortBy(e.MessageType, (*descriptorpb.DescriptorProto).GetName)
			sortBy(e.EnumType, (*descriptorpb.EnumDescriptorProto).GetName)
			sortBy(e.Service, (*descriptorpb.ServiceDescriptorProto).GetName)
			sortExtensions(e.Extension)
		case *descriptorpb.DescriptorProto:
			sortBy(e.Field, (*descriptorpb.FieldDescriptorProto).GetNumber)
			renumberOneofs(e)
			sortBy(e.NestedType, (*descriptorpb.DescriptorProto).GetName)
			sortBy(e.EnumType, (*descriptorpb.EnumDescriptorProto).GetName)
			sortBy(e.ExtensionRange, (*descriptorpb.DescriptorProto_ExtensionRange).GetStart)
			sortExtensions(e.Extension)
			slices.Sort(e.ReservedName)
			e.ReservedRange = mergeRanges(e.ReservedRange, 0, func(a, b *descriptorpb.DescriptorProto_ReservedRange) { a.End = b.End })
		case *descriptorpb.EnumDescriptorProto:
			// The first value is the default, and the first of several aliases is the name in JSON.
			sortBy(e.Value[1:], (*descriptorpb.EnumValueDescriptorProto).GetNumber)
			slices.Sort(e.ReservedName)
			e.ReservedRange = mergeRanges(e.ReservedRange, 1, func(a, b *descriptorpb.EnumDescriptorProto_EnumReservedRange) { a.End = b.End })
		case *descriptorpb.ServiceDescriptorProto:
			sortBy(e.Method, (*descriptorpb.MethodDescriptorProto).GetName)
		}
	}
	return file
}

func sortBy[E any, K cmp.Ordered](list []E, key func(E) K) {
	slices.SortStableFunc(list, func(a, b E) int { return cmp.Compare(key(a), key(b)) })
}

// sortImports also drops repeated imports.
func sortImports(file *descriptorpb.FileDescriptorProto) {
	paths := slices.Compact(slices.Sorted(slices.Values(file.Dependency)))
	for i, index := range file.PublicDependency {
		if index >= 0 && int(index) < len(file.Dependency) {
			place, _ := slices.BinarySearch(paths, file.Dependency[index])
			file.PublicDependency[i] = int32(place)
		}
	}
	slices.Sort(file.PublicDependency)
	file.Dependency = paths
	file.PublicDependency = slices.Compact(file.PublicDependency)
	file.WeakDependency = nil
}

func sortExtensions(list []*descriptorpb.FieldDescriptorProto) {
	sortBy(list, (*descriptorpb.FieldDescriptorProto).GetNumber)
	sortBy(list, (*descriptorpb.FieldDescriptorProto).GetExtendee)
}

type numberRange interface {
	GetStart() int32
	GetEnd() int32
}

// mergeRanges sorts ranges and joins neighbours. gap is 1 if a range includes its end, and otherwise 0.
func mergeRanges[R numberRange](ranges []R, gap int32, extend func(first, next R)) (merged []R) {
	sortBy(ranges, R.GetStart)
	for _, next := range ranges {
		if last := len(merged) - 1; last >= 0 && merged[last].GetEnd()+gap == next.GetStart() {
			extend(merged[last], next)
		} else {
			merged = append(merged, next)
		}
	}
	return merged
}
