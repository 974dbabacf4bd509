package avroschema

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"strconv"

	"seedlog/cmd/internal/registry/schema"
)

// FromJSON reads what ToJSON writes. It also takes unions with a wrapper, and numbers for dates and times.
func (p *parsed) FromJSON(document []byte) ([]byte, error) {
	if len(document) > schema.DataMaxBytes {
		return nil, fmt.Errorf("it is larger than %d MiB", schema.DataMaxBytes>>20)
	}
	tree, err := new(jsonReader).read(string(document))
	if err != nil {
		return nil, err
	}
	var e encoder
	if err := e.value(p.root, tree, nil); err != nil {
		return nil, err
	}
	if _, err := p.root.decode(e.out); err != nil { // so that ToJSON can read it
		return nil, err
	}
	if p.root.kind == "bytes" { // Confluent's wire format leaves out their length
		_, n := binary.Varint(e.out)
		return e.out[n:], nil
	}
	return e.out, nil
}

// checkDefaults notes the defaults that do not fit their types. Other registries accept them, and many schemas have
// one, such as null for a string. They matter only to a reader whose writer lacks the field.
func checkDefaults(definitions []*shape) {
	e := encoder{inDefault: true}
	for _, s := range definitions {
		for i, f := range s.fields {
			if f.hasDefault {
				e.out = e.out[:0]
				s.fields[i].defaultError = e.value(f.shape, f.defaultDocument, f.at)
			}
		}
	}
}

// The work of an encoder is bounded, because defaults can contain defaults, and each branch of a union is tried.
const (
	encoderStepsMax = 2_000_000
	bytesPerStep    = 64
)

// encoder turns a JSON tree into Avro's binary encoding.
type encoder struct {
	out []byte
	// inDefault selects the notation of defaults: no logical types, no wrappers, and a character for each byte.
	inDefault bool
	// liberties counts the values that ToJSON would not give back, such as rounded numbers and defaults.
	liberties int
	steps     int
	exhausted error // ends the search among the branches of unions
}

func (e *encoder) step(n int, at *path) error {
	e.steps += n
	switch {
	case e.exhausted != nil:
	case e.steps > encoderStepsMax:
		e.exhausted = at.errorf("the value has too many parts, defaults or possible types")
	case at.depth() > schema.NestingMax:
		e.exhausted = at.errorf("the value is nested more than %d levels deep", schema.NestingMax)
	case len(e.out) > schema.DataMaxBytes:
		e.exhausted = at.errorf("the data is larger than %d MiB", schema.DataMaxBytes>>20)
	}
	return e.exhausted
}

func textSteps(v any) int {
	text, _ := v.(string)
	number, _ := v.(json.Number)
	return (len(text) + len(number)) / bytesPerStep
}

func (e *encoder) long(n int) { e.out = binary.AppendVarint(e.out, int64(n)) }

func appendBytes[T string | []byte](to []byte, content T) []byte {
	return append(binary.AppendVarint(to, int64(len(content))), content...)
}

func (e *encoder) value(s *shape, v any, at *path) (err error) {
	if err := e.step(1+textSteps(v), at); err != nil {
		return err
	}
	switch s.kind {
	case "record":
		err = e.record(s, v, at)
	case "array":
		err = e.array(s, v, at)
	case "map":
		err = e.entries(s, v, at)
	case "union":
		err = e.union(s, v, at)
	default:
		err = e.scalar(s, v, at)
	}
	if err != nil {
		return err
	}
	return e.step(0, at)
}

func (e *encoder) record(s *shape, v any, at *path) error {
	given, ok := v.(object)
	if !ok {
		return mismatch(s, v, at)
	}
	if err := e.checkFieldNames(s, given, at); err != nil {
		return err
	}
	for _, f := range s.fields {
		var err error
		if value, ok := given[f.name]; ok {
			err = e.value(f.shape, value, at.to(f.name))
		} else {
			err = e.missing(f, at.to(f.name))
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// checkFieldNames lets a default have unknown fields, as other implementations do.
func (e *encoder) checkFieldNames(s *shape, given object, at *path) error {
	if e.inDefault {
		return nil
	}
	var unknown *path
	for name := range given {
		e.steps += 1 + len(name)/bytesPerStep
		if _, known := s.index[name]; !known && (unknown == nil || name < unknown.name) {
			unknown = at.to(name)
		}
	}
	if unknown != nil {
		return unknown.errorf("the %s has no such field", s)
	}
	return nil
}

func (e *encoder) missing(f field, at *path) error {
	if !f.hasDefault {
		return at.errorf("the field is missing, and has no default")
	}
	outer := e.inDefault
	e.inDefault = true
	err := e.value(f.shape, f.defaultDocument, at)
	e.inDefault = outer
	e.liberties++
	if err != nil && !outer && e.exhausted == nil {
		return at.errorf("the field is missing, and its default is invalid")
	}
	return err
}

func (e *encoder) array(s *shape, v any, at *path) error {
	items, ok := v.([]any)
	if !ok {
		return mismatch(s, v, at)
	}
	return e.block(len(items), func(i int) error { return e.value(s.items, items[i], at.to(strconv.Itoa(i))) })
}

func (e *encoder) entries(s *shape, v any, at *path) error {
	entries, ok := v.(object)
	if !ok {
		return mismatch(s, v, at)
	}
	keys := sortedKeys(entries)
	e.steps += len(keys)
	return e.block(len(keys), func(i int) error {
		e.steps += len(keys[i]) / bytesPerStep
		e.out = appendBytes(e.out, keys[i])
		return e.value(s.items, entries[keys[i]], at.to(keys[i]))
	})
}

func (e *encoder) block(length int, item func(int) error) error {
	if length > 0 {
		e.long(length)
	}
	for i := range length {
		if err := item(i); err != nil {
			return err
		}
	}
	e.long(0)
	return nil
}

func mismatch(s *shape, v any, at *path) error {
	if s.logicalType != "" {
		return at.errorf("expected %s (%s), got %s", s, s.logicalType, describe(v))
	}
	return at.errorf("expected %s, got %s", s, describe(v))
}

func describe(v any) string {
	switch v.(type) {
	case nil:
		return "null"
	case bool:
		return "a boolean"
	case json.Number:
		return "a number"
	case string:
		return "a string"
	case []any:
		return "an array"
	}
	return "an object"
}
