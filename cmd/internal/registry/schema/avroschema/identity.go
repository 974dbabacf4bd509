package avroschema

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
)

// LookupKey is equal for schemas that Confluent's registry finds equivalent. They may differ in the order of properties
// and aliases, and in which types come from references.
//
// The key also ignores an empty doc, a decimal's scale of 0, and whether a float's default has a decimal point, because
// Seedlog 0.6.0 removed those from the normalized texts that it stored.
func (p *parsed) LookupKey() string {
	return fmt.Sprintf("%x", sha256.Sum256([]byte(forLookup.print(p.root))))
}

var forLookup = style{compared: true, ofType: typeForLookup, ofField: fieldForLookup}

func typeForLookup(s *shape) attributes {
	a := s.forLookup()
	if scale, ok := integer(a.properties.get("scale")); ok && scale == 0 && a.properties.get("logicalType") == "decimal" {
		a.properties = a.properties.without("scale")
	}
	a.properties.addAll(typeForDecoding(s).properties)
	return a
}

func fieldForLookup(f field) attributes {
	a := f.forLookup()
	a.aliases = slices.Sorted(slices.Values(a.aliases))
	if number, ok := a.defaultValue.(json.Number); ok && f.shape.isFloat() {
		a.defaultValue = 0 // whatever its sign
		if value := double(number); value != 0 {
			a.defaultValue = javaFloat(value, 64)
		}
	}
	return a
}

func (a attributes) forLookup() attributes {
	if a.doc == "" {
		a.doc = nil
	}
	a.isError = false
	a.defaultValue = unordered(a.defaultValue)
	a.properties = a.properties.sorted()
	return a
}

// forDecoding prints only what ToJSON depends on.
var forDecoding = style{compared: true, anonymous: true, ofType: typeForDecoding, ofField: func(field) attributes { return attributes{} }}

func typeForDecoding(s *shape) (a attributes) {
	if s.logicalType != "" {
		a.properties.add("type", []any{s.logicalType, s.scale, s.precision}) // no custom property has this name
	}
	return a
}

// forRepetition prints what must be equal for Java's Avro to accept a second definition of a name.
var forRepetition = style{
	compared: true,
	ofType:   func(s *shape) attributes { return attributes{properties: s.properties.sorted()} },
	ofField: func(f field) attributes {
		return attributes{order: f.order, hasDefault: f.hasDefault, defaultValue: f.defaultDocument, properties: f.properties.sorted()}
	},
}

// repeatsFirst reports whether a definition equals the first one of its name. Nested definitions need their own check.
func (s *shape) repeatsFirst() bool {
	p := printer{style: forRepetition, defined: map[*shape]int{}, shallow: true}
	return marshalAsJava(p.definition(s, "")) == marshalAsJava(p.definition(s.first, ""))
}
