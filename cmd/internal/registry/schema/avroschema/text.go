package avroschema

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"seedlog/cmd/internal/registry/schema"
)

// Text returns what Confluent's registry stores, which is the schema as Java's Avro prints it. A named type is defined
// at its first use, unless it is the outermost type of a reference.
//
// In rare cases that text would mean another schema, for example if two references give a name different definitions.
// Text then returns the source unchanged.
func (p *parsed) Text(normalize bool) string {
	if normalize {
		return p.text(normalized)
	}
	return p.text(asGiven)
}

// Stored is like Text, but normalizing drops no default and changes no name.
func (p *parsed) Stored(normalize bool) string {
	if normalize {
		return p.text(normalizedWithoutLoss)
	}
	return p.text(asGiven)
}

func (p *parsed) text(st style) string {
	text := st.print(p.root, p.referenceRoots...)
	last := len(p.sources) - 1
	if given := p.sources[last].Text; text != given && p.checkPrinted(text, p.sources[:last]) != nil {
		return given
	}
	return text
}

// Format returns the text for the registry's parameter "format". The format "resolved" includes the referenced types.
func (p *parsed) Format(name string) (string, error) {
	switch strings.ToLower(name) {
	case "", "default":
		return p.Text(false), nil
	case "resolved":
		text := asGiven.print(p.root)
		if err := p.checkPrinted(text, nil); err != nil {
			return "", fmt.Errorf("the schema and its references cannot be written as one text: %w", err)
		}
		return text, nil
	}
	return "", fmt.Errorf("an Avro schema has the formats default and resolved, but not %.100q", name)
}

// checkPrinted fails unless a text decodes all data as this schema does.
func (p *parsed) checkPrinted(text string, references []schema.Source) error {
	again, err := parseSources(append(slices.Clip(references), schema.Source{Text: text}), schema.Lenient)
	switch {
	case err != nil:
		return err
	case again.conflicting && !p.conflicting:
		return errors.New("a type would differ from its definition in a reference")
	case forDecoding.print(again.root) != forDecoding.print(p.root):
		return errors.New("a name would mean two types")
	}
	return nil
}

// style chooses the attributes that are printed.
type style struct {
	ofType  func(*shape) attributes
	ofField func(field) attributes
	// compared is for a text that is only compared with others. It refers to a type by a number, which is never ambiguous.
	compared bool
	// anonymous leaves out the names of types.
	anonymous bool
	// normalizes sorts aliases.
	normalizes bool
	// adopts moves a type without a namespace into the enclosing one, as Confluent's normalizing does.
	adopts bool
}

var asGiven = style{
	ofType:  func(s *shape) attributes { return s.attributes },
	ofField: func(f field) attributes { return f.attributes },
}

// print defines each named type at its first use, except the known ones.
func (st style) print(root *shape, known ...*shape) string {
	p := printer{style: st, defined: map[*shape]int{}}
	for _, s := range known {
		p.defined[s.first] = len(p.defined)
	}
	return marshalAsJava(p.schema(root, ""))
}

// printer turns shapes into a JSON tree, with the attributes in Java's order.
type printer struct {
	style
	defined map[*shape]int // numbers the first definitions of the named types that have appeared
	shallow bool           // whether named types are only referred to
}

func (p printer) schema(s *shape, namespace string) any {
	switch {
	case s.name != "":
		return p.named(s, namespace)
	case s.kind == "union":
		return mapped(s.branches, func(branch *shape) any { return p.schema(branch, namespace) })
	}
	properties := p.ofType(s).properties
	if s.items == nil && len(properties.names) == 0 {
		return s.kind
	}
	var m members
	m.add("type", s.kind)
	if s.items != nil {
		m.add(definingKeys[s.kind], p.schema(s.items, namespace))
	}
	m.addAll(properties)
	return m
}

func (p printer) named(s *shape, namespace string) any {
	number, defined := p.defined[s.first]
	if !defined {
		number = len(p.defined)
		p.defined[s.first] = number
	}
	switch {
	case !defined && !p.shallow:
		return p.definition(s, namespace)
	case p.compared:
		return number
	}
	return shorten(s.name, namespace)
}

func (p printer) definition(s *shape, enclosing string) (m members) {
	a := p.ofType(s)
	kind := s.kind
	if a.isError {
		kind = "error"
	}
	namespace, simple := split(s.name, "")
	switch {
	case p.anonymous:
		namespace = ""
		simple = ""
	case p.adopts && namespace == "":
		namespace = enclosing
	}
	m.add("type", kind)
	m.add("name", simple)
	m.addIf(namespace != enclosing, "namespace", namespace)
	m.addIf(a.doc != nil, "doc", a.doc)
	m.addIf(s.kind == "record", "fields", mapped(s.fields, func(f field) any { return p.field(f, namespace) }))
	m.addIf(s.kind == "enum", "symbols", s.names)
	m.addIf(s.kind == "fixed", "size", s.size)
	m.addIf(a.hasDefault, "default", a.defaultValue)
	m.addAll(a.properties)
	m.addIf(len(a.aliases) > 0, "aliases", p.aliases(a.aliases, namespace))
	return m
}

func (p printer) aliases(given []string, namespace string) []string {
	aliases := distinct(mapped(given, func(alias string) string {
		if strings.LastIndexByte(alias, '.') == 0 && !p.compared { // Java leaves out the dot that stands for no namespace
			alias = alias[1:]
		}
		return shorten(alias, namespace)
	}))
	if p.normalizes || p.compared {
		slices.SortFunc(aliases, func(a, b string) int { return compareFullNames(a, b, namespace) })
	}
	return aliases
}

func (p printer) field(f field, namespace string) (m members) {
	a := p.ofField(f)
	m.add("name", f.name)
	m.add("type", p.schema(f.shape, namespace))
	m.addIf(a.doc != nil, "doc", a.doc)
	m.addIf(a.hasDefault, "default", a.defaultValue)
	m.addIf(a.order != "", "order", a.order)
	m.addIf(len(a.aliases) > 0, "aliases", a.aliases)
	m.addAll(a.properties)
	return m
}
