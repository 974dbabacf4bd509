package reference

// Under LastValue, each record updates one result, and only the last record of each result is compared. The key identifies
// the result, together with the fields of Spec.By. Without the field that names a window, all windows of a key count as one
// result, and the last window hides the others. Records cannot prove that, so Doubt warns where it is possible.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"seedlog/cmd/internal/testkit/audit/expect"
	"seedlog/storage/record"
)

// result identifies what a record updates.
type result struct{ key, by string }

func (c Content) result() result { return result{c.Key, c.By} }

func (r result) String() string {
	if r.by == "" {
		return fmt.Sprintf("key %.80s", r.key)
	}
	return fmt.Sprintf("key %.80s with %.200s", r.key, r.by)
}

// parseBy reads FIELD[,FIELD...]. The key always identifies a result, so naming it only says that nothing else is missing.
func (s *Spec) parseBy(text string) error {
	s.identified = true
	for _, name := range expect.Split(text, ',') {
		source, _, _ := strings.Cut(name, "=")
		if name == "key" {
			continue
		}
		if !slices.Contains([]string{"json", "key-json", "header"}, source) {
			return fmt.Errorf("%q cannot identify a result: want key, json=PATH, key-json=PATH or header=NAME", name)
		}
		if _, err := expect.Selector(name).Path(); err != nil {
			return err
		}
		s.By = append(s.By, expect.Selector(name))
	}
	slices.Sort(s.By)
	s.By = slices.Compact(s.By)
	return nil
}

// identify returns Content.By for a record of the output.
func (s Spec) identify(r *record.Record) string {
	fields := map[string]string{}
	for _, selector := range s.By {
		if id, lack := selector.Extract(r); lack == nil {
			quoted := strconv.Quote(string(id)) // a header may be binary
			fields[string(selector)] = quoted[1 : len(quoted)-1]
		}
	}
	return encode(fields)
}

// checkBy returns an error if a field identifies no result, as after a typing mistake.
func (r *Reference) checkBy() error {
	if len(r.records) == 0 {
		return nil
	}
	for _, selector := range r.By {
		name := encode(selector) + ":"
		if !slices.ContainsFunc(r.records, func(rec Record) bool { return strings.Contains(rec.By, name) }) {
			return fmt.Errorf("no record of %s has a string, a number or a boolean in %s, which should identify its results; one has %v",
				r.Name(), selector, r.records[0].Content)
		}
	}
	return nil
}

// lastValues returns the last record of each result, sorted. A result that ends with a tombstone has none. A tombstone that
// has none of the fields of Spec.By cannot say which result it deletes, so it is a result itself.
func lastValues(records []Record) []Record {
	last := map[result]Record{}
	for _, r := range records {
		if earlier, known := last[r.result()]; !known || r.follows(earlier) {
			last[r.result()] = r
		}
	}
	maps.DeleteFunc(last, func(_ result, r Record) bool { return r.Value == null && r.By != "{}" })
	return slices.SortedFunc(maps.Values(last), compareContents)
}

func compareContents(a, b Record) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Key, b.Key), cmp.Compare(a.By, b.By), cmp.Compare(a.Value, b.Value))
}

// Results is the word for what LastValue compares.
func (s Spec) Results() string {
	if len(s.By) > 0 {
		return "results"
	}
	return "keys"
}

// Doubt says why a comparison that holds may have missed the work of the faults, or returns "". The argument reports whether a
// record was written before the last fault.
func (d Difference) Doubt(early func(Record) bool) string {
	r := d.reference
	if r.Guarantee != LastValue {
		return ""
	}
	updates := map[result][]Record{}
	for _, rec := range d.outputs {
		updates[rec.result()] = append(updates[rec.result()], rec)
	}

	var touched bool
	var hidden []Record
	for _, last := range lastValues(d.outputs) {
		all := updates[last.result()]
		touched = touched || slices.ContainsFunc(all, early)
		if !r.identified {
			hidden = append(hidden, slices.DeleteFunc(all, func(rec Record) bool { return rec == last || !early(rec) })...)
		}
	}

	switch {
	case !touched && slices.ContainsFunc(d.outputs, early):
		return fmt.Sprintf("the results of %s that met a fault: tombstones have deleted them, and all compared results began after the last fault", r.Name())
	case len(hidden) > 0:
		return fmt.Sprintf("%d records of %s from the time of the faults (such as %v): only the last record of each key was compared, "+
			"which no fault may have touched; if a key has several results, such as windows, use --expect-same %[4]s:last-value:by=json=PATH, "+
			"and otherwise %[4]s:last-value:by=key", len(hidden), r.Name(), hidden[0].Content, r.Outputs[0])
	}
	return ""
}
