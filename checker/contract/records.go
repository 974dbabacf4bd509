package contract

import (
	"maps"
	"math"
	"slices"

	"seedlog/checker"
	"seedlog/checker/internal/lifetime"
)

// log is what the applications know about one partition.
type log struct {
	*judge
	name                  string
	sends, reads, deletes []*Op
	byID                  map[string]*Op
	byKey                 map[string][]*Op
	// The maps "at" and "offsetOf" link each send to its offset, if that offset was acknowledged or read. The
	// slice "offsets" lists those offsets in order.
	at       map[int64]*Op
	offsetOf map[*Op]int64
	offsets  []int64
	failed   bool
	// lifetimes says which records may be gone, and records has its entry for each send.
	lifetimes *lifetime.Log
	records   map[*Op]*lifetime.Record
}

// newLog builds the log of a partition from its ops, and checks that no record has more than one offset.
func (j *judge) newLog(name string, ops []*Op) *log {
	l := &log{judge: j, name: name, byID: map[string]*Op{}, byKey: map[string][]*Op{}, at: map[int64]*Op{}, offsetOf: map[*Op]int64{}}
	sendFailed := map[string]bool{} // by transaction
	for _, op := range ops {
		switch r := op.Record; op.Kind {
		case Send:
			l.sends = append(l.sends, op)
			l.byID[r.ID] = op
			if r.Key != "" {
				l.byKey[r.Key] = append(l.byKey[r.Key], op)
			}

			// After a send has failed, a Java producer gives its sequences to the transaction's later batches. If the failed batch
			// is stored, the broker takes the next one for its retry, as Kafka does. Such a transaction can only abort.
			sendFailed[op.Txn] = sendFailed[op.Txn] || !op.OK
			mayReuseSequence := sendFailed[op.Txn] && !j.mayCommit(op)
			if op.OK && r.Offset >= 0 && !mayReuseSequence {
				l.place(op, r.Offset)
			}
		case Poll, FinalRead:
			l.reads = append(l.reads, op)
		case Delete:
			l.deletes = append(l.deletes, op)
		}
	}
	for _, read := range l.reads {
		for _, r := range read.Records {
			l.received(read, r)
		}
	}
	l.offsets = slices.Sorted(maps.Keys(l.at))
	return l
}

// fail reports a violation, unless the partition already has one. Later ones mostly follow from the first.
func (l *log) fail(invariant, format string, args ...any) {
	if !l.failed {
		l.Failf(invariant, l.name, format, args...)
	}
	l.failed = true
}

func (l *log) place(send *Op, offset int64) {
	if other, ok := l.offsetOf[send]; ok && other != offset {
		l.fail(checker.ReadOnceInOrder, "record %s is at offsets %d and %d", send.Record.ID, other, offset)
	}
	if other := l.at[offset]; other != nil && other != send {
		l.fail(checker.ReadOnceInOrder, "offset %d has records %s and %s", offset, other.Record.ID, send.Record.ID)
	}
	l.at[offset] = send
	l.offsetOf[send] = offset
}

func readsCommitted(read *Op) bool { return read.ReadCommitted || read.Kind == FinalRead }

func (l *log) received(read *Op, r Record) {
	send := l.byID[r.ID]
	if send == nil || send.Record.Key != r.Key || send.Record.Tombstone != r.Tombstone {
		l.fail(checker.ReadOnceInOrder, "%s read %+v, which was not sent to this partition", read.Client, r)
		return
	}
	if send.Record.Digest != 0 && send.Record.Digest != r.Digest {
		l.fail(checker.ReadOnceInOrder, "%s read record %s at offset %d with another timestamp, key, value or headers", read.Client, r.ID, r.Offset)
	}
	l.place(send, r.Offset)
	if !readsCommitted(read) {
		return
	}
	if !l.mayShow(read, send) {
		l.fail(checker.AtomicTransactions, "%s read record %s at offset %d, but transaction %s had not committed", read.Client, r.ID, r.Offset, send.Txn)
	}
	l.shows(read, send)
}

func (l *log) check() {
	l.traceLifetimes(l.mayHaveCommitted)
	l.checkOrder()
	for _, read := range l.reads {
		l.checkRead(read)
		if read.Kind == FinalRead {
			l.checkKeys(read)
		}
	}
}

// checkOrder checks that each producer's acknowledged records are stored in the order of their sends.
func (l *log) checkOrder() {
	last := map[string]*Op{}
	atEnd := l.lifetimes.During(lifetime.Beginning, int64(l.end))
	for _, send := range l.sends {
		offset, placed := l.offsetOf[send]
		switch before := last[send.Client]; {
		case !send.OK:
		case !placed:
			if l.committed(send) && atEnd.MustExist(l.records[send]) {
				l.fail(checker.ReadOnceInOrder, "record %s was acknowledged without an offset, and never read", send.Record.ID)
			}
		case before != nil && l.offsetOf[before] > offset:
			l.fail(checker.ReadOnceInOrder, "record %s at offset %d was sent after %s at offset %d",
				send.Record.ID, offset, before.Record.ID, l.offsetOf[before])
		default:
			last[send.Client] = send
		}
	}
}

// checkRead checks that a read does not repeat a record, skip one, or return a deleted one.
func (l *log) checkRead(read *Op) {
	view := l.viewOf(read)
	next := read.From
	end := read.To
	if read.Kind == FinalRead {
		next = 0
		end = math.MaxInt64
	}
	advance := func(to int64) {
		if to < next {
			l.fail(checker.ReadOnceInOrder, "%s went back from offset %d to %d at %v", read.Client, next, to, read.Return)
		}
		// Skip the check if the consumer's position may have been deleted: auto.offset.reset may then jump ahead.
		if next >= view.DeletableBelow || read.Kind == FinalRead {
			l.checkGap(read, view, next, to)
		}
		next = to + 1
	}
	for _, r := range read.Records {
		if r.Offset < view.DeletedBelow {
			l.fail(checker.DeletedStaysDeleted, "%s read offset %d at %v, after the deletion below %d", read.Client, r.Offset, read.Return, view.DeletedBelow)
		}
		advance(r.Offset)
	}
	advance(end)
}

// checkGap checks that a read was right to return nothing from the offsets in [from, to).
func (l *log) checkGap(read *Op, view lifetime.View, from, to int64) {
	for i, _ := slices.BinarySearch(l.offsets, from); i < len(l.offsets) && l.offsets[i] < to; i++ {
		send := l.at[l.offsets[i]]
		if !l.committed(send) || !view.MustExist(l.records[send]) {
			continue
		}
		invariant := checker.ReadOnceInOrder
		if send.Txn != "" {
			invariant = checker.AtomicTransactions
		}
		l.fail(invariant, "%s did not get record %s at offset %d, at %v", read.Client, send.Record.ID, l.offsets[i], read.Return)
	}
}

// checkKeys checks that the last value that the read returned for each key is that key's newest committed one.
func (l *log) checkKeys(read *Op) {
	seen := map[string]bool{}
	for _, r := range slices.Backward(read.Records) {
		if !seen[r.Key] && !r.Tombstone {
			for _, o := range l.byKey[r.Key] {
				if l.offsetOf[o] > r.Offset && l.committed(o) {
					l.fail(checker.DeletedStaysDeleted, "%s ends with key %s from offset %d, which offset %d deleted or replaced",
						read.Client, r.Key, r.Offset, l.offsetOf[o])
				}
			}
		}
		seen[r.Key] = true
	}
}
