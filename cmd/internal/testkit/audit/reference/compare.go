package reference

import (
	"fmt"
	"slices"
	"strings"

	"seedlog/cmd/internal/testkit/audit/expect"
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
	letters   map[string]Letters // by topic
}

// Letters sorts the records of a later output that the reference lacks, each once.
type Letters struct {
	// Intact and Altered stand for missing records. An intact letter has the value of its input record or of such a record.
	Intact, Altered []Record
	// Spare ones stand for none.
	Spare []Record
}

// Letters returns the additional records of one of the later outputs.
func (d Difference) Letters(topic string) Letters { return d.letters[topic] }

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

	all := slices.Clone(letters)
	replaced := map[Content][]Record{} // by the letter, or by the source that it names
	lacking := len(d.Missing)
	d.Missing = slices.DeleteFunc(d.Missing, func(rec Record) bool {
		if rec.Topic != r.Outputs[0].Name {
			return false
		}
		source, hasSource := r.Source(rec.Content)
		if hasSource && excused[source] {
			replaced[source] = append(replaced[source], rec)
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
			replaced[letters[i].Content] = append(replaced[letters[i].Content], rec)
			letters = slices.Delete(letters, i, i+1)
		}
		return i >= 0
	})
	d.Diverted = lacking - len(d.Missing)
	d.sortLetters(all, replaced)
}

func (d *Difference) sortLetters(letters []Record, replaced map[Content][]Record) {
	r := d.reference
	d.letters = map[string]Letters{}
	seen := map[Content]bool{}
	for _, letter := range letters {
		if seen[letter.Content] {
			continue
		}
		seen[letter.Content] = true

		source, hasSource := r.Source(letter.Content)
		outputs := slices.Concat(replaced[letter.Content], replaced[source])
		copiesInput := hasSource && letter.Value == source.Value
		copiesOutput := slices.ContainsFunc(outputs, func(rec Record) bool { return rec.Value == letter.Value })

		sorted := d.letters[letter.Topic]
		switch {
		case len(outputs) == 0:
			sorted.Spare = append(sorted.Spare, letter)
		case copiesInput || copiesOutput || r.idOf(letter.Topic) != "": // with an ID, the user has asked to compare nothing else
			sorted.Intact = append(sorted.Intact, letter)
		default:
			sorted.Altered = append(sorted.Altered, letter)
		}
		d.letters[letter.Topic] = sorted
	}
}

// idOf returns the ID by which an output is compared, or "" if it is compared in full.
func (s Spec) idOf(topic string) expect.Selector {
	return s.Outputs[slices.Index(s.Topics(), topic)].ID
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

// ChangeOf says how an unexpected record differs from the reference's record that it resembles most, preferably a missing one.
func (d Difference) ChangeOf(unexpected Record) Change {
	c := changeBetween([]Record{unexpected}, slices.Concat(d.Missing, d.reference.records))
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

// Verified says what one output of a run that keeps the guarantee is shown to have.
func (d Difference) Verified(topic string) string {
	r := d.reference
	text := d.agreement(topic)
	if id := r.idOf(topic); id != "" {
		text += ", comparing only " + string(id)
	}
	if len(r.ignored) > 0 {
		text += ", ignoring " + strings.Join(r.ignoredNames(), " and ")
	}
	return text
}

func (d Difference) agreement(topic string) string {
	r := d.reference
	if r.Guarantee == LastValue {
		text := fmt.Sprintf("has the last value of the reference runs for all %d %s", r.Size(), r.Results())
		if slices.ContainsFunc(r.records, func(rec Record) bool { return rec.Key == null && rec.By == "" }) {
			text += " (the records without a key count as one)"
		}
		return text
	}

	text := fmt.Sprintf("has all %d records of the reference runs", countIn(r.records, topic))
	if countIn(r.records, topic) == 0 {
		text = "has no record in the reference runs"
	} else if r.Guarantee == ExactlyOnce {
		text += " exactly once"
	} else if repeated := countIn(d.Repeated, topic); repeated > 0 {
		text += fmt.Sprintf(" (repeated: %d)", repeated)
	}
	if d.Diverted > 0 && topic == r.Outputs[0].Name {
		text += fmt.Sprintf(", %d of them as dead letters", d.Diverted)
	}

	letters := d.letters[topic]
	if len(letters.Intact) > 0 {
		text += fmt.Sprintf("; intact dead letters: %d", len(letters.Intact))
	}
	if n := len(letters.Altered) + len(letters.Spare); n > 0 {
		text += fmt.Sprintf("; other records, whose contents were not compared: %d", n)
	}
	return text
}

func countIn(records []Record, topic string) (n int) {
	for _, rec := range records {
		if rec.Topic == topic {
			n++
		}
	}
	return n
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
