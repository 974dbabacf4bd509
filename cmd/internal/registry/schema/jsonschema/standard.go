package jsonschema

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"

	"seedlog/cmd/internal/registry/schema"
)

// checkStandard fails unless the last source is valid in its own draft, and its references resolve. It accepts what only
// Java's libraries cannot read, such as a pattern in the dialect of Python or JavaScript, or a maxLength above 32 bits.
func checkStandard(sources []schema.Source) error {
	b, root := readSources(sources)
	if b.err != nil {
		return b.err
	}
	if !isSchema(root.value) {
		return errors.New("it is not a JSON object, true or false")
	}

	for _, n := range b.nodes {
		if s, isObject := b.subschemas[n]; isObject && s.resource.source.last {
			b.fail(s.checkForms())
		}
	}

	for _, l := range b.links {
		if l.resource.source.last && b.err == nil && l.target(root) == nil {
			b.fail(fmt.Errorf("at %s: the %s is neither in the schema nor among its references", l.place, l))
		}
	}
	return b.err
}

// checkForms checks the keywords of a subschema, but not those of the subschemas in it.
func (s subschema) checkForms() error {
	for _, keyword := range sortedKeys(s.object) {
		if !s.hasValidForm(keyword, s.object[keyword]) {
			return fmt.Errorf("at %s: the value is not valid for this keyword", s.place.at(keyword))
		}
	}
	return nil
}

// firstDraft returns the draft that has introduced a keyword. keywordRules has Confluent's view, which lacks draft 2019-09.
func firstDraft(keyword string) draft {
	switch keyword {
	case "$defs", "$anchor", "deprecated", "dependentRequired", "dependentSchemas",
		"minContains", "maxContains", "unevaluatedItems", "unevaluatedProperties":
		return draft2019
	case "$schema":
		return draft4
	}
	return keywordRules[keyword].first
}

var anchorName = regexp.MustCompile(`^[A-Za-z_][-\w.:]*$`)

// hasValidForm also holds for a keyword that the subschema's draft does not know.
func (s subschema) hasValidForm(keyword string, value any) bool {
	d := s.resource.draft
	dropped := (keyword == "id" && d > draft4) || (keyword == "additionalItems" && d == draft2020)
	if d < firstDraft(keyword) || dropped {
		return true
	}

	text, isText := value.(string)
	switch keyword {
	case "type":
		return isTypeName(value) || isListOf(value, 1, isTypeName)
	case "required":
		return isNameList(value)
	case "minLength", "maxLength", "minItems", "maxItems", "minProperties", "maxProperties", "minContains", "maxContains":
		return s.kindOf(value) == kindInteger && s.exact(value.(json.Number)).Sign() >= 0
	case "multipleOf":
		return s.kindOf(value)&kindNumber != 0 && s.exact(value.(json.Number)).Sign() > 0
	case "exclusiveMinimum", "exclusiveMaximum":
		if d == draft4 {
			return s.kindOf(value) == kindBoolean
		}
	case "pattern":
		return isText && !s.patterns.compile(text).malformed
	case "$anchor", "$dynamicAnchor":
		return anchorName.MatchString(text)
	case "not", "if", "then", "else", "contains", "propertyNames":
		return d.isSubschema(value)
	case "additionalItems", "additionalProperties", "unevaluatedItems", "unevaluatedProperties":
		return isSchema(value)
	case "items":
		return d.isSubschema(value) || (d < draft2020 && isListOf(value, 1, d.isSubschema))
	case "allOf", "anyOf", "oneOf", "prefixItems":
		return isListOf(value, 1, d.isSubschema)
	case "properties", "definitions", "$defs", "dependentSchemas":
		return isMapOf(value, d.isSubschema)
	case "patternProperties":
		isMalformed := func(text string) bool { return s.patterns.compile(text).malformed }
		return isMapOf(value, d.isSubschema) && !slices.ContainsFunc(sortedKeys(value.(map[string]any)), isMalformed)
	case "dependentRequired":
		return isMapOf(value, isNameList)
	case "dependencies":
		return isMapOf(value, func(member any) bool { return d.isSubschema(member) || isNameList(member) })
	}
	rule, known := keywordRules[keyword]
	return !known || s.kindOf(value)&rule.kinds != 0
}

func isSchema(value any) bool { return draft2020.isSubschema(value) }

// isSubschema allows true and false after draft 4.
func (d draft) isSubschema(value any) bool {
	_, isObject := value.(map[string]any)
	_, isFlag := value.(bool)
	return isObject || (isFlag && d > draft4)
}

func isTypeName(value any) bool { return kindsNamed(value) != 0 }

func isNameList(value any) bool {
	return isListOf(value, 0, func(item any) bool {
		_, isText := item.(string)
		return isText
	})
}

func isListOf(value any, lengthMin int, valid func(any) bool) bool {
	items, isList := value.([]any)
	return isList && len(items) >= lengthMin && !slices.ContainsFunc(items, func(item any) bool { return !valid(item) })
}

func isMapOf(value any, valid func(any) bool) bool {
	object, isObject := value.(map[string]any)
	for _, member := range object {
		if !valid(member) {
			return false
		}
	}
	return isObject
}
