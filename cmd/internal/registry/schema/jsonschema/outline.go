package jsonschema

import (
	"errors"
	"fmt"
	"maps"
	"strconv"
	"strings"

	"seedlog/cmd/internal/registry/schema"
)

// outline is a subschema as Confluent's registry sees it. It has exactly one class, so a subschema with keywords of
// several classes is an allOf of parts. For example, {"type":"string","enum":["a"]} is an allOf of a string and an enum.
type outline struct {
	// class is a type, a keyword such as enum, anyOf or $ref, or "true" or "false". An integer has the class number.
	class   string
	integer bool
	// keywords has the keywords of the class. whole is the subschema with its annotations, or nil for a part of one.
	keywords, whole map[string]any
	hasDefault      bool

	// branches are those of a combination, or the items of a tuple. implied means that no keyword names the combination.
	branches []*outline
	implied  bool
	// inner is the subschema of "not", the target of $ref, or the subschema of all items.
	inner *outline
	// additional constrains the undeclared properties or items. If closed is set, there must be none.
	additional *outline
	closed     bool

	properties, dependentSchemas map[string]*outline
	dependentRequired            map[string][]string
	required                     []string // sorted
	patterns                     []outlinePattern
}

type outlinePattern struct {
	pattern *pattern
	schema  *outline
}

func (o *outline) isCombination() bool { return o.class == "allOf" || o.isChoice() }
func (o *outline) isChoice() bool      { return o.class == "anyOf" || o.class == "oneOf" }

// outliner makes outlines, and fails for what Confluent's registry refuses. Like that registry, it uses no metaschema,
// and checks only the keywords that it reads. It has the builder resolve references.
type outliner struct {
	*builder
	root *resource
	// referrers lists each $ref. The targets are outlined one after another, to keep the stack short.
	referrers []referrer
	orders    keywordOrders
}

type referrer struct {
	from   *outline
	target *node
	rules  draft
}

// site is a subschema that is being outlined. Its rules are never draft2019, which Confluent reads as draft2020.
type site struct {
	subschema
	outliner *outliner
	rules    draft
}

func buildOutline(sources []schema.Source) (*outline, error) {
	b, root := readSources(sources)
	if b.err != nil {
		return nil, b.err
	}
	object, _ := root.value.(map[string]any)
	o := &outliner{builder: b, root: root, orders: keywordOrders{}}
	rules := draft2020
	if root.draft < draft2019 {
		rules = olderRules(object, draft7)
	}
	result := o.outline(root.node, rules)
	targets := map[*node]*outline{}
	for i := 0; i < len(o.referrers); i++ {
		r := o.referrers[i]
		if targets[r.target] == nil {
			targets[r.target] = o.outline(r.target, r.rules)
		}
		r.from.inner = targets[r.target]
	}
	if rules == draft2020 {
		b.fail(b.repeated)
	}
	if b.exhausted() {
		return nil, errTooMuchWork
	}
	return result, b.err
}

var errTooMuchWork = errors.New("its values and references take too much work to read")

// olderRules returns the draft up to 7 that the root of a source names, or else the fallback.
func olderRules(root map[string]any, fallback draft) draft {
	if name, _ := root["$schema"].(string); strings.Contains(name, "://json-schema.org/schema") {
		return draft4
	}
	if named := draftOf(root, fallback); named < draft2019 {
		return named
	}
	return fallback
}

func (o *outliner) outline(n *node, rules draft) *outline {
	sub, isObject := o.subschemas[n]
	if !isObject || o.err != nil || !o.spend(10+len(sub.object)) {
		return &outline{class: strconv.FormatBool(n != o.never)}
	}
	s := site{sub, o, rules}
	s.checkAnnotations()
	parts := s.split()
	for _, part := range parts {
		s.fill(part)
	}
	result := &outline{class: "true"}
	if len(parts) == 1 {
		result = parts[0]
	} else if len(parts) > 1 {
		result = &outline{class: "allOf", branches: parts, implied: true}
	}
	value, hasDefault := s.object["default"]
	ignoresDefault := result.class == "$ref" || (value == nil && rules == draft2020)
	result.whole = s.retained()
	result.hasDefault = hasDefault && !ignoresDefault
	return result
}

// retained returns the keywords by which Confluent tells two branches apart.
func (s site) retained() map[string]any {
	if s.rules != draft2020 {
		return s.object
	}
	object := maps.Clone(s.object)
	maps.DeleteFunc(object, func(keyword string, _ any) bool {
		switch keyword {
		case "readOnly", "writeOnly", "deprecated", "unevaluatedItems", "unevaluatedProperties", "$id", "$anchor":
			return true
		}
		return s.isVoid(keyword)
	})
	return object
}

func (s site) refuse(at *place, reason string) {
	if s.err != nil {
		return
	}
	s.err = fmt.Errorf("at %s: %s", at, reason)
	if source := s.resource.source; !source.last {
		s.err = fmt.Errorf("its reference %s: %w", quote(source.Name), s.err)
	}
}

func (s site) child(value any, at *place) *outline {
	n := s.read(value, s.resource, at)
	if n == nil {
		s.refuse(at, "a schema must be an object, true or false")
	}
	return s.outliner.outline(n, s.rules)
}

// fill checks the keywords of a part, and outlines their subschemas.
func (s site) fill(o *outline) {
	if s.err != nil || !s.spend(20) {
		return
	}
	for _, branch := range o.branches {
		s.fill(branch)
	}
	for _, keyword := range sortedKeys(o.keywords) {
		if s.checkKeyword(keyword) {
			s.fillKeyword(o, keyword, s.object[keyword], s.place.at(keyword))
		}
	}
}

func (s site) fillKeyword(o *outline, keyword string, value any, at *place) {
	switch keyword {
	case "$ref", "$dynamicRef":
		s.refer(o, keyword)
	case "not":
		o.inner = s.child(value, at)
	case "contains", "propertyNames", "if", "then", "else":
		s.child(value, at)
	case "allOf", "anyOf", "oneOf", "prefixItems":
		s.fillBranches(o, value.([]any), at)
	case "items":
		s.fillItems(o, value, at)
	case "additionalItems", "additionalProperties":
		s.fillAdditional(o, value, at)
	case "required":
		o.required = s.propertyNames(value, at)
	case "pattern":
		s.checkPattern(value.(string))
	case "properties":
		o.properties = s.children(keyword)
	case "dependentSchemas":
		o.dependentSchemas = s.children(keyword)
	case "dependencies", "dependentRequired":
		s.fillDependencies(o, value.(map[string]any), at)
	case "patternProperties":
		children := s.children(keyword)
		for _, text := range sortedKeys(children) {
			s.checkPattern(text)
			o.patterns = append(o.patterns, outlinePattern{s.patterns.compile(text), children[text]})
		}
	}
}

func (s site) children(keyword string) map[string]*outline {
	object, _ := s.object[keyword].(map[string]any)
	children := make(map[string]*outline, len(object))
	for _, name := range sortedKeys(object) {
		_, isObject := object[name].(map[string]any)
		isIdentifier := keyword == "properties" && name == s.rules.idKeyword() && !isObject
		if !isIdentifier || s.rules == draft2020 {
			children[name] = s.child(object[name], s.place.at(keyword).at(name))
		}
	}
	s.spend(10 * len(object))
	return children
}

func (s site) fillBranches(o *outline, values []any, at *place) {
	// After draft 7, each part of a branch counts as a branch of its own, even in an anyOf.
	spreads := s.rules == draft2020 && o.isCombination()
	for i := 0; i < len(values) && s.spend(10); i++ {
		if branch := s.child(values[i], at.at(strconv.Itoa(i))); spreads && branch.implied && branch.class == "allOf" {
			o.branches = append(o.branches, branch.branches...)
		} else {
			o.branches = append(o.branches, branch)
		}
	}
}

func (s site) fillItems(o *outline, value any, at *place) {
	tuple, isTuple := value.([]any)
	_, isFlag := value.(bool)
	prefix, _ := s.object["prefixItems"].([]any)
	switch {
	case isTuple && s.rules == draft2020:
		s.refuse(at, "Confluent's clients cannot read a list here: use prefixItems with draft 2020-12, or use draft 7")
	case isTuple:
		s.fillBranches(o, tuple, at)
	case isFlag && s.rules == draft4:
		s.refuse(at, "it must be an object or a list in draft 4")
	case s.rules == draft2020 && (isFlag || len(prefix) > 0):
		s.fillAdditional(o, value, at)
	default:
		o.inner, o.closed = s.child(value, at), false // This overrides "additionalItems": false, which is read earlier.
	}
}

func (s site) fillAdditional(o *outline, value any, at *place) {
	if allowed, isFlag := value.(bool); isFlag {
		o.closed = !allowed
	} else {
		o.additional = s.child(value, at)
	}
}

func (s site) fillDependencies(o *outline, object map[string]any, at *place) {
	o.dependentRequired = map[string][]string{}
	o.dependentSchemas = map[string]*outline{}
	s.spend(10 * len(object))
	for _, name := range sortedKeys(object) {
		kind := s.kindOf(object[name])
		isSchema := kind == kindObject || (kind == kindBoolean && s.rules != draft4)
		if isSchema && s.rules != draft2020 {
			o.dependentSchemas[name] = s.child(object[name], at.at(name))
		} else {
			o.dependentRequired[name] = s.propertyNames(object[name], at.at(name))
		}
	}
}

func (s site) refer(from *outline, keyword string) {
	l := link{subschema: s.subschema, keyword: keyword, ref: s.object[keyword].(string)}
	s.spendText(l.ref)
	if s.rules != draft2020 && strings.HasPrefix(l.ref, "#/") {
		l.resource = s.resource.source.root // A nested $id does not change where the pointer starts.
	}
	target := l.target(s.outliner.root)
	rules := s.rules
	if target == nil {
		s.refuse(s.place, "the "+l.String()+" is neither in the schema nor among its references")
		return
	}
	if sub, ok := s.subschemas[target]; ok && rules != draft2020 && sub.resource.source != s.resource.source {
		root, _ := sub.resource.source.root.value.(map[string]any)
		if rules == draft4 && root["$schema"] != nil && olderRules(root, draft2020) == draft2020 {
			s.refuse(s.place, "in draft 4, the target of the "+l.String()+" must be in draft 4, 6 or 7")
		}
		rules = olderRules(root, rules)
	}
	s.outliner.referrers = append(s.outliner.referrers, referrer{from, target, rules})
}
