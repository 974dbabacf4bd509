package jsonschema

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
)

func (s subschema) readKeywords(n *node) {
	_, n.hasDefault = s.object["default"]
	s.members("definitions")
	s.members("$defs")
	s.addLink(n, draft4, "$ref")
	s.addLink(n, draft2019, "$recursiveRef")
	s.addLink(n, draft2020, "$dynamicRef")
	if s.isBareRef() {
		n = new(node) // The other keywords have no effect, but must be valid and can hold anchors.
	}
	s.readType(n)
	s.readEnum(n)
	s.readScalar(n)
	s.readArray(n)
	s.readObject(n)
	s.readDependencies(n)
	s.readCombinations(n)
}

// isBareRef reports whether a $ref hides the keywords beside it.
func (s subschema) isBareRef() bool {
	_, ok := s.object["$ref"].(string)
	return ok && s.resource.draft < draft2019
}

// since returns the value of a keyword, or nil if the subschema's draft is too old for it.
func (s subschema) since(first draft, keyword string) any {
	if s.resource.draft < first {
		return nil
	}
	return s.object[keyword]
}

func (s subschema) single(first draft, keyword string) *node {
	value := s.since(first, keyword)
	if value == nil {
		return nil
	}
	return s.read(value, s.resource, s.place.at(keyword))
}

func (s subschema) list(first draft, keyword string) (nodes []*node) {
	values, _ := s.since(first, keyword).([]any)
	s.countEntries(len(values))
	for i, value := range values {
		n := s.read(value, s.resource, s.place.at(keyword).at(strconv.Itoa(i)))
		if n == nil {
			n = s.always
		}
		nodes = append(nodes, n)
	}
	return nodes
}

func (s subschema) members(keyword string) (result members) {
	object, _ := s.object[keyword].(map[string]any)
	s.countEntries(len(object))
	for _, name := range sortedKeys(object) {
		s.checkName(name)
		if n := s.read(object[name], s.resource, s.place.at(keyword).at(name)); n != nil {
			result = append(result, member{name, n})
		}
	}
	return result
}

func (s subschema) names(value any) (names []string) {
	values, _ := value.([]any)
	for _, value := range values {
		if name, ok := value.(string); ok {
			s.checkName(name)
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func (s subschema) number(keyword string) *bound {
	text, ok := s.object[keyword].(json.Number)
	if !ok {
		return nil
	}
	return &bound{value: s.exact(text), text: text}
}

func (s subschema) count(keyword string, fallback int) int {
	switch b := s.number(keyword); {
	case b == nil || !b.value.IsInt() || b.value.Sign() < 0:
		return fallback
	case b.value.Num().IsInt64():
		return int(min(b.value.Num().Int64(), math.MaxInt))
	}
	return math.MaxInt
}

func (s subschema) span(minKeyword, maxKeyword string) span {
	return span{s.count(minKeyword, 0), s.count(maxKeyword, math.MaxInt)}
}

func (s subschema) readType(n *node) {
	named := kindsNamed(s.object["type"])
	names, _ := s.object["type"].([]any)
	for _, name := range names {
		named |= kindsNamed(name)
	}
	if named != 0 {
		n.kinds = named
	}
}

func (s subschema) readEnum(n *node) {
	if values, ok := s.object["enum"].([]any); ok {
		s.restrict(n, values)
	}
	if value, ok := s.object["const"]; ok && s.resource.draft >= draft6 {
		s.restrict(n, []any{value})
	}
}

// restrict allows only those of the values that the node's enum allows so far.
func (s subschema) restrict(n *node, values []any) {
	e := &enum{keys: map[string]bool{}}
	var present kinds
	for _, value := range values {
		if key := s.key(value); !e.keys[key] && (n.enum == nil || n.enum.keys[key]) {
			e.keys[key] = true
			e.bytes += len(key)
			e.values = append(e.values, value)
			present |= s.kindOf(value)
		}
	}
	n.enum = e
	n.kinds &= present
}

func (s subschema) readScalar(n *node) {
	n.minimum = s.bound("minimum", "exclusiveMinimum", lower)
	n.maximum = s.bound("maximum", "exclusiveMaximum", upper)
	if b := s.number("multipleOf"); b != nil && b.value.Sign() > 0 {
		n.multipleOf = b
	}
	n.length = s.span("minLength", "maxLength")
	if text, ok := s.object["pattern"].(string); ok {
		n.pattern = s.patterns.compile(text)
	}
}

// bound returns the tighter of two keywords. In draft 4, the exclusive one is a flag for the other.
func (s subschema) bound(keyword, exclusiveKeyword string, side side) *bound {
	plain, exclusive := s.number(keyword), s.number(exclusiveKeyword)
	if plain != nil {
		plain.exclusive = s.object[exclusiveKeyword] == true
	}
	if exclusive == nil {
		return plain
	}
	exclusive.exclusive = true
	if s.within(plain, exclusive, side) {
		return plain
	}
	return exclusive
}

func (s subschema) readArray(n *node) {
	n.itemCount = s.span("minItems", "maxItems")
	n.uniqueItems = s.object["uniqueItems"] == true
	n.prefixItems = s.list(draft2020, "prefixItems")
	n.items = s.single(draft4, "items")
	if s.resource.draft < draft2020 {
		additional := s.single(draft4, "additionalItems")
		if _, isTuple := s.object["items"].([]any); isTuple {
			n.prefixItems = s.list(draft4, "items")
			n.items = additional
		}
	}
	n.unevaluatedItems = s.single(draft2019, "unevaluatedItems")
	n.contains = s.single(draft6, "contains")
	if n.contains == nil {
		return
	}
	n.containsFit = span{1, math.MaxInt}
	if s.resource.draft >= draft2019 {
		n.containsFit = span{s.count("minContains", 1), s.count("maxContains", math.MaxInt)}
	}
	n.containsEvaluates = s.resource.draft >= draft2020
}

func (s subschema) readObject(n *node) {
	n.propertyCount = s.span("minProperties", "maxProperties")
	n.required = s.names(s.object["required"])
	n.properties = s.members("properties")
	for _, m := range s.members("patternProperties") {
		n.patternProperties = append(n.patternProperties, patternProperty{s.patterns.compile(m.name), m.schema})
	}
	n.additionalProperties = s.single(draft4, "additionalProperties")
	n.propertyNames = s.single(draft6, "propertyNames")
	n.unevaluatedProperties = s.single(draft2019, "unevaluatedProperties")
}

// readDependencies accepts "dependencies" in all drafts, as their metaschemas do.
func (s subschema) readDependencies(n *node) {
	n.dependentSchemas = s.members("dependencies")
	if s.resource.draft >= draft2019 {
		n.dependentSchemas = append(n.dependentSchemas, s.members("dependentSchemas")...)
		slices.SortStableFunc(n.dependentSchemas, func(a, b member) int { return strings.Compare(a.name, b.name) })
	}
	for _, value := range []any{s.object["dependencies"], s.since(draft2019, "dependentRequired")} {
		object, _ := value.(map[string]any)
		for _, trigger := range sortedKeys(object) {
			s.checkName(trigger)
			for _, name := range s.names(object[trigger]) {
				n.dependentRequired = append(n.dependentRequired, dependency{trigger, name})
			}
		}
	}
}

func (s subschema) readCombinations(n *node) {
	n.allOf = s.list(draft4, "allOf")
	n.anyOf = s.list(draft4, "anyOf")
	n.oneOf = s.list(draft4, "oneOf")
	n.not = s.single(draft4, "not")
	then, otherwise := s.single(draft7, "then"), s.single(draft7, "else")
	n.condition = s.single(draft7, "if")
	if n.condition != nil {
		n.then = then
		n.otherwise = otherwise
	}
	s.single(draft2019, "contentSchema")
}
