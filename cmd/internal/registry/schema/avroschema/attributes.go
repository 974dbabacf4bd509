package avroschema

import (
	"slices"
	"strings"
)

// attributes are what Java's Avro keeps of a type or a field, besides its name and structure.
type attributes struct {
	doc          any      // a string or nil
	aliases      []string // as the source spells them
	order        string   // of a field, or empty for ascending
	isError      bool     // of a record
	hasDefault   bool     // of a field or an enum
	defaultValue any
	properties   members // the custom properties, which include those of a logical type
}

// A reserved attribute is never a custom property. It is dropped where it has no meaning, such as "doc" in an array.
var (
	typeReserved  = []string{"type", "name", "namespace", "doc", "aliases", "fields", "symbols", "size", "items", "values"}
	fieldReserved = []string{"type", "name", "doc", "aliases", "default", "order"}
)

func reservedInType(name string) bool { return slices.Contains(typeReserved, name) }

// attributes reads what named types and fields have in common.
func (b *builder) attributes(node members, reserved []string, at place) (a attributes, err error) {
	a.properties = node.without(reserved...)
	if doc, ok := node.get("doc").(string); ok {
		a.doc = doc
	}
	aliases, ok := stringList(node.get("aliases"))
	if b.strict && !ok && b.isSet(node, "aliases") {
		return a, at.errorf(`"aliases" must be an array of strings`)
	}
	for _, alias := range aliases {
		if err := checkLength(alias, at); err != nil {
			return a, err
		}
	}
	a.aliases = distinct(aliases)
	return a, nil
}

// isSet takes null for a missing attribute, because some generators write it so. Java's Avro does not.
func (b *builder) isSet(node members, attribute string) bool {
	return node.get(attribute) != nil || (b.asJava && node.has(attribute))
}

func (b *builder) fieldAttributes(node members, s *shape, at place) (attributes, error) {
	a, err := b.attributes(node, fieldReserved, at)
	if err != nil {
		return a, err
	}
	order, _ := node.get("order").(string)
	switch order := strings.ToLower(order); {
	case order == "descending", order == "ignore":
		a.order = order
	case b.strict && order != "ascending" && b.isSet(node, "order"):
		return a, at.errorf(`"order" must be ascending, descending or ignore`)
	}
	a.hasDefault = node.has("default")
	a.defaultValue = node.get("default")
	if text, quoted := a.defaultValue.(string); quoted && s.isFloat() {
		if f, ok := parseJavaDouble(text); ok {
			a.defaultValue = javaFloat(f, 64)
		} else if b.asJava {
			return a, at.errorf("the default %.200q is not a number", text)
		}
	}
	return a, nil
}

func (a attributes) checkIntegers(at *path) error {
	if hasHugeInteger(a.properties) {
		return at.errorf("a property has an integer of more than 64 bits")
	}
	return nil
}

// distinct removes the repetitions from a list, in place.
func distinct(names []string) []string {
	seen := map[string]bool{}
	return slices.DeleteFunc(names, func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}
