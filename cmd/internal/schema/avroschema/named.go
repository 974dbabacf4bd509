package avroschema

import (
	"encoding/json"
	"maps"
	"slices"

	"seedlog/cmd/internal/schema"
)

// named builds a record, an enum or a fixed.
func (b *builder) named(kind string, node object, at place) (*shape, error) {
	namespace, simple := definedName(node, at.namespace)
	at.namespace = namespace
	s, err := b.define(simple, node, at)
	if err != nil {
		return nil, err
	}
	if s.aliases, err = b.aliases(node, at); err != nil {
		return nil, err
	}
	for i, alias := range s.aliases {
		s.aliases[i] = join(split(alias, namespace))
	}
	s.kind, s.index = kind, map[string]int{}
	switch kind {
	case "enum":
		return s, b.enum(s, node, at)
	case "fixed":
		return s, b.fixed(s, node, at)
	}
	s.kind = "record" // which an error is too
	return s, b.record(s, node, at)
}

func (b *builder) define(simple string, node object, at place) (s *shape, err error) {
	name := join(at.namespace, simple)
	_, hasNamespace := node["namespace"].(string)
	switch {
	case simple == "":
		return nil, at.errorf(`the %s needs a "name"`, node["type"])
	case isPrimitive(name):
		return nil, at.errorf("%s is the name of a primitive type", name)
	case b.own[name] != nil:
		return nil, at.errorf("the type %s is defined twice", name)
	case b.strict && b.referenced[name] != nil:
		return nil, at.errorf("the type %s is already defined in a reference", name)
	case b.strict && !hasNamespace && node["namespace"] != nil:
		return nil, at.errorf(`"namespace" must be a string`)
	}
	s = b.forward[name]
	if s == nil {
		if s, err = b.newType(name, at); err != nil {
			return nil, err
		}
	}
	if b.strict && !validNamespace.MatchString(at.namespace) {
		return nil, at.errorf("%q is not a valid namespace", at.namespace)
	}
	delete(b.forward, name)
	b.own[name] = s
	return s, b.checkName(simple, at)
}

func (b *builder) newType(name string, at place) (*shape, error) {
	b.types++
	if b.types > schema.TypesMax {
		return nil, at.errorf("the schema has more than %d named types", schema.TypesMax)
	}
	return &shape{name: name}, checkLength(name, at)
}

func checkLength(name string, at place) error {
	if len(name) > schema.NameMaxBytes {
		return at.errorf("a name is longer than %d bytes", schema.NameMaxBytes)
	}
	return nil
}

func (b *builder) checkName(name string, at place) error {
	if b.strict && !validName.MatchString(name) {
		return at.errorf("%.200q is not a valid name: use letters, digits and _, and no digit first", name)
	}
	return nil
}

// countMember applies the limits to a field, a symbol or an alias.
func (b *builder) countMember(name string, at place) error {
	b.members++
	if b.members > schema.FieldsMax {
		return at.errorf("the schema has more than %d fields, symbols and aliases", schema.FieldsMax)
	}
	return checkLength(name, at)
}

// addMember adds the name of a field or a symbol.
func (b *builder) addMember(s *shape, name string, at place) error {
	if err := b.countMember(name, at); err != nil {
		return err
	}
	if !s.addToIndex(name) {
		return at.errorf("the %s has %q twice", s, name)
	}
	s.names = append(s.names, name)
	return b.checkName(name, at)
}

// aliases need not be valid names, because they serve to correct invalid ones.
func (b *builder) aliases(node object, at place) ([]string, error) {
	names, ok := stringList(node["aliases"])
	if b.strict && !ok && node["aliases"] != nil {
		return nil, at.errorf(`"aliases" must be an array of strings`)
	}
	for _, name := range names {
		if err := b.countMember(name, at); err != nil {
			return nil, err
		}
	}
	return names, nil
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

func (b *builder) enum(s *shape, node object, at place) error {
	symbols, ok := stringList(node["symbols"])
	if !ok {
		return at.errorf(`the %s needs "symbols", an array of strings`, s)
	}
	for _, symbol := range symbols {
		if err := b.addMember(s, symbol, at); err != nil {
			return err
		}
		s.nameBytes = max(s.nameBytes, len(symbol))
	}
	symbol, ok := node["default"].(string)
	s.hasDefaultSymbol = ok && slices.Contains(symbols, symbol)
	if b.strict && !s.hasDefaultSymbol && node["default"] != nil {
		return at.errorf("the default of the %s is not one of its symbols", s)
	}
	return nil
}

func (b *builder) fixed(s *shape, node object, at place) error {
	size := node["size"]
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

func (b *builder) record(s *shape, node object, at place) error {
	fields, ok := node["fields"].([]any)
	if !ok {
		return at.errorf(`the %s needs "fields", an array`, s)
	}
	for _, item := range fields {
		node, _ := item.(object)
		name, ok := node["name"].(string)
		if !ok {
			return at.errorf(`each field of the %s must be an object with a "name"`, s)
		}
		if err := b.addMember(s, name, at); err != nil {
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

func (b *builder) field(name string, node object, at place) (f field, err error) {
	f.name = name
	f.defaultValue, f.hasDefault = node["default"]
	if f.shape, err = b.shape(b.fieldType(node), at); err != nil {
		return f, err
	}
	f.shape = f.shape.annotatedByField(node)
	if b.strict && !slices.Contains([]any{nil, "ascending", "descending", "ignore"}, node["order"]) {
		return f, at.errorf(`"order" must be ascending, descending or ignore`)
	}
	if f.hasDefault {
		f.defaultError = new(error)
		b.defaults = append(b.defaults, placedField{f, at.path})
	}
	f.aliases, err = b.aliases(node, at)
	return f, err
}

// definingKeys has, for each complex type, the attribute that a definition of that type must have.
var definingKeys = map[string]string{"enum": "symbols", "array": "items", "map": "values", "record": "fields", "fixed": "size"}

// fieldType returns the type of a field. Schemas that were written for linkedin/goavro may define the type in the field
// itself, as in {"name": "e", "type": "enum", "symbols": ["A"]}. The specification does not allow that.
func (b *builder) fieldType(field object) any {
	kind, _ := field["type"].(string)
	key, isComplex := definingKeys[kind]
	if b.strict || !isComplex || field[key] == nil {
		return field["type"]
	}
	definition := maps.Clone(field)
	delete(definition, "default")
	delete(definition, "aliases")
	return definition
}
