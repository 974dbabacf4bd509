package main

import (
	"errors"
	"fmt"
)

// stamp is the value of a record. A writer's numbers rise in the order in which it sends.
type stamp struct {
	partition partition
	writer    string
	number    int
}

// outcome is what a writer has been told about a record.
type outcome int

const (
	unknown      outcome = iota // the record may be read or not
	acknowledged                // if it is in a transaction, that is committed
	failed                      // the record was rejected, or its transaction aborted
)

// sighting is a record that a reader with read_committed has got.
type sighting struct {
	stamp
	offset int64
}

// checkLedger fails unless a reader has got every acknowledged record at one offset and in its writer's order, and no
// failed or unsent one. A reader may return to an earlier offset, as a group does after it has lost a commit.
func checkLedger(sent map[stamp]outcome, read []sighting) error {
	type place struct {
		partition partition
		offset    int64
	}
	var faults []error
	fault := func(s stamp, format string, args ...any) {
		faults = append(faults, fmt.Errorf("record %d of %s in %v %s", s.number, s.writer, s.partition, fmt.Sprintf(format, args...)))
	}
	at := map[place]stamp{}
	offsets := map[stamp]int64{}
	last := map[stamp]sighting{} // by partition and writer
	for _, r := range read {
		if earlier, again := at[place{r.partition, r.offset}]; again {
			if earlier != r.stamp {
				fault(r.stamp, "has replaced another at offset %d", r.offset)
			}
			continue
		}
		stream := stamp{partition: r.partition, writer: r.writer}
		result, wasSent := sent[r.stamp]
		first, repeated := offsets[r.stamp]
		switch before, follows := last[stream]; {
		case !wasSent:
			fault(r.stamp, "at offset %d was never sent", r.offset)
		case result == failed:
			fault(r.stamp, "at offset %d was aborted or rejected", r.offset)
		case repeated:
			fault(r.stamp, "is at both offsets %d and %d", first, r.offset)
		case follows && (r.number < before.number || r.offset < before.offset):
			fault(r.stamp, "at offset %d is out of order after record %d at offset %d", r.offset, before.number, before.offset)
		}
		at[place{r.partition, r.offset}] = r.stamp
		offsets[r.stamp] = r.offset
		last[stream] = r
	}
	for s, result := range sent {
		if _, found := offsets[s]; result == acknowledged && !found {
			fault(s, "was acknowledged, but is missing")
		}
	}
	return firstOf(faults)
}

// firstOf joins the first few errors, and counts the others.
func firstOf(errs []error) error {
	const shown = 10
	if len(errs) > shown {
		errs = append(errs[:shown:shown], fmt.Errorf("and %d more", len(errs)-shown))
	}
	return errors.Join(errs...)
}
