package protoschema

import (
	"slices"

	"google.golang.org/protobuf/types/descriptorpb"
)

// repair changes what protodesc refuses in a file that Java's clients can use, without changing the encoding.
// Confluent's own code writes such files: normalizing puts a negative enum value first, and the entry type of the map
// `tags` can have the name tagsEntry. The types of the file must be resolved.
func repair(file *descriptorpb.FileDescriptorProto) {
	sortImports(file)
	for scope, element := range elements(file) {
		switch e := element.(type) {
		case *descriptorpb.DescriptorProto:
			e.ReservedName = nil
			e.ReservedRange = nil
			renameEntries(join(scope, e.GetName()), e)
			renumberOneofs(e)
		case *descriptorpb.EnumDescriptorProto:
			e.ReservedName = nil
			e.ReservedRange = nil
			repairEnum(e, file.GetSyntax() == "proto3")
		}
	}
}

func renameEntries(fullName string, m *descriptorpb.DescriptorProto) {
	entries := map[string]*descriptorpb.DescriptorProto{}
	for _, nested := range m.NestedType {
		if isEntry(nested) {
			entries["."+join(fullName, nested.GetName())] = nested
		}
	}
	for _, field := range m.Field {
		if entry := entries[field.GetTypeName()]; entry != nil {
			entry.Name = new(entryName(field.GetName()))
			field.TypeName = new("." + join(fullName, entry.GetName()))
			for _, part := range entry.Field {
				part.Proto3Optional = nil
				part.OneofIndex = nil
			}
		}
	}
}

// renumberOneofs gives the oneofs the order of their fields, and drops the empty ones. Those that stand for optional
// fields come last, as Protobuf demands.
func renumberOneofs(m *descriptorpb.DescriptorProto) {
	old := m.OneofDecl
	places := map[int32]*int32{}
	m.OneofDecl = nil
	for _, synthetic := range []bool{false, true} {
		for _, field := range m.Field {
			i := field.GetOneofIndex()
			valid := field.OneofIndex != nil && i >= 0 && int(i) < len(old)
			if !valid || field.GetProto3Optional() != synthetic {
				continue
			}
			if places[i] == nil {
				places[i] = new(int32(len(m.OneofDecl)))
				m.OneofDecl = append(m.OneofDecl, old[i])
			}
			field.OneofIndex = places[i]
		}
	}
}

func repairEnum(e *descriptorpb.EnumDescriptorProto, needsZero bool) {
	switch i := slices.IndexFunc(e.Value, func(v *descriptorpb.EnumValueDescriptorProto) bool { return v.GetNumber() == 0 }); {
	case i > 0 && (needsZero || e.Value[0].GetNumber() < 0): // the value of a map must begin with zero in proto2 too
		e.Value = slices.Concat(e.Value[i:i+1], e.Value[:i], e.Value[i+1:])
	case i < 0 && needsZero && len(e.Value) > 0:
		e.Value = slices.Insert(e.Value, 0, &descriptorpb.EnumValueDescriptorProto{Name: new(e.GetName() + "_UNKNOWN_0"), Number: new(int32(0))})
	}
	numbers := map[int32]bool{}
	for _, v := range e.Value {
		numbers[v.GetNumber()] = true
	}
	if e.Options == nil {
		e.Options = new(descriptorpb.EnumOptions)
	}
	e.Options.AllowAlias = nil
	if len(numbers) < len(e.Value) {
		e.Options.AllowAlias = new(true)
	}
}
