package protoschema

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// canonical returns the descriptor of a linked file. It lacks the differences between the forms in which
// clients register one .proto file.
func (f *files) canonical(linked protoreflect.FileDescriptor) (*descriptorpb.FileDescriptorProto, error) {
	file := protodesc.ToFileDescriptorProto(linked)
	w := budgetedWalk(f.types)
	for scope, element := range elements(file) {
		if err := f.interpretCustomOptions(scope, element, w); err != nil {
			return nil, fmt.Errorf("in its options: %w", err)
		}
		dropEmptyOptions(element)
		switch e := element.(type) {
		case *descriptorpb.FieldDescriptorProto:
			if e.Extendee != nil {
				e.Proto3Optional = nil // an extension has presence anyway
			}
			if e.JsonName == nil {
				e.JsonName = new(defaultJSONName(e.GetName()))
			}
		case *descriptorpb.DescriptorProto:
			tidyEntry(e)
		}
	}
	return file, nil
}

func defaultJSONName(name string) string {
	words := strings.Split(name, "_")
	for i := 1; i < len(words); i++ {
		if word := words[i]; word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// entryName returns the name that protoc gives the entry type of a map.
func entryName(field string) string { return defaultJSONName("_"+field) + "Entry" }

// tidyEntry removes from the entry type of a map what map<K, V> cannot say.
func tidyEntry(m *descriptorpb.DescriptorProto) {
	if !isEntry(m) {
		return
	}
	m.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
	m.ReservedName = nil
	m.ReservedRange = nil
	for _, field := range m.Field {
		field.Options = nil
		field.JsonName = nil
	}
}
