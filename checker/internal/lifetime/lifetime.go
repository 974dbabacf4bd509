// Package lifetime says whether a record must, may or must not exist at a time. A check that misses a record, or finds
// a deleted one, asks this package, so that all checks accept the same reasons.
//
// A [Topic] is the history of one topic ID, and has a [Log] for each partition. A topic that is created again under its
// old name has a new history. The caller adds what clients and operators did, and then asks a [View] about a read:
//
//	event                        added with      a record may be gone          it must be gone
//	DeleteRecords                Log.Delete      from the call                 after the acknowledgement
//	DeleteTopics                 Topic.Delete    from the call                 after the acknowledgement
//	a retention setting          Topic.Limit     once it is beyond the limit   never
//	a later record of its key    Log.Write       from the call                 never
//	a recorded decision          Log.Decide      at once                       never
//
// Every other stored record must exist. For example, a DeleteRecords below offset 5 is called at time 10 and
// acknowledged at time 12. A read that ends at 9 must return offset 4, one from 11 to 13 may return it, and one that
// begins at 13 must not. If the request had timed out instead, every read from 10 on could return or lack the offset,
// because such a request can take effect at any later time.
//
// Times are integers on one clock of the caller's choice, such as nanoseconds or event numbers.
//
// Each checker fills a history from its own evidence. Those that judge what applications saw add only the applications'
// calls, so nothing that a broker says or stores can excuse a missing record there. Those that compare replicas add
// the cluster's recorded decisions instead, which is stricter for them: a request alone lets no replica drop a record.
//
// Records that a fault has destroyed are not covered here, but by checker.Ledger.
package lifetime

import (
	"math"
	"slices"
)

const (
	// Beginning is earlier than every event.
	Beginning int64 = math.MinInt64
	// Never is the time of an event that has not happened.
	Never int64 = math.MaxInt64
	// Unlimited turns off a limit of [Retention], as does any negative value.
	Unlimited = -1
)

// Request says when a client sent a request, and when it learned of its success.
type Request struct{ Call, Acknowledged int64 }

// NewRequest describes a call. Unless the call has succeeded, it is never acknowledged.
func NewRequest[T ~int64 | ~uint64](call, returned T, succeeded bool) Request {
	if !succeeded {
		return Request{int64(call), Never}
	}
	return Request{int64(call), int64(returned)}
}

// precedes reports whether r had taken effect when next was called.
func (r Request) precedes(next Request) bool { return r.Acknowledged < next.Call }

// Record is a record that a client has sent.
type Record struct {
	Request
	// Offset is the record's offset. If Unplaced is set, nobody has learned the offset, and this is a lower bound, at least 0.
	Offset   int64
	Unplaced bool
	// Timestamp is the time from which retention counts the record's age. BytesAfter is the size of the later batches.
	Timestamp, BytesAfter int64
	// Key is empty unless the topic is compacted.
	Key       string
	Tombstone bool
	// Uncommitted is set if the record is known not to be committed. It then replaces no earlier record of its key.
	Uncommitted bool
}

// MayFollow reports whether r may have a higher offset than another record.
func (r *Record) MayFollow(other *Record) bool {
	if (r.Unplaced || other.Unplaced) && (r == other || r.precedes(other.Request)) {
		return false
	}
	return r.Unplaced || r.Offset > other.Offset
}

// Retention is one version of a topic's retention.ms, in the caller's unit of time, and retention.bytes.
type Retention struct{ Age, Bytes int64 }

// Topic is the history of one topic ID. The zero value is a topic that keeps all records.
type Topic struct {
	deletion *Request
	limits   []Retention
	logs     map[string]*Log
}

// Delete adds the request that deletes the topic.
func (t *Topic) Delete(r Request) { t.deletion = &r }

// DeletableAt returns the earliest time at which the topic may have been deleted, or Never.
func (t *Topic) DeletableAt() int64 {
	if t.deletion == nil {
		return Never
	}
	return t.deletion.Call
}

// Limit adds a version of the retention settings. The earlier versions still count, because a broker may not have
// learned of the change yet.
func (t *Topic) Limit(r Retention) {
	if !slices.Contains(t.limits, r) {
		t.limits = append(t.limits, r)
	}
}

// expiry returns the earliest time at which a record is beyond a retention limit, or Never.
func (t *Topic) expiry(r *Record) int64 {
	at := Never
	for _, limit := range t.limits {
		if limit.Bytes >= 0 && r.BytesAfter >= limit.Bytes {
			return Beginning
		}
		if limit.Age >= 0 && r.Timestamp < Never-limit.Age {
			at = min(at, r.Timestamp+limit.Age)
		}
	}
	return at
}

// Partition returns the history of a partition, such as "orders-0".
func (t *Topic) Partition(name string) *Log {
	if t.logs == nil {
		t.logs = map[string]*Log{}
	}
	if t.logs[name] == nil {
		t.logs[name] = &Log{Topic: t, byKey: map[string][]*Record{}}
	}
	return t.logs[name]
}

// Log is the history of one partition.
type Log struct {
	Topic *Topic

	deletions    []deletion
	decidedBelow int64
	records      []*Record
	byKey        map[string][]*Record
}

// NewLog returns the history of a partition for a check that does not follow the topic's other partitions.
func NewLog() *Log { return new(Topic).Partition("") }

type deletion struct {
	Request
	below int64
}

// Write adds a record. The caller may clear its Uncommitted later, when its transaction commits.
func (l *Log) Write(r *Record) {
	l.records = append(l.records, r)
	if r.Key != "" {
		l.byKey[r.Key] = append(l.byKey[r.Key], r)
	}
}

// Delete adds a DeleteRecords request.
func (l *Log) Delete(below int64, r Request) { l.deletions = append(l.deletions, deletion{r, below}) }

// Decide adds the cluster's recorded decision to delete the records below an offset. A decision has no time, so it
// suits only a check that asks about the present.
func (l *Log) Decide(below int64) { l.decidedBelow = max(l.decidedBelow, below) }

// DeletableAt returns the earliest time at which a deletion or retention may have removed a record, or Never. It looks
// at no other record, so the record need not have been added.
func (l *Log) DeletableAt(r *Record) int64 {
	if r.Offset < l.decidedBelow {
		return Beginning
	}

	at := min(l.Topic.DeletableAt(), l.Topic.expiry(r))
	for _, d := range l.deletions {
		sentLater := r.Unplaced && d.precedes(r.Request)
		if r.Offset < d.below && !sentLater {
			at = min(at, d.Call)
		}
	}
	return at
}

// Replaced reports whether a later record with the same key may have been committed by a time.
func (l *Log) Replaced(r *Record, at int64) bool {
	return slices.ContainsFunc(l.byKey[r.Key], func(o *Record) bool { return !o.Uncommitted && o.Call <= at && o.MayFollow(r) })
}

// View says what one read must, may and must not return.
type View struct {
	// The read must not return an offset below DeletedBelow, and it may lack each offset below DeletableBelow.
	DeletedBelow, DeletableBelow int64
	// TopicDeleted is set if the read must not find the topic at all.
	TopicDeleted bool

	log *Log
	to  int64
}

// During returns the view of a read that began and ended at the given times. A read that may be out of date, such
// as a prefetched one, begins at Beginning.
func (l *Log) During(from, to int64) View {
	v := View{DeletableBelow: l.decidedBelow, log: l, to: to}
	for _, d := range l.deletions {
		if d.Acknowledged < from {
			v.DeletedBelow = max(v.DeletedBelow, d.below)
		}
		if d.Call <= to {
			v.DeletableBelow = max(v.DeletableBelow, d.below)
		}
	}
	if d := l.Topic.deletion; d != nil && d.Call <= to {
		v.DeletableBelow = math.MaxInt64
		v.TopicDeleted = d.Acknowledged < from
	}

	// Retention comes last, because a deletion may have removed the record at which it would stop.
	v.DeletableBelow = l.expiredBelow(v.DeletableBelow, to)
	return v
}

// Latest returns the view of a read after all events of the history.
func (l *Log) Latest() View { return l.During(Never-1, Never-1) }

// expiredBelow returns the offset below which retention may have removed the records by a time, in a log that begins at
// start. Retention removes only a prefix, so it stops at the first record that has not expired.
func (l *Log) expiredBelow(start, at int64) int64 {
	expired := func(r *Record) bool { return l.Topic.expiry(r) <= at }
	if len(l.Topic.limits) == 0 || !slices.ContainsFunc(l.records, expired) {
		return start
	}

	first := int64(math.MaxInt64)
	for _, r := range l.records {
		if !r.Unplaced && r.Offset >= start && !expired(r) {
			first = min(first, r.Offset)
		}
	}
	return first
}

// MayBeDeleted reports whether a deletion or retention may have removed a record.
func (v View) MayBeDeleted(r *Record) bool {
	return r.Offset < v.DeletableBelow && v.log.DeletableAt(r) <= v.to
}

// MayBeCompacted reports whether compaction may have removed a record. A tombstone needs no successor, because it expires.
func (v View) MayBeCompacted(r *Record) bool { return r.Tombstone || v.log.Replaced(r, v.to) }

// MustExist reports whether the log still has a record, provided that it was committed before the read.
func (v View) MustExist(r *Record) bool { return !v.MayBeDeleted(r) && !v.MayBeCompacted(r) }
