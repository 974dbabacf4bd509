package jsonschema

import (
	"encoding/json"
	"maps"
	"strconv"

	"pgregory.net/rapid"
)

// generator draws small schemas and documents from so few names and values that they often meet.
type generator struct {
	t     *rapid.T
	draft draft
}

// position says what a subschema may contain.
type position struct {
	depth int
	// inPart allows a reference to the root, which would otherwise never end.
	inPart bool
	// negated is set where a wider subschema can make the whole schema narrower. It keeps out what relaxed changes.
	negated bool
}

var (
	someNames    = []any{"a", "b", "ab"}
	somePatterns = []any{"^a", "^b", "b$"}
	someScalars  = []any{nil, true, json.Number("0"), json.Number("1"), json.Number("1.5"), json.Number("2.0"), "", "a", "ab"}
	someTypes    = []any{"null", "boolean", "integer", "number", "string", "array", "object"}

	keywordGroups = [][]string{
		{"type", "enum", "const", "minimum", "exclusiveMinimum", "maximum", "exclusiveMaximum", "multipleOf", "minLength", "maxLength", "pattern"},
		{"items", "prefixItems", "additionalItems", "minItems", "maxItems", "uniqueItems", "contains", "minContains", "maxContains", "unevaluatedItems"},
		{"properties", "additionalProperties", "patternProperties", "required", "default"},
		{"properties", "dependencies", "dependentSchemas", "dependentRequired", "propertyNames", "minProperties", "maxProperties", "unevaluatedProperties"},
		{"type", "allOf", "anyOf", "oneOf", "not", "$ref", "unevaluatedProperties", "unevaluatedItems"},
		{"if", "then", "else"},
	}
)

func (g generator) below(n int) int { return rapid.IntRange(0, n-1).Draw(g.t, "n") }

func pick[T any](g generator, from []T) T { return from[g.below(len(from))] }

func (g generator) twoOf(from []any) []any {
	if a, b := pick(g, from), pick(g, from); a != b {
		return []any{a, b}
	}
	return []any{pick(g, from)}
}

func (g generator) schema(p position) any {
	if p.depth == 0 || g.below(8) == 7 {
		return pick(g, []any{map[string]any{"type": pick(g, someTypes)}, false, true})
	}
	object, group := map[string]any{}, pick(g, keywordGroups)
	for range 1 + g.below(3) {
		g.addKeyword(object, pick(g, group), p)
	}
	return object
}

func (g generator) addKeyword(object map[string]any, keyword string, p position) {
	switch {
	case p.negated && (keyword == "oneOf" || keyword == "default" || keyword == "$ref"):
	case keyword == "$ref" && !p.inPart:
	default:
		object[keyword] = g.value(keyword, p.under(keyword))
	}
	if _, ok := object["$ref"]; ok && g.draft < draft2019 {
		// The library applies some keywords beside a $ref, although these drafts ignore them.
		maps.DeleteFunc(object, func(keyword string, _ any) bool { return keyword != "$ref" })
	}
}

func (p position) under(keyword string) position {
	p.depth = max(p.depth-1, 0)
	switch keyword {
	case "not", "if", "contains":
		p.negated = true
	case "items", "prefixItems", "additionalItems", "properties", "additionalProperties", "patternProperties":
		p.inPart = true
	}
	return p
}

func (g generator) value(keyword string, p position) any {
	switch keyword {
	case "type":
		return g.twoOf(someTypes)
	case "enum":
		return g.twoOf(someScalars)
	case "const", "default":
		return g.document(1)
	case "multipleOf":
		return pick(g, []json.Number{"0.5", "1", "2"})
	case "pattern":
		return pick(g, somePatterns)
	case "uniqueItems":
		return true
	case "required":
		return g.twoOf(someNames)
	case "$ref":
		return "#"
	case "minimum", "exclusiveMinimum", "maximum", "exclusiveMaximum", "minLength", "maxLength", "minItems", "maxItems",
		"minContains", "maxContains", "minProperties", "maxProperties":
		return json.Number(strconv.Itoa(g.below(3)))
	}
	return g.subschemas(keyword, p)
}

func (g generator) subschemas(keyword string, p position) any {
	names := someNames
	switch {
	case keyword == "allOf", keyword == "anyOf", keyword == "oneOf", keyword == "prefixItems",
		keyword == "items" && g.draft < draft2020 && g.below(2) == 1:
		return []any{g.schema(p), g.schema(p)}[:1+g.below(2)]
	case keyword == "dependentRequired", keyword == "dependencies" && g.below(2) == 1:
		return map[string]any{pick(g, names).(string): g.twoOf(names)}
	case keyword == "patternProperties":
		names = somePatterns
		fallthrough
	case keyword == "properties", keyword == "dependencies", keyword == "dependentSchemas":
		return map[string]any{pick(g, names).(string): g.schema(p), pick(g, names).(string): g.schema(p)}
	}
	return g.schema(p)
}

// changed returns a copy of a schema with a keyword that is added, replaced or removed at some depth.
func (g generator) changed(value any, p position) any {
	object, ok := value.(map[string]any)
	if !ok || len(object) == 0 {
		return g.schema(p)
	}
	object = maps.Clone(object)
	switch keyword := pick(g, sortedKeys(object)); g.below(4) {
	case 0:
		object[keyword] = g.changedUnder(keyword, object[keyword], p.under(keyword))
	case 1:
		g.addKeyword(object, keyword, p)
	case 2:
		g.addKeyword(object, pick(g, pick(g, keywordGroups)), p)
	default:
		delete(object, keyword)
	}
	return object
}

func (g generator) changedUnder(keyword string, value any, p position) any {
	switch keyword {
	case "allOf", "anyOf", "oneOf", "prefixItems":
		list := append([]any(nil), value.([]any)...)
		i := g.below(len(list))
		list[i] = g.changed(list[i], p)
		return list
	case "properties", "patternProperties", "dependentSchemas":
		object := maps.Clone(value.(map[string]any))
		name := pick(g, sortedKeys(object))
		object[name] = g.changed(object[name], p)
		return object
	case "items", "additionalProperties", "contains", "not", "then", "else":
		return g.changed(value, p)
	}
	return g.value(keyword, p)
}

func (g generator) document(depth int) any {
	switch kind := g.below(3); {
	case depth > 0 && kind == 0:
		object := map[string]any{}
		for range g.below(4) {
			object[pick(g, []string{"a", "b", "ab", "c", "bc"})] = g.document(depth - 1)
		}
		return object
	case depth > 0 && kind == 1:
		items := []any{}
		for range g.below(4) {
			items = append(items, g.document(depth-1))
		}
		return items
	}
	return pick(g, someScalars)
}
