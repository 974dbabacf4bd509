package protoschema

import (
	"iter"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// elements yields a file and all its parts that can have options, parents first. Each comes with its scope, which is
// the full name of the package, message or service around it. As in Protobuf, an enum is not a scope.
func elements(file *descriptorpb.FileDescriptorProto) iter.Seq2[string, proto.Message] {
	return func(yield func(string, proto.Message) bool) { visit(file.GetPackage(), file, yield) }
}

func visit(scope string, element proto.Message, yield func(string, proto.Message) bool) bool {
	if !yield(scope, element) {
		return false
	}
	switch e := element.(type) {
	case *descriptorpb.FileDescriptorProto:
		return visitAll(scope, e.MessageType, yield) && visitAll(scope, e.EnumType, yield) &&
			visitAll(scope, e.Extension, yield) && visitAll(scope, e.Service, yield)
	case *descriptorpb.DescriptorProto:
		scope = join(scope, e.GetName())
		return visitAll(scope, e.Field, yield) && visitAll(scope, e.OneofDecl, yield) && visitAll(scope, e.ExtensionRange, yield) &&
			visitAll(scope, e.NestedType, yield) && visitAll(scope, e.EnumType, yield) && visitAll(scope, e.Extension, yield)
	case *descriptorpb.EnumDescriptorProto:
		return visitAll(scope, e.Value, yield)
	case *descriptorpb.ServiceDescriptorProto:
		return visitAll(join(scope, e.GetName()), e.Method, yield)
	}
	return true
}

func visitAll[E proto.Message](scope string, list []E, yield func(string, proto.Message) bool) bool {
	for _, element := range list {
		if !visit(scope, element, yield) {
			return false
		}
	}
	return true
}

// each yields the items of one of protoreflect's lists.
func each[T any](list interface {
	Len() int
	Get(int) T
}) iter.Seq[T] {
	return func(yield func(T) bool) {
		for i := range list.Len() {
			if !yield(list.Get(i)) {
				return
			}
		}
	}
}

func join(scope, name string) string {
	if scope == "" {
		return name
	}
	return scope + "." + name
}

func isEntry(m *descriptorpb.DescriptorProto) bool { return m.GetOptions().GetMapEntry() }

func isGroup(f *descriptorpb.FieldDescriptorProto) bool {
	return f.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
}

// inOneof leaves out the oneof that a descriptor has for each optional field of proto3.
func inOneof(f *descriptorpb.FieldDescriptorProto) bool {
	return f.OneofIndex != nil && !f.GetProto3Optional()
}

// optionsOf returns nil if the element has no options.
func optionsOf(element proto.Message) protoreflect.Message {
	m := element.ProtoReflect()
	if field := m.Descriptor().Fields().ByName("options"); m.Has(field) {
		return m.Get(field).Message()
	}
	return nil
}

func dropEmptyOptions(element proto.Message) {
	if options := optionsOf(element); options != nil && proto.Size(options.Interface()) == 0 {
		m := element.ProtoReflect()
		m.Clear(m.Descriptor().Fields().ByName("options"))
	}
}

const uninterpretedField = "uninterpreted_option"

// uninterpreted returns the options that are still as the parser has read them.
func uninterpreted(element proto.Message) []*descriptorpb.UninterpretedOption {
	options := optionsOf(element)
	if options == nil {
		return nil
	}
	return options.Interface().(interface {
		GetUninterpretedOption() []*descriptorpb.UninterpretedOption
	}).GetUninterpretedOption()
}

func takeUninterpreted(element proto.Message) []*descriptorpb.UninterpretedOption {
	list := uninterpreted(element)
	if len(list) > 0 {
		options := optionsOf(element)
		options.Clear(options.Descriptor().Fields().ByName(uninterpretedField))
	}
	return list
}

func addUninterpreted(options protoreflect.Message, option *descriptorpb.UninterpretedOption) {
	list := options.Mutable(options.Descriptor().Fields().ByName(uninterpretedField)).List()
	list.Append(protoreflect.ValueOfMessage(option.ProtoReflect()))
}
