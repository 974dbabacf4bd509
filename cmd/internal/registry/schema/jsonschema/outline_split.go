package jsonschema

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"unicode/utf16"
)

// split sorts the keywords of a subschema into parts of one class each.
func (s site) split() (parts []*outline) {
	if s.rules == draft2020 {
		return s.splitInOrder()
	}
	if _, ok := s.object["$ref"]; ok {
		return []*outline{s.partFor("$ref")}
	}
	var types []*outline
	if _, ok := s.object["type"]; ok {
		parts = []*outline{s.partFor("type")}
		types = parts[0].branches
	}
	for _, keyword := range sortedKeys(s.object) {
		part := s.partFor(keyword)
		if part == nil || keyword == "type" {
			continue
		}
		joined := false
		for i := range types {
			joined = join(types[i:i+1], part) || joined
		}
		if !joined && !join(parts, part) {
			parts = append(parts, part)
		}
	}
	return parts
}

// splitInOrder is for the drafts after 7. There, a list of types takes in the keywords of its types only until some
// other keyword is read. So the order of reading decides the parts, and with them the verdict.
func (s site) splitInOrder() (parts []*outline) {
	keywords := sortedKeys(s.object)
	if _, isList := s.object["type"].([]any); isList {
		keywords = s.outliner.orders.of(s.subschema)
	}
	interrupted := false
	for _, keyword := range keywords {
		isAccessFlag := (keyword == "readOnly" || keyword == "writeOnly") && s.object[keyword] == true
		interrupted = interrupted || keyword == "format" || isAccessFlag
		alone := len(parts) == 1 && !interrupted
		switch part := s.partFor(keyword); {
		case part == nil || s.isVoid(keyword):
		case alone && join(parts[0].branches, part):
		case alone && join(part.branches, parts[0]):
			parts[0] = part
		case !join(parts, part):
			parts = append(parts, part)
		}
	}
	return parts
}

// isVoid reports whether a keyword makes no part in the drafts after 7.
func (s site) isVoid(keyword string) bool {
	switch keyword {
	case "then", "else":
		return s.object["if"] == nil
	case "properties", "patternProperties":
		members, ok := s.object[keyword].(map[string]any)
		return ok && len(members) == 0
	}
	return keyword == "format"
}

// join adds a part to the first of the parts that has its class, and reports whether there is one.
func join(parts []*outline, part *outline) bool {
	i := slices.IndexFunc(parts, func(o *outline) bool { return o.class == part.class })
	if i < 0 || part.isCombination() || part.class == "$ref" {
		return false
	}
	maps.Copy(parts[i].keywords, part.keywords)
	parts[i].integer = parts[i].integer || part.integer
	return true
}

// partFor returns a part with one keyword, or nil if the keyword has no class.
func (s site) partFor(keyword string) *outline {
	if keyword == "type" {
		return s.partForType()
	}
	if rule := keywordRules[keyword]; rule.class != "" && rule.appliesTo(s.rules) {
		return &outline{class: rule.class, keywords: map[string]any{keyword: s.object[keyword]}}
	}
	return nil
}

func (s site) partForType() *outline {
	names, isList := s.object["type"].([]any)
	if !isList {
		return s.partNamed(s.object["type"])
	}
	choice := &outline{class: "anyOf", implied: true, keywords: map[string]any{}}
	for i := 0; i < len(names) && s.spend(20+10*i); i++ {
		choice.branches = append(choice.branches, s.partNamed(names[i]))
	}
	return choice
}

func (s site) partNamed(typeName any) *outline {
	part := &outline{class: "number", integer: typeName == "integer", keywords: map[string]any{"type": typeName}}
	if kindsNamed(typeName) == 0 {
		s.refuse(s.place.at("type"), "a type must be null, boolean, integer, number, string, array or object")
	} else if !part.integer {
		part.class = typeName.(string)
	}
	return part
}

// keywordOrders has the members of each object with a list of types, by the identity of the decoded object.
type keywordOrders map[uintptr][]element

// of returns the keywords in the order in which Confluent's registry reads them. That is the order of the text in a
// reference, and that of a Java HashMap in the schema itself. Properties come last in both.
func (k keywordOrders) of(s subschema) (keywords []string) {
	source := s.resource.source
	identity := reflect.ValueOf(s.object).Pointer()
	if k[identity] == nil {
		text := source.Text
		s.spendText(text)
		k.collect(readElement(&text), source.root.value)
	}
	buckets := uint32(16)
	for len(s.object) > int(buckets/4*3) {
		buckets *= 2
	}
	ranks := map[string]uint32{}
	for _, member := range k[identity] {
		units := codeUnits(member.name)
		hash := uint32(0)
		for _, unit := range units {
			hash = 31*hash + uint32(unit)
		}
		s.spendText(member.name)
		keyword := string(utf16.Decode(units))
		keywords = append(keywords, keyword)
		if source.last {
			ranks[keyword] = (hash ^ hash>>16) % buckets
		}
	}
	ranks["properties"], ranks["patternProperties"] = buckets, buckets
	ranks["then"], ranks["else"] = buckets+1, buckets+1 // They only join the part of "if".
	slices.SortStableFunc(keywords, func(a, b string) int { return cmp.Compare(ranks[a], ranks[b]) })
	return keywords
}

func (k keywordOrders) collect(e element, value any) {
	list, _ := value.([]any)
	object, _ := value.(map[string]any)
	if _, ok := object["type"].([]any); ok && e.token == "{" {
		k[reflect.ValueOf(object).Pointer()] = e.children
	}
	for i, child := range e.children {
		if child.name != "" {
			k.collect(child, object[string(utf16.Decode(codeUnits(child.name)))])
		} else if i < len(list) {
			k.collect(child, list[i])
		}
	}
}
