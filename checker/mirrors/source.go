package mirrors

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"seedlog/checker/internal/lifetime"
	"seedlog/checker/logfile"
)

// outcome says how a record's transaction has ended. A record outside of transactions is committed.
type outcome string

const (
	committed outcome = "committed"
	aborted   outcome = "aborted"
	open      outcome = "open"
)

// record is a data record or a transaction marker in either cluster.
type record struct {
	logfile.Record
	// content holds everything that must be equal in a record and its copy.
	content  string
	producer int64
	marker   bool
	outcome  outcome
	// previous is the record before this one in the source's log. It is nil for a mirror's records.
	previous *record
	// original is the source's record of which this one is a copy, or nil.
	original *record
	// at is when the source committed the record, and ended when it committed the record's outcome.
	at, ended time.Duration
	// life is the record's entry in lifetimes, which is the history of its log.
	life      lifetime.Record
	lifetimes *lifetime.Log
}

// addTo adds the record to the history of its log. The key is quoted, so that an empty key counts as a key too.
func (r *record) addTo(log *lifetime.Log) {
	r.life = lifetime.Record{Offset: r.Offset, Timestamp: r.Timestamp, Key: strconv.Quote(string(r.Key)), Tombstone: r.Value == nil, Uncommitted: !r.visible()}
	r.lifetimes = log
	log.Write(&r.life)
}

// superseded reports whether the record's log has committed a later record with the same key.
func (r *record) superseded() bool { return r.lifetimes.Replaced(&r.life, lifetime.Never) }

// visible reports whether a read_committed consumer gets the record.
func (r *record) visible() bool { return !r.marker && r.outcome == committed }

// follows reports whether the source's log contained the earlier record when r was appended. Every record follows
// itself and nil.
func (r *record) follows(earlier *record) bool {
	for r != nil && r != earlier {
		r = r.previous
	}
	return r == earlier
}

func decode(b logfile.Batch) (out []*record, err error) {
	state := committed
	if m, ok := b.Marker(); ok && !m.Commit {
		state = aborted
	} else if !ok && b.IsTransactional() {
		state = open
	}
	records, err := b.Records()
	for _, r := range records {
		content := fmt.Sprintf("{key %q, value %q, null %t/%t, headers %q, time %d, producer epoch %d, marker %t, %s}",
			r.Key, r.Value, r.Key == nil, r.Value == nil, r.Headers, r.Timestamp, b.ProducerEpoch, b.IsControl(), state)
		out = append(out, &record{Record: r, content: content, producer: b.ProducerID, marker: b.IsControl(), outcome: state})
	}
	return out, err
}

// transactions holds the records of open transactions, by producer ID.
type transactions map[int64][]*record

// apply takes the next record of a log. For a marker, it returns the records whose transaction has now ended.
func (x transactions) apply(r *record) (ended []*record) {
	switch {
	case r.marker:
		ended = x[r.producer]
		delete(x, r.producer)
		for _, o := range ended {
			o.outcome = r.outcome
			o.ended = r.at
			o.life.Uncommitted = !o.visible()
		}
	case r.outcome == open:
		x[r.producer] = append(x[r.producer], r)
	}
	return ended
}

// Source is the history of a partition in the source cluster. It keeps the records that the source has lost or
// replaced, so one offset can have several records.
type Source struct {
	// Compacted is set if the topic has cleanup.policy=compact.
	Compacted bool
	// DeletedBelow is the offset below which DeleteRecords or retention may have removed the records.
	DeletedBelow int64

	name string
	now  *time.Duration
	logs map[[16]byte]*sourceLog // by topic ID
	at   map[int64][]*record
	// gaps maps the first offset of each offset gap to the offset after it.
	gaps map[int64]int64
}

type sourceLog struct {
	records   []*record // in the order of their offsets
	end       int64
	open      transactions
	lifetimes *lifetime.Log
}

// Commit adds a batch that the topic with the given ID has committed. Batches must cover all offsets, and may be
// repeated. A batch with other records than before replaces the log from its offset on. A leader that has lost the
// partition leaves an offset gap, which is a batch without records.
func (s *Source) Commit(topic [16]byte, b logfile.Batch) error {
	if s.logs[topic] == nil {
		s.logs[topic] = &sourceLog{open: transactions{}, lifetimes: lifetime.NewLog()}
	}
	l := s.logs[topic]
	if b.IsGap() && b.Base <= l.end {
		s.gaps[b.Base] = b.Last + 1
		l.end = max(l.end, b.Last+1)
	}
	records, err := decode(b)
	for _, r := range records {
		i, known := slices.BinarySearchFunc(l.records, r.Offset, func(o *record, offset int64) int { return cmp.Compare(o.Offset, offset) })
		switch {
		case r.Offset > l.end:
			return fmt.Errorf("the source commits offset %d before offset %d", r.Offset, l.end)
		case known && l.records[i].content == r.content:
			continue
		case i > 0:
			r.previous = l.records[i-1]
		}
		r.at = *s.now
		r.ended = *s.now
		l.records = append(l.records[:i], r)
		l.end = r.Offset + 1
		s.at[r.Offset] = append(s.at[r.Offset], r)
		r.addTo(l.lifetimes)
		l.open.apply(r)
	}
	return err
}

// Expire takes a source broker's decision to remove the records below an offset because of their age. It raises
// DeletedBelow only as far as the records are older than retentionMs, at the time nowMs on that broker's clock.
func (s *Source) Expire(topic [16]byte, below, retentionMs, nowMs int64) {
	if l := s.logs[topic]; l != nil {
		l.lifetimes.Topic.Limit(lifetime.Retention{Age: retentionMs, Bytes: lifetime.Unlimited})
		l.lifetimes.Decide(s.DeletedBelow)
		s.DeletedBelow = max(s.DeletedBelow, min(below, l.lifetimes.During(nowMs, nowMs).DeletableBelow))
	}
}

// firstUsed returns the first offset at or after the given one that is not in an offset gap.
func (s *Source) firstUsed(offset int64) int64 {
	for _, from := range slices.Sorted(maps.Keys(s.gaps)) {
		if from <= offset && s.at[offset] == nil {
			offset = max(offset, s.gaps[from])
		}
	}
	return offset
}

func (s *Source) records(topic [16]byte) []*record {
	if l := s.logs[topic]; l != nil {
		return l.records
	}
	return nil
}
