package audit

import (
	"bytes"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"seedlog/cmd/internal/testkit/audit/diagnose"
	"seedlog/node/replica"
)

const journalMaxBytes = 24 << 20

// journal holds the latest events in their order. It explains findings, and tells a loss from a merge of records.
type journal struct {
	entries   []*journalEntry // never changed once added, so a report can read them without the lock
	bytes     int
	truncated bool
	lastWork  time.Time // of the latest event that shows the application at work
}

// journalEntry is an event with the records that it concerns. Every send has the kind Written, until a report
// has compared it with the log.
type journalEntry struct {
	diagnose.Event
	partition   replica.Key
	offsets     span
	conn        uint64
	seesAborted bool      // a fetch with read_uncommitted
	batch       []byte    // of a send that the log may lack
	arrived     time.Time // of a send's request
}

func (e *journalEntry) size() int { return entryBytes + len(e.Client) + len(e.Group) + len(e.batch) }

func (j *journal) add(e journalEntry) {
	e.At = time.Now()
	if e.Kind != diagnose.Reassigned { // a lag monitor asks for offsets all the time
		j.lastWork = e.At
	}
	j.entries = append(j.entries, &e)
	j.bytes += e.size()
	if j.bytes <= journalMaxBytes {
		return
	}
	for j.bytes > journalMaxBytes*3/4 {
		j.bytes -= j.entries[0].size()
		j.entries = j.entries[1:]
	}
	j.entries = slices.Clone(j.entries)
	j.truncated = true
}

func (j *journal) addSend(b *inFlight, acknowledged bool) {
	e := journalEntry{partition: b.partition, arrived: b.at}
	e.Event = diagnose.Event{Kind: diagnose.Written, Client: b.client, Transactional: b.transactional, Idempotent: b.idempotent}
	if b.accepted != nil {
		e.offsets = b.accepted.offsets
	}
	if !acknowledged && b.acks != 0 {
		e.Failure = describeFailure(b.errorCode)
		e.Permanent = isPermanentRefusal(b.errorCode) || b.errorCode == kerr.UnknownServerError.Code
	}
	if !acknowledged || b.acks != -1 {
		e.batch = bytes.Clone(b.batch)
	}
	j.add(e)
}
