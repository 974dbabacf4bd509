package jsonschema

import (
	"cmp"
	"slices"
)

// verdict compares outlines keyword by keyword, with the result of Confluent's registry. That is not a statement about
// data: it ignores keywords such as "if", and refuses some harmless changes, such as from const to enum.
type verdict struct {
	meter
	// open has the writer's outlines that are being compared. Meeting one again is a shortcut to "no problems".
	open      map[*outline]bool
	shortcuts int
	// known has the results for targets of references that depend on no shortcut.
	known map[[2]*outline]problems
}

func judge(reader, writer *outline) (found problems, decided bool) {
	v := &verdict{open: map[*outline]bool{}, known: map[[2]*outline]problems{}}
	found = slices.Clone(v.reads(reader, writer))
	for i := range found {
		found[i].Path = cmp.Or(found[i].Path, "/")
	}
	return found, !v.exhausted()
}

// reads says why the reader is incompatible with the writer. The caller must not change the result.
func (v *verdict) reads(r, w *outline) problems {
	defer v.leave()
	if !v.enter() || !v.spend(10) {
		return nil
	}
	pair := [2]*outline{r.target(), w.target()}
	found, ok := v.known[pair]
	if !ok {
		before := v.shortcuts
		found = v.readsTarget(pair[0], pair[1])
		if v.shortcuts == before && w.class == "$ref" {
			v.known[pair] = found
		}
	}
	return found
}

// target follows only one $ref. Confluent does not compare what is behind a second one.
func (o *outline) target() *outline {
	if o.class == "$ref" {
		return o.inner
	}
	return o
}

func (v *verdict) readsTarget(r, w *outline) problems {
	if r.class != w.class && (!r.isCombination() || !w.isCombination()) {
		return v.readsOtherClass(r, w)
	}
	if v.open[w] {
		v.shortcuts++
		return nil
	}
	v.open[w] = true
	defer delete(v.open, w)
	switch r.class {
	case "string":
		return v.readsStrings(r, w)
	case "number":
		return v.readsNumbers(r, w)
	case "enum", "const":
		return v.readsValues(r, w)
	case "array":
		return v.readsArrays(r, w)
	case "object":
		return v.readsObjects(r, w)
	case "allOf", "anyOf", "oneOf":
		return v.readsCombination(r, w)
	case "not":
		if len(v.reads(w.inner, r.inner)) > 0 {
			return problem(`the reader's "not" excludes more than the writer's: keep it as the writer has it`)
		}
	}
	return nil
}

func (v *verdict) readsOtherClass(r, w *outline) problems {
	// Kafka Connect has written decimals both as strings and as numbers.
	bothBytes := r.whole["connect.type"] == "bytes" && w.whole["connect.type"] == "bytes"
	if w.class == "false" || r.class == "true" || bothBytes {
		return nil
	}
	var pairs [][2]*outline
	if r.isChoice() || (r.isCombination() && len(r.branches) == 1) {
		for _, branch := range r.branches {
			pairs = append(pairs, [2]*outline{branch, w})
		}
	} else if w.class == "allOf" || (w.isCombination() && len(w.branches) == 1) {
		for _, branch := range w.branches {
			pairs = append(pairs, [2]*outline{r, branch})
		}
	}
	v.spend(len(pairs))
	closest := changedForm(r, w)
	for _, pair := range pairs {
		found := v.reads(pair[0], pair[1])
		if len(found) == 0 {
			return nil
		}
		if pair[0].target().class == pair[1].target().class {
			closest = found
		}
	}
	return closest
}

func changedForm(r, w *outline) problems {
	return problem("the writer has %s, but the reader has %s: keep the writer's type and form", w.describe(), r.describe())
}

func (o *outline) label() string {
	if o.integer {
		return "integer"
	}
	return o.class
}

func (o *outline) describe() string {
	if o.class == "true" {
		return "any type"
	}
	if !o.implied || len(o.branches) == 0 {
		return o.label()
	}
	text := o.branches[0].describe()
	conjunction := " with "
	if o.isChoice() {
		conjunction = " or "
	}
	for _, branch := range o.branches[1:min(len(o.branches), len(typeNames))] {
		text += conjunction + branch.describe()
	}
	return text
}

func (v *verdict) readsCombination(r, w *outline) problems {
	fromSingle := len(w.branches) == 1 && (len(r.branches) == 1 || r.class == "oneOf")
	toSingle := len(r.branches) == 1 && w.class == "allOf"
	keywordFits := r.class == w.class || r.class == "anyOf" || fromSingle || toSingle
	readers, writers := v.distinct(r.branches), v.distinct(w.branches)
	moreConditions := len(readers) > len(writers) && r.class == "allOf"
	switch {
	case !keywordFits || (moreConditions && r.implied):
		return changedForm(r, w)
	case moreConditions:
		return problem("the reader's allOf has more parts than the writer's: remove the new ones")
	case len(readers) < len(writers) && w.isChoice():
		return problem("the reader has fewer alternatives than the writer's %s: keep each of them", w.describe())
	}
	return v.readsBranches(readers, writers)
}

// readsBranches needs a partner for each branch of the shorter list.
func (v *verdict) readsBranches(readers, writers []*outline) problems {
	results := map[[2]int]problems{}
	reads := func(r, w int) problems {
		found, ok := results[[2]int{r, w}]
		if !ok {
			found = v.reads(readers[r], writers[w])
			results[[2]int{r, w}] = found
			v.spend(10 * len(found))
		}
		return found
	}
	unpaired, free := v.pairUp(len(readers), len(writers), func(r, w int) bool { return len(reads(r, w)) == 0 })
	if len(unpaired) == 0 || len(free) == 0 {
		return nil
	}
	w := unpaired[0]
	if len(unpaired) == 1 && len(free) == 1 {
		return reads(free[0], w)
	}
	found := problem("the writer has a branch with %s, for which the reader has no compatible branch of its own", writers[w].describe())
	if i := slices.IndexFunc(free, func(r int) bool { return readers[r].class == writers[w].class }); i >= 0 {
		found.add(v.explained("in the closest branch, ", reads(free[i], w)))
	}
	return found
}

// distinct drops the branches that repeat an earlier one.
func (v *verdict) distinct(branches []*outline) (result []*outline) {
	seen := map[string]bool{}
	for _, branch := range branches {
		if key := v.spelling(branch); !seen[key] {
			seen[key] = true
			result = append(result, branch)
		}
	}
	return result
}

func (v *verdict) spelling(o *outline) string {
	if o.whole != nil {
		return v.literal(o.whole)
	}
	if o.keywords == nil {
		return o.class
	}
	text := v.literal(o.keywords)
	for i := 0; o.implied && i < len(o.branches) && v.spendText(text); i++ {
		text += v.spelling(o.branches[i])
	}
	return text
}

// literal is equal for two values if Java calls them equal, which it does not for 1 and 1.0.
func (v *verdict) literal(value any) string {
	if v.exhausted() {
		return ""
	}
	text := encode(value)
	v.spend(2 + len(text)/4)
	return text
}

// pairUp gives as many writers as possible a compatible reader of their own, by Kuhn's algorithm. It returns the rest of both.
func (v *verdict) pairUp(readers, writers int, fits func(r, w int) bool) (unpaired, free []int) {
	partners := map[int]int{} // from a reader to its writer
	var assign func(w int, tried map[int]bool) bool
	assign = func(w int, tried map[int]bool) bool {
		for i := 0; i < readers && v.spend(1); i++ {
			r := (w + i) % readers // Most branches keep their position.
			if tried[r] || !fits(r, w) {
				continue
			}
			tried[r] = true
			if other, taken := partners[r]; !taken || assign(other, tried) {
				partners[r] = w
				return true
			}
		}
		return false
	}
	for w := range writers {
		if !assign(w, map[int]bool{}) {
			unpaired = append(unpaired, w)
		}
	}
	for r := range readers {
		if _, taken := partners[r]; !taken {
			free = append(free, r)
		}
	}
	return unpaired, free
}
