package avroschema

import (
	"encoding/json"
	"errors"
	"math"
	"slices"
	"strings"
)

// normalized follows the parameter "normalize" of Confluent's registry.
var normalized = style{normalizes: true, adopts: true, ofType: normalizedType, ofField: normalizedField}

// normalizedWithoutLoss keeps the names and defaults, because a reader needs them for the data of other versions.
var normalizedWithoutLoss = style{normalizes: true, ofType: normalizedType, ofField: func(f field) attributes {
	a := normalizedField(f)
	a.hasDefault = f.hasDefault
	return a
}}

func normalizedType(s *shape) attributes {
	a := s.attributes
	first := s.logicalProperties()
	if a.doc == "" {
		a.doc = nil
	}
	a.isError = false
	a.properties = members{}
	for _, name := range first {
		a.properties.add(name, s.properties.get(name))
	}
	a.properties.addAll(s.properties.without(first...).sorted())
	return a
}

// logicalProperties names the properties that precede the sorted ones: those of a logical type that is valid for Java.
// Java's Avro ignores a logical type beside a property that chooses a Java class.
func (s *shape) logicalProperties() []string {
	for _, name := range []string{"avro.java.string", "java-class", "java-key-class", "java-element-class"} {
		if _, ok := s.properties.get(name).(string); ok {
			return nil
		}
	}
	switch name := s.properties.get("logicalType"); {
	case name == "uuid" && s.kind == "string":
	case name == nil, s.logicalType == "", name == "decimal" && s.precision == 0:
		return nil
	case name == "decimal" && s.scale == 0:
		return []string{"logicalType", "precision"}
	case name == "decimal":
		return []string{"logicalType", "precision", "scale"}
	}
	return []string{"logicalType"}
}

func normalizedField(f field) attributes {
	a := f.attributes
	a.aliases = slices.Sorted(slices.Values(a.aliases))
	a.properties = a.properties.sorted()
	switch value, err := f.normalizedDefault(); {
	case err == nil:
		a.defaultValue = value
	case errors.Is(err, errDropped):
		a.hasDefault = false
	}
	return a
}

// Confluent reads the default of a union as a value of its first type. It drops a string or a number that does not fit,
// and fails on an array or an object.
var (
	errDropped = errors.New("the default is dropped")
	errUnfit   = errors.New("the default has an unknown field, or does not fit the first type of a union")
)

func (f field) normalizedDefault() (any, error) {
	if !f.hasDefault || f.defaultIsNotFinite() {
		return f.defaultValue, nil
	}
	return f.shape.normalizedValue(f.defaultValue)
}

func (f field) defaultIsNotFinite() bool {
	name, _ := f.defaultValue.(string)
	_, ok := notFinite[name]
	return ok && f.shape.isFloat()
}

func (s *shape) normalizedValue(v any) (any, error) {
	if len(s.branches) > 0 {
		s = s.branches[0]
	}
	switch v := v.(type) {
	case json.Number:
		return s.normalizedNumber(v)
	case string:
		return s.normalizedString(v)
	case []any:
		return s.normalizedArray(v)
	case members:
		return s.normalizedObject(v)
	}
	return v, nil
}

func (s *shape) normalizedNumber(n json.Number) (any, error) {
	switch {
	case hasHugeInteger(n):
	case s.isFloat():
		return javaFloat(double(n), s.bits()), nil
	case isIntegral(n) && (s.kind == "int" || s.kind == "long"):
		return n, nil
	}
	return nil, errDropped
}

func (s *shape) normalizedString(text string) (any, error) {
	switch s.kind {
	case "string", "enum":
		return text, nil
	case "bytes", "fixed":
		return strings.Map(func(r rune) rune {
			if r > math.MaxUint8 {
				return '?'
			}
			return r
		}, text), nil
	}
	return nil, errDropped
}

func (s *shape) normalizedArray(items []any) (_ any, err error) {
	if s.kind != "array" && len(items) > 0 {
		return nil, errUnfit
	}
	result := make([]any, len(items))
	for i, item := range items {
		if result[i], err = s.items.normalizedValue(item); err != nil {
			return nil, errUnfit
		}
	}
	return result, nil
}

func (s *shape) normalizedObject(m members) (_ any, err error) {
	if s.kind != "map" && s.kind != "record" {
		return unordered(m), nil
	}
	result := object{}
	for i, name := range m.names {
		inner := s.items
		if position, ok := s.index[name]; ok {
			inner = s.fields[position].shape
		}
		if inner == nil {
			return nil, errUnfit
		}
		if result[name], err = inner.normalizedValue(m.values[i]); err != nil {
			return nil, errUnfit
		}
	}
	return result, nil
}
