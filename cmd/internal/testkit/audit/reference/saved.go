package reference

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"
)

// Saved is all that the seeds need of the runs without faults. file.go has its form as a file.
type Saved struct {
	// References has one element for each expectation. They share their inputs and their ignored fields.
	References   []*Reference
	InputCommand string
	// Pause is the longest time for which the service has held an output back.
	Pause time.Duration
	// Unchecked says why the references may be incomplete.
	Unchecked []string
}

// pauseNoise is how much the pauses of two runs may differ through scheduling alone.
const pauseNoise = time.Second

// Covers reports whether a seed that has used s was tested as it would be with another reference for the same expectations.
func (s Saved) Covers(other Saved) bool {
	sameRecords := slices.EqualFunc(s.References, other.References, func(a, b *Reference) bool { return maps.Equal(a.counts, b.counts) })
	return sameRecords && slices.Equal(s.Unchecked, other.Unchecked) && other.Pause <= s.Pause+pauseNoise
}

// ErrStale marks a saved reference that belongs to another input.
var ErrStale = errors.New("the reference is stale")

// InputDoubt says what CheckInput cannot notice, or returns "".
func (r *Reference) InputDoubt() string {
	switch {
	case len(r.pureInputs(r.inputs)) == 0:
		return "it has no input records, so only the text of --input was compared"
	case r.inputVaries:
		return "the input differs in each run, so only the number of its records was compared"
	}
	return ""
}

// pureInputs leaves out the topics that the service also writes, because faults change their records.
func (r *Reference) pureInputs(records []Record) []Record {
	return slices.DeleteFunc(slices.Clone(records), func(rec Record) bool { return slices.Contains(r.Written, rec.Topic) })
}

// CheckInput returns ErrStale unless a run has the input of the reference. If the run has not ended, it may still lack records.
func (r *Reference) CheckInput(run Run, ended bool) error {
	saved := r.pureInputs(r.inputs)
	present := r.pureInputs(run.Inputs)
	if r.inputVaries {
		want, got := len(count(saved)), len(count(present))
		if got > want || (ended && got < want) {
			return fmt.Errorf("%w: the input has %d different records, and had %d", ErrStale, got, want)
		}
		return nil
	}

	// A producer's retry may repeat a record, so more copies count only if the input repeats that record on purpose. Under
	// faults, the service may also add records to its input topic.
	want, got := count(saved), count(present)
	added := slices.DeleteFunc(present, func(rec Record) bool {
		return want[rec.Content] == 1 || got[rec.Content] <= want[rec.Content] || slices.Contains(run.Written, rec.Topic)
	})
	removed := slices.DeleteFunc(saved, func(rec Record) bool { return got[rec.Content] >= want[rec.Content] })
	switch {
	case len(added) > 0:
		return fmt.Errorf("%w: it lacks %d of the input's records (such as %v, in topic %q)", ErrStale, len(added), added[0].Content, added[0].Topic)
	case ended && len(removed) > 0:
		return fmt.Errorf("%w: the input lacks %d of its records (such as %v, in topic %q)", ErrStale, len(removed), removed[0].Content, removed[0].Topic)
	}
	return nil
}

func sameInputs(first, second Run) bool { return maps.Equal(count(first.Inputs), count(second.Inputs)) }
