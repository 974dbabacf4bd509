package contract

import (
	"cmp"
	"time"

	"seedlog/checker/internal/lifetime"
)

// MayBeRemoved reports why the record of a send may have left its log by now: because of DeleteRecords or retention, or
// because of compaction. The history holds the operations so far, including that send.
func MayBeRemoved(history []Op, send *Op, now time.Duration) (deleted, compacted bool) {
	j, partitions := newJudge(history)
	l := j.newLog(send.Partition, partitions[send.Partition])
	l.traceLifetimes(j.mayCommit)

	record := l.records[l.byID[send.Record.ID]]
	for _, d := range l.deletes {
		if record.Unplaced && d.Call < send.Call { // applications delete only offsets that exist, so a later record lies above those
			record.Offset = max(record.Offset, d.Offset)
		}
	}

	view := l.lifetimes.During(lifetime.Beginning, int64(now))
	return view.MayBeDeleted(record), view.MayBeCompacted(record)
}

// traceLifetimes passes the partition's deletions and sends to l.lifetimes.
func (l *log) traceLifetimes(mayBeCommitted func(send *Op) bool) {
	l.lifetimes = lifetime.NewLog()
	l.lifetimes.Topic.Limit(lifetime.Retention{Bytes: lifetime.Unlimited}) // the age is 0, because Op.Expires includes it
	for _, d := range l.deletes {
		l.lifetimes.Delete(d.Offset, lifetime.NewRequest(d.Call, d.Return, d.OK))
	}

	l.records = map[*Op]*lifetime.Record{}
	for _, send := range l.sends {
		offset, placed := l.offsetOf[send]
		if !placed {
			offset = l.endBefore(send)
		}
		l.records[send] = &lifetime.Record{
			Request: lifetime.NewRequest(send.Call, send.Return, send.OK), Offset: offset, Unplaced: !placed,
			Timestamp: cmp.Or(int64(send.Expires), lifetime.Never),
			Key:       send.Record.Key, Tombstone: send.Record.Tombstone, Uncommitted: !mayBeCommitted(send),
		}
		l.lifetimes.Write(l.records[send])
	}
}

// endBefore returns the offset after the records that were acknowledged before a send.
func (l *log) endBefore(send *Op) (end int64) {
	for _, o := range l.sends {
		if o.precedes(send) {
			end = max(end, o.Record.Offset+1)
		}
	}
	return end
}

// mayHaveCommitted judges a send at the end of the run. The final read shows the newest value of each key, so a value
// counts only if its offset and its commit are known. A tombstone may have expired before anyone read it.
func (l *log) mayHaveCommitted(send *Op) bool {
	_, placed := l.offsetOf[send]
	return (placed && l.committed(send)) || (send.Record.Tombstone && l.mayCommit(send))
}

// viewOf returns what a read must, may and must not return.
func (l *log) viewOf(read *Op) lifetime.View {
	if read.Current || read.Kind == FinalRead {
		return l.lifetimes.During(int64(read.Call), int64(read.Return))
	}
	return l.lifetimes.During(lifetime.Beginning, int64(read.Return))
}
