package jsonschema

import (
	"fmt"
	"strconv"
)

// checkPart checks an item, given its position, or a property, given its name.
func (v *validator) checkPart(n *node, value any, at any, seen evaluated) *violation {
	if n == nil {
		return nil
	}
	seen.add(at)
	bad := v.check(n, value, nil)
	if bad != nil {
		bad.path = segment(fmt.Sprint(at)) + bad.path
		v.spendText(bad.path)
	}
	return bad
}

func (v *validator) checkArray(n *node, items []any, seen evaluated) *violation {
	if bad := v.checkCount(len(items), n.itemCount, "Items"); bad != nil {
		return bad
	}
	for i := 0; i < len(items) && n.item(i) != nil; i++ {
		if bad := v.checkPart(n.item(i), items[i], i, seen); bad != nil {
			return bad
		}
	}
	if n.uniqueItems {
		if bad := v.checkUnique(items); bad != nil {
			return bad
		}
	}
	return v.checkContains(n, items, seen)
}

func (v *validator) checkUnique(items []any) *violation {
	keys := map[string]bool{}
	for i, item := range items {
		key := v.key(item)
		if keys[key] {
			return &violation{"/" + strconv.Itoa(i), "the item repeats an earlier one, which uniqueItems forbids"}
		}
		keys[key] = true
	}
	return nil
}

func (v *validator) checkContains(n *node, items []any, seen evaluated) *violation {
	if n.contains == nil {
		return nil
	}
	fits := 0
	for i, item := range items {
		if v.check(n.contains, item, nil) != nil {
			continue
		}
		fits++
		if n.containsEvaluates {
			seen.add(i)
		}
	}
	if fits == 0 && n.containsFit.min > 0 {
		return v.violation(`no item fits the schema under "contains"`)
	}
	return v.checkCount(fits, n.containsFit, "Contains")
}

func (v *validator) checkObject(n *node, object map[string]any, seen evaluated) *violation {
	if bad := v.checkCount(len(object), n.propertyCount, "Properties"); bad != nil {
		return bad
	}
	for _, name := range n.required {
		if !v.has(object, name) {
			return v.violation("the required property %s is missing", quote(name))
		}
	}
	for _, name := range v.names(object) {
		if bad := v.checkProperty(n, name, object[name], seen); bad != nil {
			return bad
		}
	}
	return v.checkDependencies(n, object, seen)
}

func (v *validator) has(object map[string]any, name string) bool {
	v.spend(1 + len(name)/256)
	_, ok := object[name]
	return ok
}

// names are sorted, so that a document always gets the same error.
func (v *validator) names(object map[string]any) []string {
	if !v.spend(3 * len(object)) {
		return nil
	}
	names := sortedKeys(object)
	for _, name := range names {
		v.spend(len(name) / 64)
	}
	return names
}

func (v *validator) checkProperty(n *node, name string, value any, seen evaluated) *violation {
	if n.propertyNames != nil && v.check(n.propertyNames, name, nil) != nil {
		return v.violation("the name %s does not fit propertyNames", quote(name))
	}
	declared := n.properties.find(name)
	if bad := v.checkPart(declared, value, name, seen); bad != nil {
		return bad
	}
	additional := declared == nil
	for _, p := range n.patternProperties {
		if !v.spend(1) {
			return &violation{}
		}
		if !v.matches(p.pattern, name) {
			continue
		}
		additional = false
		if bad := v.checkPart(p.schema, value, name, seen); bad != nil {
			return bad
		}
	}
	switch {
	case !additional:
		return nil
	case n.additionalProperties.allowsNothing():
		return v.violation("the schema has no property %s, and allows no additional properties", quote(name))
	}
	return v.checkPart(n.additionalProperties, value, name, seen)
}

func (v *validator) checkDependencies(n *node, object map[string]any, seen evaluated) *violation {
	for _, d := range n.dependentRequired {
		if v.has(object, d.trigger) && !v.has(object, d.name) {
			return v.violation("the property %s is missing, which %s requires", quote(d.name), quote(d.trigger))
		}
	}
	for _, m := range n.dependentSchemas {
		if !v.has(object, m.name) {
			continue
		}
		if bad := v.check(m.schema, object, seen); bad != nil {
			return bad
		}
	}
	return nil
}

func (v *validator) checkUnevaluated(n *node, value any, seen evaluated) (bad *violation) {
	switch value := value.(type) {
	case []any:
		v.spend(len(value))
		for i, item := range value {
			if bad == nil && !seen[i] {
				bad = v.checkPart(n.unevaluatedItems, item, i, seen)
			}
		}
	case map[string]any:
		for _, name := range v.names(value) {
			if bad == nil && !seen[name] {
				bad = v.checkPart(n.unevaluatedProperties, value[name], name, seen)
			}
		}
	}
	return bad
}
