package avroschema

import (
	"cmp"
	"encoding/json"
	"slices"

	"seedlog/cmd/internal/registry/schema"
)

// named builds a record, an enum or a fixed.
func (b *builder) named(kind string, node members, at place) (*shape, error) {
	namespace, simple := definedName(node, at.namespace)
	at.namespace = namespace
	s, err := b.define(simple, node, at)
	if err != nil {
		return nil, err
	}
	if s.attributes, err = b.attributes(node, typeReserved, at); err != nil {
		return nil, err
	}
	s.kind = kind
	s.index = map[string]int{}
	switch kind {
	case "enum":
		err = b.enum(s, node, at)
	case "fixed":
		err = b.fixed(s, node, at)
	default:
		s.kind = "record"
		s.isError = kind == "error"
		err = b.record(s, node, at)
	}
	if err != nil {
		return nil, err
	}
	if s.first != s && !s.repeatsFirst() {
		b.conflict = true
		return nil, at.errorf("the type %s is already defined differently in the schema or a reference", s.name)
	}
	s.complete = true
	b.definitions = append(b.definitions, s)
	return s, nil
}

func (b *builder) define(simple string, node members, at place) (*shape, error) {
	name := join(at.namespace, simple)
	switch own := b.own[name]; {
	case simple == "":
		return nil, at.errorf(`the %s needs a "name"`, node.get("type"))
	case isPrimitive(name):
		return nil, at.errorf("%s is the name of a primitive type", name)
	case own != nil && (b.shadowing || !own.complete):
		return nil, at.errorf("the type %s is defined twice", name)
	case b.strict && b.shadowing && b.referenced[name] != nil:
		return nil, at.errorf("the type %s is already defined in a reference", name)
	}
	s, err := newType(name, at)
	s = cmp.Or(b.forward[name], s)
	delete(b.forward, name)
	if !b.shadowing {
		s.first = cmp.Or(b.own[name], b.referenced[name], s)
	}
	b.own[name] = s.first
	return s, err
}

func newType(name string, at place) (*shape, error) {
	s := &shape{name: name}
	s.first = s
	return s, checkLength(name, at)
}

func checkLength(name string, at place) error {
	if len(name) > schema.NameMaxBytes {
		return at.errorf("a name is longer than %d bytes", schema.NameMaxBytes)
	}
	return nil
}

// addMember adds the name of a field or a symbol.
func (s *shape) addMember(name string, at place) error {
	if err := checkLength(name, at); err != nil {
		return err
	}
	if !s.addToIndex(name) {
		return at.errorf("the %s has %q twice", s, name)
	}
	s.names = append(s.names, name)
	return nil
}

func stringList(v any) (list []string, ok bool) {
	items, ok := v.([]any)
	for _, item := range items {
		text, isString := item.(string)
		if !isString {
			return nil, false
		}
		list = append(list, text)
	}
	return list, ok
}

func (b *builder) enum(s *shape, node members, at place) error {
	symbols, ok := stringList(node.get("symbols"))
	if !ok {
		return at.errorf(`the %s needs "symbols", an array of strings`, s)
	}
	for _, symbol := range symbols {
		if err := s.addMember(symbol, at); err != nil {
			return err
		}
		s.nameBytes = max(s.nameBytes, len(symbol))
	}
	symbol, ok := node.get("default").(string)
	s.hasDefault = ok && slices.Contains(symbols, symbol)
	s.defaultValue = symbol
	s.properties = s.properties.without("default")
	if b.strict && ok && !s.hasDefault {
		return at.errorf("the default of the %s is not one of its symbols", s)
	}
	return nil
}

func (b *builder) fixed(s *shape, node members, at place) error {
	size := node.get("size")
	if text, quoted := size.(string); quoted && !b.strict {
		size = json.Number(text)
	}
	var ok bool
	s.size, ok = integer(size)
	if !ok || s.size < 0 {
		return at.errorf(`the %s needs a "size" that is a number of bytes`, s)
	}
	s.annotate(node)
	return nil
}

func (b *builder) record(s *shape, node members, at place) error {
	fields, ok := node.get("fields").([]any)
	if !ok {
		return at.errorf(`the %s needs "fields", an array`, s)
	}
	if err := s.checkIntegers(at.path); b.asJava && err != nil {
		return err
	}
	s.fields = make([]field, 0, len(fields))
	for _, item := range fields {
		node, _ := item.(members)
		name, ok := node.get("name").(string)
		if !ok {
			return at.errorf(`each field of the %s must be an object with a "name"`, s)
		}
		if err := s.addMember(name, at); err != nil {
			return err
		}
		f, err := b.field(name, node, at.child(name))
		if err != nil {
			return err
		}
		s.fields = append(s.fields, f)
		s.nameBytes += len(name)
	}
	return nil
}

func (b *builder) field(name string, node members, at place) (f field, err error) {
	f.name = name
	f.at = at.path
	typ, node := b.splitField(node)
	if f.shape, err = b.shape(typ, at); err != nil {
		return f, err
	}
	f.shape = f.shape.annotatedByField(node)
	f.attributes, err = b.fieldAttributes(node, f.shape, at)
	f.defaultDocument = unordered(f.defaultValue)
	return f, err
}

// definingKeys has, for each complex type, the attribute that a definition of that type must have.
var definingKeys = map[string]string{"enum": "symbols", "array": "items", "map": "values", "record": "fields", "fixed": "size"}

// splitField returns the type and the attributes of a field. Schemas that were written for linkedin/goavro may define the type in the field
// itself, as in {"name": "e", "type": "enum", "symbols": ["A"]}. The specification does not allow that.
func (b *builder) splitField(field members) (any, members) {
	kind, _ := field.get("type").(string)
	key, isComplex := definingKeys[kind]
	if b.strict || !isComplex || field.get(key) == nil {
		return field.get("type"), field
	}
	return field.without("default", "aliases"), field.without(key)
}
