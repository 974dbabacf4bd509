package protoschema

// This file keeps what Confluent's print of a schema loses.

import (
	"cmp"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"seedlog/cmd/internal/registry/schema"
)

// Stored has the message indexes of Text, and for most schemas it is the same. It differs in these ways:
//
//   - A descriptor keeps the custom options that its references define.
//   - A string keeps the meaning of escapes such as \u00e9 and \377.
//   - Nested messages stay before a map if moving them behind it could make their indexes ambiguous.
//   - Normalizing rounds no number, and keeps the default and the main names of an enum.
func (s *Schema) Stored(normalize bool) string {
	usual := s.Text(normalize)
	if s.unusable != nil || (s.source.binary && hasGroup(s.source.descriptor)) {
		return usual
	}

	tree := cmp.Or(s.source.exactTree, s.tree)
	if s.source.binary && !s.files.repaired[rootPath] {
		tree = descriptorReader{types: s.files.types}.file(s.source.descriptor)
		symbols{}.addFile(tree) // sets the scopes
	}

	text, err := s.printWithoutLoss(tree, normalize)
	if err == nil && text == usual && !normalize {
		return usual // Parse has checked it
	}
	if err == nil && s.checkPrinted(text, schema.Lenient) == nil {
		return text
	}

	// Some options cannot be read again in their normal form. The schema then stays unsorted, if that keeps its indexes.
	if normalize && !s.NormalizingMovesMessages() && s.checkPrinted(usual, schema.Lenient) != nil {
		return s.Stored(false)
	}
	return usual
}

func (s *Schema) printWithoutLoss(tree *decl, normalize bool) (string, error) {
	tree = withLeadingMessages(tree)
	if normalize {
		n := normalizer{symbols: s.files.symbols, keepEntries: s.countsEntries, lossless: true}
		tree = n.file(tree)
		if n.err != nil {
			return "", n.err
		}
	}
	return printFile(tree)
}

// withLeadingMessages returns a copy in which each message knows the nested messages that come before its first map or group.
//
// Most serializers count the entry type of a map where the map stands, and Java's does not count it. If a map moved before
// two nested messages, one index would name either of them, and a record that fits both could not be decoded.
func withLeadingMessages(source *decl) *decl {
	d := *source
	d.children = nil
	nested := 0
	afterMap := false
	for _, child := range source.children {
		d.add(withLeadingMessages(child))
		switch {
		case child.keyType != "" || child.kind == kindGroup || child.asMap != nil:
			afterMap = true
		case child.kind == kindMessage:
			nested++
			if !afterMap {
				d.leading++
			}
		}
	}
	if !afterMap || nested < 2 {
		d.leading = 0
	}
	return &d
}

// splitTypes returns the nested types that are printed before the fields of a message, and those that follow the fields.
func (d *decl) splitTypes() (before, after []*decl) {
	types := d.all(kindMessage, kindEnum)
	impliesType := func(child *decl) bool { return child.keyType != "" || child.kind == kindGroup }
	if !slices.ContainsFunc(d.children, impliesType) {
		return nil, types // declared entry types keep their places anyway
	}
	return types[:d.leading], types[d.leading:]
}

// customOptions returns the options of a descriptor's element that r.types defines, besides confluent.Meta.
func (r descriptorReader) customOptions(element proto.Message) (options []option) {
	encoded := optionsOf(element)
	if r.types == nil || encoded == nil {
		return nil
	}

	decoded := encoded.New()
	reading := proto.UnmarshalOptions{AllowPartial: true, DiscardUnknown: true, Resolver: r.types}
	if reading.Unmarshal(encoded.GetUnknown(), decoded.Interface()) != nil {
		return nil // compile has refused such a schema
	}

	for _, field := range setFields(decoded) {
		if !field.IsExtension() || field.Number() == metaNumber {
			continue
		}
		for _, v := range exactValues(field, decoded.Get(field)) {
			options = append(options, option{name: string(field.FullName()), custom: true, value: v})
		}
	}
	return options
}

// setFields returns the fields and extensions that have a value, in the order of their numbers.
func setFields(m protoreflect.Message) (fields []protoreflect.FieldDescriptor) {
	for field := range m.Range {
		fields = append(fields, field)
	}
	sortBy(fields, protoreflect.FieldDescriptor.Number)
	return fields
}

// exactValues returns one value for each item of a list or a map.
func exactValues(field protoreflect.FieldDescriptor, v protoreflect.Value) (values list) {
	switch {
	case field.IsList():
		for item := range each(v.List()) {
			values = append(values, exactValue(field, item))
		}
	case field.IsMap():
		for key, item := range v.Map().Range {
			values = append(values, aggregate{{"key", exactValue(field.MapKey(), key.Value())}, {"value", exactValue(field.MapValue(), item)}})
		}
		keyOf := func(entry value) scalar { return entry.(aggregate)[0].value.(scalar) }
		slices.SortFunc(values, func(a, b value) int { return cmp.Compare(keyOf(a), keyOf(b)) })
	default:
		values = list{exactValue(field, v)}
	}
	return values
}

func exactValue(field protoreflect.FieldDescriptor, v protoreflect.Value) value {
	switch field.Kind() {
	case protoreflect.BytesKind:
		return scalar(quote(string(v.Bytes())))
	case protoreflect.FloatKind:
		return scalar(withoutPlus(floatLiteral(v.Float(), 32)))
	case protoreflect.DoubleKind:
		return scalar(withoutPlus(floatLiteral(v.Float(), 64)))
	case protoreflect.MessageKind, protoreflect.GroupKind:
		var members []member
		for _, inner := range setFields(v.Message()) {
			for _, item := range exactValues(inner, v.Message().Get(inner)) {
				members = append(members, member{inner.TextName(), item})
			}
		}
		return gather(members, func(items list) list { return items })
	}
	return valueOf(field, v)
}
