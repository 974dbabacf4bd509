package protoschema

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
)

// An option is interpreted by writing it in Protobuf's text format, so `(a).b = 1` becomes `[a] { b: 1 }`. An option
// without a known definition stays as it was written, because registries accept it.

// interpretStandardOptions comes before linking, because options such as map_entry and features shape the types.
func interpretStandardOptions(element proto.Message) error {
	options := optionsOf(element)
	for _, option := range takeUninterpreted(element) {
		if field, ok := element.(*descriptorpb.FieldDescriptorProto); ok && setPseudoOption(field, option) {
			continue
		}
		name := option.Name[0].GetNamePart()
		if isCustom(option) || options.Descriptor().Fields().ByName(protoreflect.Name(name)) == nil {
			addUninterpreted(options, option)
			continue
		}
		if name == uninterpretedField {
			return fmt.Errorf("the option %s cannot be set", name)
		}
		value := options.New().Interface()
		err := prototext.UnmarshalOptions{Resolver: new(protoregistry.Types)}.Unmarshal(textFormat(option, nil), value)
		switch {
		case err == nil:
			proto.Merge(options.Interface(), value)
		case name == "features": // features can change the encoding
			return fmt.Errorf("the option %s has an invalid name or value: %.100s", optionName(option), optionValue(option))
		default:
			addUninterpreted(options, option)
		}
	}
	return nil
}

func isCustom(option *descriptorpb.UninterpretedOption) bool {
	return slices.ContainsFunc(option.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension)
}

// setPseudoOption handles what is written like an option, but is part of the field itself.
func setPseudoOption(field *descriptorpb.FieldDescriptorProto, option *descriptorpb.UninterpretedOption) bool {
	switch name := optionName(option); {
	case name == "json_name" && option.StringValue != nil:
		field.JsonName = new(string(option.StringValue))
	case name != "default":
		return false
	case option.StringValue == nil:
		field.DefaultValue = new(optionValue(option))
	case field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_BYTES:
		field.DefaultValue = new(escape(string(option.StringValue)))
	default:
		field.DefaultValue = new(string(option.StringValue))
	}
	return true
}

// interpretCustomOptions decodes the custom options of an element, whether they come from text or from a descriptor.
// Encoded options without a definition are dropped.
func (f *files) interpretCustomOptions(scope string, element proto.Message, w *walk) error {
	options := optionsOf(element)
	if options == nil {
		return nil
	}
	written := takeUninterpreted(element)
	data, err := proto.MarshalOptions{AllowPartial: true}.Marshal(options.Interface())
	if err != nil {
		return err
	}
	var unknown []*descriptorpb.UninterpretedOption
	for _, option := range written {
		if encoded, ok := f.encodeOption(scope, option, options.New().Interface()); ok {
			data = append(data, encoded...)
		} else {
			unknown = append(unknown, option)
		}
	}
	if err := w.message(options.Descriptor(), data, 0); err != nil {
		return err
	}
	if err := (proto.UnmarshalOptions{AllowPartial: true, DiscardUnknown: true, Resolver: f.types}).Unmarshal(data, options.Interface()); err != nil {
		return err
	}
	for _, option := range unknown {
		addUninterpreted(options, option)
	}
	return nil
}

// encodeOption returns false if the option has no definition, or does not fit it.
func (f *files) encodeOption(scope string, option *descriptorpb.UninterpretedOption, empty proto.Message) ([]byte, bool) {
	text := textFormat(option, func(name string) string {
		fullName, _ := lookUp(scope, name, f.isExtension)
		return fullName
	})
	if err := (prototext.UnmarshalOptions{AllowPartial: true, Resolver: f.types}).Unmarshal(text, empty); err != nil {
		return nil, false
	}
	data, err := proto.MarshalOptions{AllowPartial: true}.Marshal(empty)
	return data, err == nil
}

func (f *files) isExtension(fullName string) bool {
	_, ok := f.declared[fullName].(protoreflect.ExtensionDescriptor)
	return ok
}

// textFormat calls fullName for each extension in the option's name.
func textFormat(option *descriptorpb.UninterpretedOption, fullName func(string) string) []byte {
	var names []string
	for _, part := range option.Name {
		if part.GetIsExtension() {
			names = append(names, "["+fullName(part.GetNamePart())+"]")
		} else {
			names = append(names, part.GetNamePart())
		}
	}
	return []byte(strings.Join(names, " { ") + ": " + optionValue(option) + strings.Repeat(" }", len(names)-1))
}
