package protoschema

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// descriptorReader turns a descriptor into declarations. The entry type of a map stays a message, and so keeps its index.
type descriptorReader struct {
	syntax string
	// types has the definitions of custom options. Without it, they are dropped.
	types *dynamicpb.Types
}

func (r descriptorReader) file(file *descriptorpb.FileDescriptorProto) *decl {
	r.syntax = file.GetSyntax()
	root := &decl{kind: kindFile, name: file.GetPackage(), label: r.syntax, options: r.options(file, "file")}
	if r.syntax == "editions" {
		root.label = strings.TrimPrefix(file.GetEdition().String(), "EDITION_")
	}
	for _, path := range file.Dependency {
		root.add(&decl{kind: kindImport, name: path})
	}
	for _, i := range file.PublicDependency {
		if i >= 0 && int(i) < len(root.children) {
			root.children[i].kind = kindPublic
		}
	}
	r.declare(root, file.MessageType, file.EnumType, file.Extension)
	stream := map[bool]string{true: "stream"}
	for _, s := range file.Service {
		service := root.add(&decl{kind: kindService, name: s.GetName(), options: r.options(s, "")})
		for _, m := range s.Method {
			method := service.add(&decl{kind: kindMethod, name: m.GetName(), options: r.options(m, "")})
			method.add(&decl{kind: kindField, label: stream[m.GetClientStreaming()], typeName: m.GetInputType()})
			method.add(&decl{kind: kindField, label: stream[m.GetServerStreaming()], typeName: m.GetOutputType()})
		}
	}
	return root
}

func (r descriptorReader) declare(
	parent *decl, messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto, extensions []*descriptorpb.FieldDescriptorProto,
) {
	for _, m := range messages {
		parent.add(r.message(m))
	}
	for _, e := range enums {
		enum := parent.add(&decl{kind: kindEnum, name: e.GetName(), options: r.options(e, "enum")})
		for _, v := range e.Value {
			enum.add(&decl{kind: kindEnumValue, name: v.GetName(), number: int64(v.GetNumber()), options: r.options(v, "enum_value")})
		}
		for _, numbers := range e.ReservedRange {
			enum.add(&decl{kind: kindReserved, spans: oneSpan(numbers.GetStart(), numbers.GetEnd())})
		}
		r.reserveNames(enum, e.ReservedName)
	}
	for _, fields := range groupBy(extensions, (*descriptorpb.FieldDescriptorProto).GetExtendee) {
		block := parent.add(&decl{kind: kindExtend, name: fields[0].GetExtendee()})
		for _, field := range fields {
			block.add(r.field(field))
		}
	}
}

func (r descriptorReader) message(m *descriptorpb.DescriptorProto) *decl {
	d := &decl{kind: kindMessage, name: m.GetName(), options: r.options(m, "message")}
	alternatives := map[int32][]*decl{}
	for _, field := range m.Field {
		if inOneof(field) {
			alternatives[field.GetOneofIndex()] = append(alternatives[field.GetOneofIndex()], r.field(field))
		} else {
			d.add(r.field(field))
		}
	}
	for i, oneof := range m.OneofDecl {
		if fields := alternatives[int32(i)]; fields != nil {
			d.add(&decl{kind: kindOneof, name: oneof.GetName(), options: r.options(oneof, ""), children: fields})
		}
	}
	for _, numbers := range m.ReservedRange {
		d.add(&decl{kind: kindReserved, spans: oneSpan(numbers.GetStart(), numbers.GetEnd()-1)})
	}
	r.reserveNames(d, m.ReservedName)
	for _, numbers := range m.ExtensionRange {
		d.add(&decl{kind: kindExtensions, spans: oneSpan(numbers.GetStart(), numbers.GetEnd()-1), options: r.options(numbers, "")})
	}
	r.declare(d, m.NestedType, m.EnumType, m.Extension)
	return d
}

func oneSpan(first, last int32) []span {
	return []span{{first: int64(first), last: int64(last), isRange: first != last}}
}

func (r descriptorReader) reserveNames(parent *decl, names []string) {
	for _, name := range names {
		if r.syntax != "editions" || !protoreflect.Name(name).IsValid() {
			name = quote(name)
		}
		parent.add(&decl{kind: kindReserved, spans: []span{{name: name}}})
	}
}

func (r descriptorReader) field(f *descriptorpb.FieldDescriptorProto) *decl {
	d := &decl{kind: kindField, name: f.GetName(), typeName: f.GetTypeName(), number: int64(f.GetNumber()), options: r.options(f, "field")}
	if d.typeName == "" {
		d.typeName = protoreflect.Kind(f.GetType()).String()
	}
	label := protoreflect.Cardinality(f.GetLabel())
	needsLabel := isProto2(r.syntax) && !inOneof(f)
	if needsLabel || label == protoreflect.Repeated || f.GetProto3Optional() {
		d.label = label.String()
	}
	switch text := f.GetDefaultValue(); {
	case f.DefaultValue == nil || r.syntax == "proto3":
	case d.typeName == "string":
		d.options = append(d.options, option{name: "default", value: stringScalar(text)})
	case d.typeName == "bytes":
		d.options = append(d.options, option{name: "default", value: bareDefault(text)})
	default:
		d.options = append(d.options, option{name: "default", value: scalar(withoutPlus(text))})
	}
	if f.JsonName != nil {
		d.options = append(d.options, option{name: "json_name", value: stringScalar(f.GetJsonName())})
	}
	return d
}

func (r descriptorReader) options(element proto.Message, prefix string) []option {
	return append(printedOptions(element, prefix), r.customOptions(element)...)
}

// standardOptions are those that Confluent's registry keeps of a descriptor, in the order in which it prints them.
var standardOptions = strings.Fields(`java_package java_outer_classname java_multiple_files java_generate_equals_and_hash java_string_check_utf8
	optimize_for go_package cc_generic_services java_generic_services py_generic_services no_standard_descriptor_accessor allow_alias ctype packed jstype
	deprecated cc_enable_arenas objc_class_prefix csharp_namespace swift_prefix php_class_prefix php_namespace php_metadata_namespace ruby_package
	map_entry idempotency_level debug_redact retention targets edition_defaults declaration features feature_support verification`)

// printedOptions returns the standard options of an element, and (confluent.PREFIX_meta) unless the prefix is empty.
// Confluent's registry drops the other custom options of a descriptor.
func printedOptions(element proto.Message, prefix string) (options []option) {
	set := optionsOf(element)
	if set == nil {
		return nil
	}
	for _, m := range membersOf(set) {
		if slices.Contains(standardOptions, m.name) {
			options = append(options, option{name: m.name, value: m.value})
		}
	}
	sortBy(options, func(o option) int { return slices.Index(standardOptions, o.name) })
	if meta := decodeMeta(slices.Concat(encodedFields(set.GetUnknown(), metaNumber)...)); prefix != "" && len(meta) > 0 {
		options = append(options, option{name: "confluent." + prefix + "_meta", custom: true, value: meta})
	}
	return options
}

// membersOf returns one member for each item of a repeated field.
func membersOf(m protoreflect.Message) (members []member) {
	for field := range each(m.Descriptor().Fields()) {
		switch {
		case !m.Has(field):
		case field.IsList():
			for item := range each(m.Get(field).List()) {
				members = append(members, member{string(field.Name()), valueOf(field, item)})
			}
		default:
			members = append(members, member{string(field.Name()), valueOf(field, m.Get(field))})
		}
	}
	return members
}

func valueOf(field protoreflect.FieldDescriptor, v protoreflect.Value) value {
	switch field.Kind() {
	case protoreflect.MessageKind:
		return aggregate(membersOf(v.Message()))
	case protoreflect.StringKind:
		return stringScalar(v.String())
	case protoreflect.EnumKind:
		if symbol := field.Enum().Values().ByNumber(v.Enum()); symbol != nil {
			return scalar(symbol.Name())
		}
	}
	return scalar(v.String())
}

// metaNumber is the field number of confluent.Meta in all kinds of options.
const metaNumber = 1088

// decodeMeta reads a confluent.Meta. The Protobuf library would lose the order of its parameters.
func decodeMeta(data []byte) aggregate {
	var params, tags, rules list
	for _, entry := range encodedFields(data, 2) {
		param := stringMembers(entry, "key", "value")
		if key := param[0].value; key == stringScalar("precision") || key == stringScalar("scale") {
			slices.Reverse(param) // as Confluent prints a decimal
		}
		params = append(params, param)
	}
	for _, text := range encodedFields(data, 3) {
		tags = append(tags, stringScalar(string(text)))
	}
	for _, rule := range encodedFields(data, 4) {
		rules = append(rules, stringMembers(rule, "name", "doc", "expr", "sql"))
	}
	meta := append(stringMembers(data, "doc"), member{"params", params}, member{"tags", tags}, member{"rules", rules})
	return slices.DeleteFunc(meta, func(m member) bool { return m.value == stringScalar("") || isEmptyList(m) })
}

// stringMembers reads the string fields of a message, whose numbers begin with 1.
func stringMembers(data []byte, names ...string) (members aggregate) {
	for i, name := range names {
		var last []byte
		if all := encodedFields(data, protowire.Number(i+1)); len(all) > 0 {
			last = all[len(all)-1]
		}
		members = append(members, member{name, stringScalar(string(last))})
	}
	return members
}

// encodedFields returns the contents of the length-delimited fields that have a number.
func encodedFields(data []byte, wanted protowire.Number) (contents [][]byte) {
	for {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return contents
		}
		if number == wanted && wireType == protowire.BytesType {
			_, _, tagSize := protowire.ConsumeTag(data)
			content, _ := protowire.ConsumeBytes(data[tagSize:])
			contents = append(contents, content)
		}
		data = data[size:]
	}
}
