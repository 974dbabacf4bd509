package avroschema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"seedlog/cmd/internal/registry/schema"
)

// CheckNormalizable makes the checks that Confluent's registry adds when it registers a schema with "normalize". Only
// then must names and defaults be valid, also those of the references.
func (p *parsed) CheckNormalizable() error {
	var v validator
	for _, s := range p.definitions {
		if err := v.definition(s); err != nil {
			return fmt.Errorf("the %s cannot be normalized: %w", s, err)
		}
	}
	var err error
	checking := normalized
	checking.ofType = func(s *shape) attributes {
		err = cmp.Or(err, s.checkIntegers(nil))
		return normalizedType(s)
	}
	checking.ofField = func(f field) attributes {
		err = cmp.Or(err, f.checkNormalizable())
		return normalizedField(f)
	}
	text := checking.print(p.root, p.referenceRoots...)
	if err = cmp.Or(err, p.checkPrinted(text, p.sources[:len(p.sources)-1])); err != nil {
		return fmt.Errorf("it cannot be normalized: %w", err)
	}
	return nil
}

var (
	// Java's Avro has long allowed all letters, so Kafka Connect writes them for the columns of a database.
	usualName = regexp.MustCompile(`^[\pL_][\pL\p{Nd}_]*$`)
	// It has long left namespaces unchecked. Connectors put the names of servers and topics in them, and reflection puts
	// a $ after an enclosing class.
	usualNamespace = regexp.MustCompile(`^([\pL\p{Nd}_$-]+(\.[\pL\p{Nd}_$-]+)*)?$`)
)

// CheckStorable demands only names that Avro's libraries write. An invalid default is a risk where a reader needs it.
func (p *parsed) CheckStorable() error {
	own := p.definitions[p.referenced:]
	for _, s := range own {
		namespace, simple := split(s.name, "")
		if !usualNamespace.MatchString(namespace) {
			return fmt.Errorf("the %s cannot be normalized: %.200q is not a valid namespace", s, namespace)
		}
		for _, name := range append([]string{simple}, s.names...) {
			if !usualName.MatchString(name) {
				return fmt.Errorf("the %s cannot be normalized: %.200q is not a valid name: use letters, digits and _, and no digit first", s, name)
			}
		}
	}
	return nil
}

func (f field) checkNormalizable() error {
	if f.shape.kind == "union" && len(f.shape.branches) == 0 {
		return f.at.errorf("the union is empty")
	}
	if _, err := f.normalizedDefault(); errors.Is(err, errUnfit) {
		return f.at.errorf("%v", err)
	}
	return f.checkIntegers(f.at)
}

var validName = regexp.MustCompile(`^[A-Za-z_]\w*$`)

// validator checks names and defaults as Java's Avro does. Its work has the same bound as an encoder's.
type validator struct{ steps int }

func (v *validator) definition(s *shape) error {
	for _, name := range slices.Concat(strings.Split(s.name, "."), s.names, mapped(s.aliases, simpleName)) {
		if !validName.MatchString(name) {
			return fmt.Errorf("%.200q is not a valid name: use ASCII letters, digits and _, and no digit first", name)
		}
	}
	for _, f := range s.fields {
		switch {
		case !f.hasDefault || v.defaultFits(f, 0):
		case v.steps > encoderStepsMax:
			return f.at.errorf("the defaults have too many parts or possible types")
		default:
			return f.at.errorf("the default, which is %s, does not fit the %s", describe(f.defaultDocument), f.shape)
		}
	}
	return nil
}

func (v *validator) defaultFits(f field, depth int) bool {
	return f.hasDefault && (f.defaultIsNotFinite() || v.fits(f.shape, f.defaultDocument, depth))
}

// fits demands less than an encoder: any string will do for an enum, a fixed or bytes.
func (v *validator) fits(s *shape, value any, depth int) bool {
	v.steps += 1 + textSteps(value)
	switch {
	case v.steps > encoderStepsMax || depth > schema.NestingMax:
		return false
	case s.kind == "union":
		return slices.ContainsFunc(s.branches, func(branch *shape) bool { return v.fits(branch, value, depth) })
	}
	switch value := value.(type) {
	case bool:
		return s.kind == "boolean"
	case string:
		return slices.Contains([]string{"string", "bytes", "enum", "fixed"}, s.kind)
	case json.Number:
		_, err := strconv.ParseInt(string(value), 10, s.bits())
		isInteger := s.kind == "int" || s.kind == "long"
		return s.isFloat() || (isInteger && err == nil)
	case []any:
		return s.kind == "array" && !slices.ContainsFunc(value, func(item any) bool { return !v.fits(s.items, item, depth+1) })
	case object:
		return v.objectFits(s, value, depth+1)
	}
	return s.kind == "null"
}

func (v *validator) objectFits(s *shape, given object, depth int) bool {
	if s.kind == "map" {
		for _, value := range given {
			if !v.fits(s.items, value, depth) {
				return false
			}
		}
		return true
	}
	v.steps += len(s.fields)
	return s.kind == "record" && !slices.ContainsFunc(s.fields, func(f field) bool {
		if value, ok := given[f.name]; ok {
			return !v.fits(f.shape, value, depth)
		}
		return !v.defaultFits(f, depth)
	})
}
