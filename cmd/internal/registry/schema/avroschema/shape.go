package avroschema

import (
	"cmp"
)

// shape is a type of a schema. Shapes form a cycle where a type is recursive, and do not change after parsing.
type shape struct {
	kind     string // a primitive type, or record, enum, fixed, array, map or union
	name     string // the full name of a record, an enum or a fixed
	first    *shape // of a named type: itself, or the earlier definition that it repeats
	complete bool   // of a named type: whether the builder has reached the end of its definition

	fields   []field
	names    []string // of the fields, or the symbols
	branches []*shape
	index    map[string]int // of the fields or symbols by name, or of the branches by label
	items    *shape         // of an array or a map
	size     int            // of a fixed

	attributes
	logical
	nameBytes int // what the schema adds to the JSON of one value
}

type field struct {
	name  string
	at    *path // in its source
	shape *shape
	attributes
	defaultDocument any   // the default in the form that an encoder takes
	defaultError    error // why the default does not fit the shape, or nil
}

func (s *shape) isFloat() bool { return s.kind == "float" || s.kind == "double" }

// label names a shape in a union and in messages.
func (s *shape) label() string { return cmp.Or(s.name, s.kind) }

func (s *shape) String() string {
	if s.name != "" {
		return s.kind + " " + s.name
	}
	return s.kind
}

// primitives are shared by all schemas.
var primitives = map[string]*shape{
	"null": {kind: "null"}, "boolean": {kind: "boolean"}, "int": {kind: "int"}, "long": {kind: "long"},
	"float": {kind: "float"}, "double": {kind: "double"}, "bytes": {kind: "bytes"}, "string": {kind: "string"},
}

func isPrimitive(name string) bool { return primitives[name] != nil }

func isNamed(kind string) bool {
	return kind == "record" || kind == "error" || kind == "enum" || kind == "fixed"
}
