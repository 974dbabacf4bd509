package jsonschema

import (
	"cmp"
	"encoding/json"
	"math"
	"slices"
	"strconv"

	"seedlog/cmd/internal/registry/schema"
)

// limit returns a number with the precision in which Confluent compares it.
func (o *outline) limit(keyword string) (value float64, present bool) {
	text, present := o.keywords[keyword].(json.Number)
	if present {
		value, _ = text.Float64() // Beyond its range, the value is infinite.
	}
	return value, present
}

// readsLimit refuses a limit that is new or tighter.
func readsLimit(r, w *outline, keyword string, s side) problems {
	own, present := r.limit(keyword)
	other, shared := w.limit(keyword)
	switch {
	case present && !shared:
		return problem("only the reader has %s: remove it", keyword)
	case present && cmp.Compare(own, other) == int(s):
		return problem("the reader's %s is %v, but the writer's is %v: relax or remove it", keyword, r.keywords[keyword], w.keywords[keyword])
	}
	return nil
}

func readsRange(r, w *outline, minKeyword, maxKeyword string) problems {
	return append(readsLimit(r, w, minKeyword, lower), readsLimit(r, w, maxKeyword, upper)...)
}

func (v *verdict) readsStrings(r, w *outline) problems {
	found := readsRange(r, w, "minLength", "maxLength")
	if text, ok := r.keywords["pattern"].(string); ok && v.spendText(text) && w.keywords["pattern"] != text {
		found.add(problem("only the reader has the pattern %s: keep the writer's pattern, or have none", quote(text)))
	}
	return found
}

func (v *verdict) readsNumbers(r, w *outline) problems {
	found := readsRange(r, w, "minimum", "maximum")
	found.add(readsLimit(r, w, "exclusiveMinimum", lower))
	// Confluent overlooks a lower exclusiveMaximum if the reader's maximum reaches the writer's exclusiveMaximum.
	maximum, hasMaximum := r.limit("maximum")
	if exclusive, ok := w.limit("exclusiveMaximum"); !ok || !hasMaximum || exclusive > maximum {
		found.add(readsLimit(r, w, "exclusiveMaximum", upper))
	}
	if !v.readsMultiples(r, w) {
		found.add(problem("the reader's multipleOf is new or changed: keep it as the writer has it, use a divisor of it, or remove it"))
	}
	if r.integer && !w.integer {
		found.add(problem("the writer allows number, but the reader only integer: keep the writer's type"))
	}
	return found
}

// readsMultiples compares only the whole parts of two divisors. Below 1, where Confluent gives no verdict, it is exact.
func (v *verdict) readsMultiples(r, w *outline) bool {
	const keyword = "multipleOf"
	own, present := r.limit(keyword)
	other, shared := w.limit(keyword)
	switch {
	case !present || r.keywords[keyword] == w.keywords[keyword]:
		return true
	case !shared || own == 0:
		return false
	case math.Abs(other) < 1:
		return v.isMultiple(v.exact(w.keywords[keyword].(json.Number)), v.exact(r.keywords[keyword].(json.Number)))
	}
	own = math.Trunc(own)
	other = math.Trunc(other)
	return math.Mod(own, other) != 0 && math.Mod(other, own) == 0
}

func (o *outline) values() []any {
	if o.class == "const" {
		return []any{o.keywords["const"]}
	}
	return o.keywords["enum"].([]any)
}

func (v *verdict) readsValues(r, w *outline) (found problems) {
	allowed := map[string]bool{}
	for _, value := range r.values() {
		allowed[v.literal(value)] = true
	}
	for _, value := range w.values() {
		if text := v.literal(value); !allowed[text] && len(found) < schema.ProblemsMax {
			found.add(problem("the writer allows %s, but the reader's %s lacks it", clip(text, 100), r.class))
		}
	}
	return found
}

// readsOptional compares subschemas that either side may lack.
func (v *verdict) readsOptional(r, w *outline, what string) problems {
	switch {
	case r == nil:
		return nil
	case w == nil:
		return problem("only the reader has a schema for %s: remove it", what)
	}
	return v.reads(r, w)
}

func (v *verdict) readsAdditional(r, w *outline, what string) problems {
	switch {
	case w.closed:
		return nil
	case r.closed:
		return problem("the reader's content model is closed, but the writer allows %s: allow them too", what)
	}
	return v.below("/*", v.readsOptional(r.additional, w.additional, what))
}

func (o *outline) isOpen() bool { return !o.closed && o.additional == nil && len(o.patterns) == 0 }

func (v *verdict) readsArrays(r, w *outline) problems {
	found := readsRange(r, w, "minItems", "maxItems")
	if r.keywords["uniqueItems"] == true && w.keywords["uniqueItems"] != true {
		found.add(problem("the reader has uniqueItems, but the writer allows equal items: remove it"))
	}
	for i := 0; i < max(len(r.branches), len(w.branches)) && v.spend(2); i++ {
		found.add(v.below("/"+strconv.Itoa(i), v.readsPosition(r, w, i)))
	}
	found.add(v.below("/*", v.readsOptional(r.inner, w.inner, "all items")))
	found.add(v.readsAdditional(r, w, "additional items"))
	return found
}

func (o *outline) position(i int) *outline {
	if i < len(o.branches) {
		return o.branches[i]
	}
	return o.additional
}

func (v *verdict) readsPosition(r, w *outline, i int) problems {
	switch own, other := r.position(i), w.position(i); {
	case own != nil && other != nil:
		return v.reads(own, other)
	case own == nil && r.closed && other.class != "false":
		return problem("the writer allows an item here, but the reader's array ends before it: keep the item, or allow additional items")
	case other == nil && !w.closed && own.class != "true":
		return problem("only the reader constrains this position, and the writer's array is open: let the item allow any value")
	}
	return nil
}

func (v *verdict) readsObjects(r, w *outline) problems {
	found := readsRange(r, w, "minProperties", "maxProperties")
	names := slices.Concat(sortedKeys(r.properties), sortedKeys(w.properties))
	slices.Sort(names)
	v.spend(4 * len(names))
	for _, name := range slices.Compact(names) {
		if v.spend(len(name) / 64) {
			found.add(v.belowProperty(name, v.readsProperty(r, w, name)))
		}
	}
	found.add(v.readsAdditional(r, w, "additional properties"))
	found.add(v.readsDependencies(r, w))
	return found
}

func (v *verdict) readsDependencies(r, w *outline) (found problems) {
	if !v.spend(4 * len(r.dependentSchemas)) {
		return nil
	}
	for _, trigger := range sortedKeys(r.dependentRequired) {
		v.spend(4 + 4*len(r.dependentRequired[trigger]))
		for _, name := range r.dependentRequired[trigger] {
			if !hasName(w.dependentRequired[trigger], name) {
				found.add(v.belowProperty(name, problem("only the reader requires the property beside %s: remove the dependency", quote(trigger))))
			}
		}
	}
	for _, trigger := range sortedKeys(r.dependentSchemas) {
		more := v.readsOptional(r.dependentSchemas[trigger], w.dependentSchemas[trigger], "the object")
		found.add(v.explained("in the dependency of "+quote(trigger)+", ", more))
	}
	return found
}

func hasName(sorted []string, name string) bool {
	_, ok := slices.BinarySearch(sorted, name)
	return ok
}

func (v *verdict) readsProperty(r, w *outline, name string) (found problems) {
	own := r.properties[name]
	other := w.properties[name]
	switch {
	case own == nil && r.isOpen(), other == nil && w.isOpen() && own.class == "true":
		return nil
	case other == nil && w.isOpen():
		return problem(addedToOpenObject)
	}
	readers, writers := v.schemasFor(r, name), v.schemasFor(w, name)
	if len(readers) == 0 && other.class != "false" {
		if !r.closed {
			return problem("only the writer has this property, and it matches none of the reader's patternProperties: declare it in the reader")
		}
		return problem(removedFromClosedObject)
	}
	if !v.spend(len(readers) * len(writers)) {
		return nil
	}
	for _, reader := range readers {
		for _, writer := range writers {
			found.add(v.reads(reader, writer))
		}
	}
	needed := own != nil && hasName(r.required, name) && !own.hasDefault
	if needed && (other == nil || !hasName(w.required, name)) {
		found.add(problem(newlyRequired))
	}
	return found
}

// schemasFor returns the subschemas that Confluent may use for a property. It picks any one of the patterns that match.
func (v *verdict) schemasFor(o *outline, name string) (schemas []*outline) {
	if declared := o.properties[name]; declared != nil {
		return []*outline{declared}
	}
	additional := o.additional != nil
	for i := 0; i < len(o.patterns) && v.spend(1); i++ {
		matches, known := v.match(o.patterns[i].pattern, name)
		if matches || !known {
			schemas = append(schemas, o.patterns[i].schema)
		}
		additional = additional && !matches
	}
	if additional {
		schemas = append(schemas, o.additional)
	}
	return schemas
}
