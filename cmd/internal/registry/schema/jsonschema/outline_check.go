package jsonschema

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// keywordRule says how Confluent's registry reads a keyword. An annotation has no class.
type keywordRule struct {
	class       string
	kinds       kinds
	first, last draft
}

func (r keywordRule) appliesTo(d draft) bool { return r.kinds != 0 && r.first <= d && d <= r.last }

var keywordRules = map[string]keywordRule{
	"minLength":            {"string", kindInteger, draft4, draft2020},
	"maxLength":            {"string", kindInteger, draft4, draft2020},
	"pattern":              {"string", kindString, draft4, draft2020},
	"format":               {"string", kindString, draft4, draft2020},
	"minimum":              {"number", kindNumber, draft4, draft2020},
	"maximum":              {"number", kindNumber, draft4, draft2020},
	"exclusiveMinimum":     {"number", kindNumber, draft4, draft2020},
	"exclusiveMaximum":     {"number", kindNumber, draft4, draft2020},
	"multipleOf":           {"number", kindNumber, draft4, draft2020},
	"minItems":             {"array", kindInteger, draft4, draft2020},
	"maxItems":             {"array", kindInteger, draft4, draft2020},
	"uniqueItems":          {"array", kindBoolean, draft4, draft2020},
	"items":                {"array", kindAny, draft4, draft2020},
	"additionalItems":      {"array", kindAny, draft4, draft7},
	"contains":             {"array", kindAny, draft6, draft2020},
	"prefixItems":          {"array", kindArray, draft2020, draft2020},
	"minProperties":        {"object", kindInteger, draft4, draft2020},
	"maxProperties":        {"object", kindInteger, draft4, draft2020},
	"properties":           {"object", kindObject, draft4, draft2020},
	"patternProperties":    {"object", kindObject, draft4, draft2020},
	"required":             {"object", kindAny, draft4, draft2020},
	"additionalProperties": {"object", kindAny, draft4, draft2020},
	"propertyNames":        {"object", kindAny, draft6, draft2020},
	"dependencies":         {"object", kindObject, draft4, draft7},
	"dependentRequired":    {"object", kindObject, draft2020, draft2020},
	"dependentSchemas":     {"object", kindObject, draft2020, draft2020},
	"enum":                 {"enum", kindArray, draft4, draft2020},
	"allOf":                {"allOf", kindArray, draft4, draft2020},
	"anyOf":                {"anyOf", kindArray, draft4, draft2020},
	"oneOf":                {"oneOf", kindArray, draft4, draft2020},
	"not":                  {"not", kindAny, draft4, draft2020},
	"const":                {"const", kindAny, draft6, draft2020},
	"$ref":                 {"$ref", kindString, draft4, draft2020},
	"if":                   {"if", kindAny, draft7, draft2020},
	"then":                 {"if", kindAny, draft7, draft2020},
	"else":                 {"if", kindAny, draft7, draft2020},
	"title":                {"", kindString, draft4, draft2020},
	"description":          {"", kindString, draft4, draft2020},
	"id":                   {"", kindString, draft4, draft4},
	"$id":                  {"", kindString, draft6, draft7},
	"readOnly":             {"", kindBoolean, draft7, draft2020},
	"writeOnly":            {"", kindBoolean, draft7, draft2020},
	"deprecated":           {"", kindBoolean, draft2020, draft2020},
	"$schema":              {"", kindString, draft2020, draft2020},
	"$dynamicRef":          {"$ref", kindString, draft2020, draft2020},
	"$dynamicAnchor":       {"", kindString, draft2020, draft2020},
	"$defs":                {"", kindObject, draft2020, draft2020},
}

// checkKeyword reports whether a keyword is present, is known in the draft, and has a value of the right form.
func (s site) checkKeyword(keyword string) bool {
	rule := keywordRules[keyword]
	value, present := s.object[keyword]
	if !present || !rule.appliesTo(s.rules) {
		return false
	}
	want := rule.kinds
	older := s.rules != draft2020
	if want == kindInteger && !older {
		want = kindNumber
	} else if s.rules == draft4 && strings.HasPrefix(keyword, "exclusive") {
		want = kindBoolean
	}
	switch at := s.place.at(keyword); {
	case s.kindOf(value)&want == 0:
		s.refuse(at, "its type must be "+want.String())
	case want == kindInteger && !isInt32(value.(json.Number)):
		s.refuse(at, "it must be a 32-bit integer without a decimal point or an exponent")
	case keyword == "multipleOf" && older && s.exact(value.(json.Number)).Sign() == 0:
		s.refuse(at, "it must not be 0")
	case keyword == "$ref" || keyword == "$dynamicRef":
		s.checkURI(keyword, "")
	}
	return s.err == nil
}

func isInt32(number json.Number) bool {
	_, err := strconv.ParseInt(string(number), 10, 32)
	return err == nil
}

// checkAnnotations checks the keywords that belong to no part.
func (s site) checkAnnotations() {
	for _, keyword := range sortedKeys(s.object) {
		if keywordRules[keyword].class == "" {
			s.checkKeyword(keyword)
		}
	}
	s.checkURI(s.rules.idKeyword(), "")
	if name, ok := s.object["$schema"]; ok && s.place == nil && s.kindOf(name) != kindString {
		s.refuse(s.place.at("$schema"), "its type must be string")
	}
	if s.rules != draft2020 {
		return
	}
	s.checkKeyword("format")
	s.checkURI("$anchor", "#")
	s.checkURI("$dynamicAnchor", "#")
	s.children("$defs")
	for _, keyword := range []string{"unevaluatedItems", "unevaluatedProperties"} {
		if value, ok := s.object[keyword]; ok {
			s.child(value, s.place.at(keyword))
		}
	}
}

// notInURI matches what java.net.URI refuses in every part of an address.
var notInURI = regexp.MustCompile(`[\p{Cc}\pZ"<>\\^\x60{|}]|#.*#|%[[:xdigit:]]?([^[:xdigit:]]|$)`)

func (s site) checkURI(keyword, prefix string) {
	if text, ok := s.object[keyword].(string); ok && s.spend(len(text)) && notInURI.MatchString(prefix+text) {
		s.refuse(s.place.at(keyword), quote(text)+" is not valid in a URI: percent-encode its special characters")
	}
}

func (s site) checkPattern(text string) {
	s.spend(len(text))
	if fault := javaPatternFault(text); fault != "" {
		s.refuse(s.place, "the pattern "+quote(text)+" is not a regular expression in Java: "+fault)
	}
}

func (s site) propertyNames(value any, at *place) []string {
	values, isList := value.([]any)
	if !isList || slices.ContainsFunc(values, func(name any) bool { return s.kindOf(name) != kindString }) {
		s.refuse(at, "it must be a list of property names")
	}
	s.spend(len(values))
	return s.names(value)
}
