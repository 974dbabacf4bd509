package protoschema

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"seedlog/cmd/internal/registry/schema"
)

// The limits of one schema with its references, besides those of package schema.
const (
	// tokensMax limits the words, signs and comments of texts, and the values of descriptors.
	tokensMax = 750_000
	// optionsMax limits the options, ranges, reserved names and imports.
	optionsMax = 100_000
	// expandedMaxBytes limits the full names and the options. The text has a scope only once for all names in it,
	// and an option only once for a list of ranges.
	expandedMaxBytes = 16 << 20
)

var (
	errNesting     = fmt.Errorf("it is nested more than %d levels deep", schema.NestingMax)
	errExpanded    = fmt.Errorf("it has more than %d MiB of full names and options", expandedMaxBytes>>20)
	errImportPaths = fmt.Errorf("its public imports lead to other files in more than %d ways", importPathsMax)
	errLongName    = fmt.Errorf("it has a name that is longer than %d bytes", schema.NameMaxBytes)
)

// counts is the size of a schema with its references.
type counts struct{ tokens, types, fields, options, expandedBytes int }

func (c *counts) check() error {
	switch {
	case c.types > schema.TypesMax:
		return fmt.Errorf("it has more than %d types", schema.TypesMax)
	case c.fields > schema.FieldsMax:
		return fmt.Errorf("it has more than %d fields and symbols", schema.FieldsMax)
	case c.options > optionsMax:
		return fmt.Errorf("it has more than %d options, ranges, reserved names and imports", optionsMax)
	case c.tokens > tokensMax:
		return fmt.Errorf("it has more than %d tokens", tokensMax)
	case c.expandedBytes > expandedMaxBytes:
		return errExpanded
	}
	return nil
}

// addValue counts a value of an encoded descriptor, before it is decoded. The field is nil if it is unknown.
func (c *counts) addValue(field protoreflect.FieldDescriptor, depth, _ int) error {
	if depth > schema.NestingMax {
		return errNesting
	}
	c.tokens++
	if field == nil || field.Message() == nil {
		return c.check()
	}
	switch field.Message().Name() {
	case "DescriptorProto", "EnumDescriptorProto":
		c.types++
	case "FieldDescriptorProto", "EnumValueDescriptorProto":
		c.fields++
	default:
		c.tokens++ // a message takes more memory than a number
	}
	return c.check()
}

// addFile counts a file before it is linked. Only now are the full names and the entry types of maps known.
func (c *counts) addFile(file *descriptorpb.FileDescriptorProto) error {
	if len(file.GetPackage()) > schema.NameMaxBytes {
		return errLongName
	}
	for scope, element := range elements(file) {
		c.addElement(element)
		if named, ok := element.(interface{ GetName() string }); ok && element != file {
			if err := c.addName(join(scope, named.GetName())); err != nil {
				return err
			}
		}
		if options := optionsOf(element); options != nil {
			c.tokens += countMeta(options.GetUnknown())
		}
		for _, option := range uninterpreted(element) {
			c.options++
			c.expandedBytes += len(scope) + proto.Size(option)
			if len(optionName(option)) > schema.NameMaxBytes {
				return errLongName
			}
		}
		if err := c.check(); err != nil {
			return err
		}
	}
	return nil
}

func (c *counts) addElement(element proto.Message) {
	switch e := element.(type) {
	case *descriptorpb.FileDescriptorProto:
		c.options += len(e.Dependency) + len(e.OptionDependency)
	case *descriptorpb.DescriptorProto:
		c.types++
		c.options += len(e.ReservedName) + len(e.ReservedRange) + len(e.ExtensionRange)
	case *descriptorpb.EnumDescriptorProto:
		c.types++
		c.options += len(e.ReservedName) + len(e.ReservedRange)
	case *descriptorpb.ServiceDescriptorProto:
		c.types++
	case *descriptorpb.FieldDescriptorProto, *descriptorpb.EnumValueDescriptorProto, *descriptorpb.MethodDescriptorProto:
		c.fields++
	}
}

func (c *counts) addName(fullName string) error {
	if len(fullName) > schema.NameMaxBytes {
		return errLongName
	}
	c.expandedBytes += len(fullName)
	return c.check()
}

// countMeta counts the values in an encoded confluent.Meta option, which addValue takes for one unknown field.
func countMeta(options []byte) (tokens int) {
	const tokensPerValue = 4 // a parameter or a rule has up to four strings
	for _, data := range encodedFields(options, metaNumber) {
		for len(data) > 0 {
			_, _, size := protowire.ConsumeField(data)
			if size < 0 {
				return tokens + len(options)*tokensPerValue
			}
			tokens += tokensPerValue
			data = data[size:]
		}
	}
	return tokens
}
