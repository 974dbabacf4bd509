package protoschema

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/known/anypb"

	"seedlog/cmd/internal/registry/schema"
)

// walk counts the values in Protobuf's binary encoding, before a library allocates memory for them.
type walk struct {
	types protoregistry.ExtensionTypeResolver
	// anyTypes is nil if the content of an Any will not be decoded.
	anyTypes protoregistry.MessageTypeResolver
	// spend counts one value. The field is nil if it is unknown.
	spend func(field protoreflect.FieldDescriptor, depth, nameBytes int) error

	foreign  bool // the data has a field that its message lacks, or has with another wire type
	anyBytes int  // the libraries copy the content of an Any, also of one within another
}

// budgetedWalk returns a walk within the limits of one key or value.
func budgetedWalk(types protoregistry.ExtensionTypeResolver) *walk {
	var budget schema.Budget
	return &walk{types: types, spend: func(_ protoreflect.FieldDescriptor, depth, nameBytes int) error {
		return budget.Spend(depth, nameBytes)
	}}
}

func (w *walk) message(m protoreflect.MessageDescriptor, data []byte, depth int) error {
	if w.anyTypes != nil && m.FullName() == "google.protobuf.Any" {
		if err := w.any(data, depth); err != nil {
			return err
		}
	}
	for len(data) > 0 {
		number, wireType, size := protowire.ConsumeField(data)
		if size < 0 {
			return schema.ErrTruncated
		}
		_, _, tagSize := protowire.ConsumeTag(data)
		content := data[tagSize:size]
		switch wireType {
		case protowire.BytesType:
			content, _ = protowire.ConsumeBytes(content)
		case protowire.StartGroupType:
			content, _ = protowire.ConsumeGroup(number, content)
		}
		if err := w.field(w.find(m, number), wireType, content, depth); err != nil {
			return err
		}
		data = data[size:]
	}
	return nil
}

// find returns nil for an unknown field.
func (w *walk) find(m protoreflect.MessageDescriptor, number protowire.Number) protoreflect.FieldDescriptor {
	if field := m.Fields().ByNumber(number); field != nil {
		return field
	}
	if extension, err := w.types.FindExtensionByNumber(m.FullName(), number); err == nil {
		return extension.TypeDescriptor()
	}
	return nil
}

func (w *walk) field(f protoreflect.FieldDescriptor, wireType protowire.Type, content []byte, depth int) error {
	if f == nil || !accepts(f, wireType) {
		w.foreign = true
		return w.spend(nil, depth, 0)
	}
	nameBytes := len(f.Name())
	if f.IsExtension() {
		nameBytes = len(f.FullName())
	}
	if err := w.spend(f, depth, nameBytes); err != nil {
		return err
	}
	switch kind := f.Kind(); {
	case f.Message() != nil:
		return w.message(f.Message(), content, depth+1)
	case kind == protoreflect.StringKind, kind == protoreflect.BytesKind:
		return nil
	case wireType == protowire.BytesType, kind == protoreflect.EnumKind:
		return w.numbers(f, content, depth)
	}
	return nil
}

// accepts says whether a field can be encoded with a wire type. Repeated numbers can be packed or not.
func accepts(f protoreflect.FieldDescriptor, wireType protowire.Type) bool {
	own := protowire.VarintType
	switch f.Kind() {
	case protoreflect.GroupKind:
		return wireType == protowire.StartGroupType
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		own = protowire.BytesType
	case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
		own = protowire.Fixed32Type
	case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
		own = protowire.Fixed64Type
	}
	return wireType == own || (f.IsList() && wireType == protowire.BytesType)
}

// numbers counts the items of a packed field, and the names of enum values.
func (w *walk) numbers(f protoreflect.FieldDescriptor, content []byte, depth int) error {
	for len(content) > 0 {
		number, size := protowire.ConsumeVarint(content)
		nameBytes := 0
		switch f.Kind() {
		case protoreflect.FloatKind, protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind:
			size = 4
		case protoreflect.DoubleKind, protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind:
			size = 8
		case protoreflect.EnumKind:
			if value := f.Enum().Values().ByNumber(protoreflect.EnumNumber(number)); value != nil {
				nameBytes = len(value.Name())
			}
		}
		if size < 0 || size > len(content) {
			return schema.ErrTruncated
		}
		if err := w.spend(f, depth, nameBytes); err != nil {
			return err
		}
		content = content[size:]
	}
	return nil
}

func (w *walk) any(data []byte, depth int) error {
	w.anyBytes += len(data)
	if w.anyBytes > 2*schema.DataMaxBytes {
		return errors.New("the data has too many bytes in nested Any fields")
	}
	var packed anypb.Any
	if err := proto.Unmarshal(data, &packed); err != nil || packed.TypeUrl == "" {
		return err
	}
	content, err := w.anyTypes.FindMessageByURL(packed.TypeUrl)
	if err != nil {
		return fmt.Errorf("an Any holds the type %q, which the schema does not define or import", packed.TypeUrl)
	}
	if err := w.spend(nil, depth, 0); err != nil {
		return err
	}
	return w.message(content.Descriptor(), packed.Value, depth+1)
}
