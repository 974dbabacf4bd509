package reference

import (
	"fmt"
	"slices"
	"strings"
)

// Difference is how the outputs of a run with faults differ from the Reference. For LastValue, a key with another last
// value is both in Missing and in Unexpected.
type Difference struct {
	// Missing has the reference's records that the run lacks.
	Missing []Record
	// Repeated has the surplus copies of the reference's records. They break only ExactlyOnce.
	Repeated []Record
	// Unexpected has the records of the first output that the reference lacks, each once.
	Unexpected []Record
	// Diverted counts the records that are not Missing, because a later output has a record in their place.
	Diverted int

	reference *Reference
	outputs   []Record
}

// Compare compares the committed records of the outputs, which may come in any order.
func (r *Reference) Compare(outputs []Record) Difference {
	d := Difference{reference: r, outputs: outputs}
	if r.Guarantee == LastValue {
		outputs = lastValues(outputs)
	}

	var letters []Record
	seen := map[Content]int{}
	for _, rec := range outputs {
		seen[rec.Content]++
		switch required := r.counts[rec.Content]; {
		case seen[rec.Content] <= required:
		case required > 0:
			d.Repeated = append(d.Repeated, rec)
		case rec.Topic != r.Outputs[0].Name:
			letters = append(letters, rec)
		case seen[rec.Content] == 1:
			d.Unexpected = append(d.Unexpected, rec)
		}
	}

	for _, rec := range r.records {
		seen[rec.Content]--
		if seen[rec.Content] < 0 {
			d.Missing = append(d.Missing, rec)
		}
	}
	d.divert(letters)
	return d
}

// divert excuses the missing records for which there is a dead letter. A letter stands for all outputs of its source.
// If either record has no source, it stands for one record with its key or its value.
func (d *Difference) divert(letters []Record) {
	if len(letters) == 0 {
		return
	}
	r := d.reference
	excused := map[Content]bool{}
	for _, letter := range letters {
		if source, found := r.Source(letter.Content); found {
			excused[source] = true
		}
	}

	lacking := len(d.Missing)
	d.Missing = slices.DeleteFunc(d.Missing, func(rec Record) bool {
		if rec.Topic != r.Outputs[0].Name {
			return false
		}
		source, hasSource := r.Source(rec.Content)
		if hasSource && excused[source] {
			return true
		}

		i := slices.IndexFunc(letters, func(letter Record) bool {
			alike := (rec.Key != null && letter.Key == rec.Key) || (rec.Value != null && letter.Value == rec.Value)
			if !alike || !hasSource {
				return alike
			}
			_, ofAnother := r.Source(letter.Content)
			return !ofAnother
		})
		if i >= 0 {
			letters = slices.Delete(letters, i, i+1)
		}
		return i >= 0
	})
	d.Diverted = lacking - len(d.Missing)
}

// Repeats reports whether the run repeats a record against the guarantee. No later output repairs that.
func (d Difference) Repeats() bool {
	return d.reference.Guarantee == ExactlyOnce && len(d.Repeated) > 0
}

// Holds reports whether the run keeps the guarantee.
func (d Difference) Holds() bool { return len(d.Missing)+len(d.Unexpected) == 0 && !d.Repeats() }

// Backlog counts the differences that later outputs can repair.
func (d Difference) Backlog() int {
	if d.reference.Guarantee == LastValue {
		return d.WrongKeys()
	}
	return len(d.Missing)
}

// WrongKeys counts the results of the missing and the unexpected records.
func (d Difference) WrongKeys() int {
	keys := map[result]bool{}
	for _, rec := range slices.Concat(d.Missing, d.Unexpected) {
		keys[rec.result()] = true
	}
	return len(keys)
}

// Change says how the unexpected records differ from the missing ones, or else from the reference's.
func (d Difference) Change() Change {
	expected := d.Missing
	if len(expected) == 0 {
		expected = d.reference.records
	}
	c := changeBetween(d.Unexpected, expected)
	c.Before, c.After = c.After, c.Before
	return c
}

// WrongValue describes one key whose last value differs, in a run that does not keep the guarantee LastValue.
func (d Difference) WrongValue() string {
	key := slices.Concat(d.Missing, d.Unexpected)[0].result()
	valueIn := func(records []Record) string {
		if i := slices.IndexFunc(records, func(r Record) bool { return r.result() == key }); i >= 0 {
			return records[i].Value
		}
		return "no value"
	}
	return fmt.Sprintf("%v has %.200s instead of %.200s", key, valueIn(d.Unexpected), valueIn(d.Missing))
}

// Verified says what the outputs of a run that keeps the guarantee are shown to have.
func (d Difference) Verified() string {
	r := d.reference
	text := d.agreement()
	if id := r.Outputs[0].ID; id != "" {
		text += ", comparing only " + string(id)
	}
	if len(r.ignored) > 0 {
		text += ", ignoring " + strings.Join(r.ignoredNames(), " and ")
	}
	// The reference itself may lack outputs, which no comparison with it can show.
	if inputs := len(count(r.inputs)); len(r.owed) > 0 && len(r.owed) < inputs {
		text += fmt.Sprintf("; they name %d of the %d input records", len(r.owed), inputs)
	}
	return text
}

func (d Difference) agreement() string {
	r := d.reference
	if r.Guarantee == LastValue {
		text := fmt.Sprintf("has the last value of the reference runs for all %d %s", r.Size(), r.Results())
		if slices.ContainsFunc(r.records, func(rec Record) bool { return rec.Key == null && rec.By == "" }) {
			text += " (the records without a key count as one)"
		}
		return text
	}

	text := fmt.Sprintf("has all %d records of the reference runs", r.Size())
	if r.Guarantee == ExactlyOnce {
		text += " exactly once"
	} else if len(d.Repeated) > 0 {
		text += fmt.Sprintf(" (repeated: %d)", len(d.Repeated))
	}
	if d.Diverted > 0 {
		text += fmt.Sprintf(", %d of them as dead letters", d.Diverted)
	}
	return text
}

// BlindSpot says which losses no comparison with the reference can show, or returns "".
func (r *Reference) BlindSpot() string {
	switch distinct := len(r.counts); {
	case r.Size() == 0:
		return fmt.Sprintf("the records of %s: the reference runs leave no value to compare, as when tombstones delete all keys", r.Name())
	case distinct < r.Size() && r.Guarantee == AtLeastOnce:
		return fmt.Sprintf("a loss among the equal records of %s: only %d of the %d differ, so a repeated one can hide a lost one; give each record an ID",
			r.Name(), distinct, r.Size())
	}
	return ""
}
